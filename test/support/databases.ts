import { Databases, type DatabasesDeps } from '../../src/databases/databases.ts'
import type { PrimaryMemories } from '../../src/databases/writer/primaries-file.ts'
import type { DatabaseOffer, Member, MemberState } from '../../src/mesh/membership/core/types.ts'
import { VirtualClock } from './clock.ts'
import { silentLog } from './log.ts'
import { createTestRecord } from './member-records.ts'

export const ALONE = { witnesses: [], isSelfCounted: true, known: 1, needed: 1 }

/** For a test whose primary never goes down. */
export const NO_OUTAGE = {
  database: 'db',
  way: () => ({ place: 'primary', ask: () => Promise.resolve(null), state: () => 'up' as const }),
  ownCopies: () => new Map(),
  census: () => ALONE,
  askMember: () => Promise.resolve(null),
}

export interface TestDatabases {
  readonly databases: Databases
  /** Every state of primaries.json. */
  readonly saved: PrimaryMemories[]
  /** Puts a member into the table, and reports its record as the membership does. */
  readonly setMember: (
    peerId: string,
    offers: readonly DatabaseOffer[],
    fields?: { readonly state?: MemberState; readonly datagramEpoch?: number },
  ) => void
  readonly forgetMember: (peerId: string) => void
}

/** The databases of a node called `self`, in a mesh whose members are healthy and ready. */
export function testDatabases(deps: Partial<DatabasesDeps> = {}): TestDatabases {
  const table = new Map<string, Member>()
  const saved: PrimaryMemories[] = []
  const envelope = new Uint8Array()
  const databases = new Databases({
    self: { peerId: 'self', name: 'self' },
    members: {
      self: { record: createTestRecord('self', { name: 'self', databases: [] }), envelope },
      selfState: 'alive',
      members: () => [...table.values()],
      member: (peerId) => table.get(peerId),
    },
    engines: [],
    isAllowed: () => true,
    loads: { get: () => null },
    monitor: { setReadyDatabases: () => undefined },
    statusOf: () => 'healthy',
    askPosition: () => Promise.resolve(null),
    askCommitted: () => Promise.resolve(null),
    censusOf: () => ALONE,
    askReached: () => Promise.resolve(false),
    tunnels: { take: () => Promise.reject(new Error('no peer lends a connection')) },
    reportIntervalMs: 30_000,
    announce: () => undefined,
    memories: new Map(),
    save: (memories) => {
      saved.push(memories)
      return Promise.resolve()
    },
    clock: new VirtualClock(),
    log: silentLog,
    ...deps,
  })
  return {
    databases,
    saved,
    setMember: (peerId, offers, { state = 'alive', datagramEpoch = 1 } = {}) => {
      const record = createTestRecord(peerId, { name: peerId, databases: offers, datagramEpoch })
      table.set(peerId, {
        signed: { record, envelope },
        state,
        stateSinceMs: 0,
        suspectedBy: [],
        probationUntilMs: null,
        flapping: false,
        removedBy: null,
      })
      databases.handleRecord(record)
      if (state === 'failed' || state === 'left') databases.handleGone(peerId)
    },
    forgetMember: (peerId) => {
      table.delete(peerId)
      databases.handleGone(peerId)
      databases.handleForgotten(peerId)
    },
  }
}
