import type { StateVersion } from '../../../../../../src/databases/replication/core/state.ts'
import type {
  SwitchPoint,
  WriterRecord,
} from '../../../../../../src/databases/replication/takeover/core/record.ts'

export const A = { peerId: 'a', name: 'one' }
export const B = { peerId: 'b', name: 'two' }
export const C = { peerId: 'c', name: 'three' }
export const SYNC = { isAutomatic: true, isSynchronous: true, blocksAlone: false }
export const ASYNC = { ...SYNC, isSynchronous: false, isSyncImplied: false }
export const READ = { kind: 'read' }
export const MARK = { checkpoints: 3, logBytes: 100 }
export const HELD: StateVersion = { identity: '1', epoch: 2, run: 'run', sequence: 50, mark: MARK }

export function recordOf(fields: Partial<WriterRecord> = {}): WriterRecord {
  return {
    epoch: 2,
    writer: A,
    follower: null,
    policy: SYNC,
    isChallenged: false,
    cuts: [],
    ...fields,
  }
}

export function switchPointOf(fields: Partial<SwitchPoint> = {}): SwitchPoint {
  return {
    epoch: 2,
    run: 'run',
    sequence: 50,
    mark: MARK,
    nextEpoch: 3,
    isLossless: true,
    ...fields,
  }
}
