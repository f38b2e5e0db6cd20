import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { Entry } from '../../../../src/coordination/raft/core/types.ts'
import { encodeSave, joinSaves, readLog } from '../../../../src/coordination/wire/log.ts'
import { anySaves } from '../../../support/coordination-samples.ts'

const start = (index: number, term = 1): Entry => ({ kind: 'start', index, term })
const save = (...entries: Entry[]): Uint8Array =>
  encodeSave({ ballot: null, snapshot: null, entries })
const configuration = { voters: [], learners: [] }

function stateOf(...saves: Uint8Array[]): { entries: readonly Entry[]; snapshotIndex: number } {
  const log = readLog(Buffer.concat(saves))
  if (log.kind === 'damaged' || log.state === null) throw new Error('no log')
  return { entries: log.state.entries, snapshotIndex: log.state.snapshot.index }
}

describe('the agreed log on disk', () => {
  it('gives back what was saved', () => {
    fc.assert(
      fc.property(anySaves, ([first, second]) => {
        const bytes = Buffer.concat([encodeSave(first), encodeSave(second)])
        const { ballot, snapshot } = first
        const entries = second.entries.length > 0 ? second.entries : first.entries
        const state = { ballot, snapshot, entries }
        expect(readLog(bytes)).toEqual({ kind: 'whole', state, bytes: bytes.length })
      }),
    )
  })

  it('keeps the meaning of saves that are written together', () => {
    const saves = fc.array(anySaves, { minLength: 1, maxLength: 3 }).map((pairs) => pairs.flat())
    fc.assert(
      fc.property(saves, (several) => {
        const single = readLog(Buffer.concat(several.map(encodeSave)))
        const joined = readLog(encodeSave(joinSaves(several)))
        if (single.kind === 'damaged' || joined.kind === 'damaged') throw new Error('damaged')
        expect(joined.state).toEqual(single.state)
      }),
    )
  })

  it('is empty without a complete save', () => {
    const bytes = save(start(1))
    const empty = { kind: 'whole', state: null, bytes: 0 }
    expect(readLog(new Uint8Array(0))).toEqual(empty)
    expect(readLog(bytes.subarray(0, -1))).toEqual(empty)
  })

  it('leaves out a last save that was cut off at any byte or is full of zeros', () => {
    const [first, last] = [save(start(1)), save(start(2), start(3))]
    for (let length = 0; length < last.length; length++) {
      const filled = Buffer.alloc(last.length)
      filled.set(last.subarray(0, length))
      for (const rest of [last.subarray(0, length), filled])
        expect(readLog(Buffer.concat([first, rest]))).toMatchObject({
          kind: 'whole',
          state: { entries: [start(1)] },
          bytes: first.length,
        })
    }
  })

  it('notices each damaged byte before the last save', () => {
    const [first, last] = [save(start(1)), save(start(2))]
    for (let at = 0; at < first.length; at++) {
      const bytes = Buffer.concat([first, last])
      bytes[at] = (bytes[at] as number) ^ 1
      expect(readLog(bytes)).toMatchObject({ kind: 'damaged', atByte: 0 })
    }
  })

  it('notices an entry that does not follow the log', () => {
    expect(readLog(Buffer.concat([save(start(1)), save(start(3))]))).toMatchObject({
      kind: 'damaged',
      reason: 'entry 3 does not follow the log',
    })
  })

  it('replaces entries of a deposed leader', () => {
    expect(stateOf(save(start(1), start(2), start(3)), save(start(2, 5)))).toEqual({
      entries: [start(1), start(2, 5)],
      snapshotIndex: 0,
    })
  })

  it('replaces the whole log by a snapshot and the entries saved with it', () => {
    const snapshot = { index: 2, term: 1, configuration, data: new Uint8Array(1) }
    const replaced = encodeSave({ ballot: null, snapshot, entries: [start(3, 4)] })
    expect(stateOf(save(start(1), start(2), start(3), start(4)), replaced)).toEqual({
      entries: [start(3, 4)],
      snapshotIndex: 2,
    })
  })
})
