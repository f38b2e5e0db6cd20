/** Counts where the reads of this node's clients ran, and why those that did not move stayed. */
import { OTHER } from '../../base/metrics/definition.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { Database } from '../../databases/database.ts'
import type { ReadsView } from '../../databases/views.ts'
import { STAY_REASONS, type StayReason } from './core/stay-reasons.ts'
import type { TimedStatement } from './read-times.ts'

const STEP_MS = 15_000
const STEPS = 20
const DATABASES_MAX = 256
const SERVERS_MAX = 64
/** Up to this time, passing a read on is a large part of its cost. */
const SHORT_MS = 10

export interface ReadSharesDeps {
  /** Whether the servers of a database report no WAL positions. */
  readonly lacksPositions?: (database: string) => boolean
  readonly clock: Pick<Clock, 'nowMs'>
  readonly nameOf: (peerId: string) => string
}

/** The reads of a database since the node's start. */
export interface ReadTotals {
  readonly database: string
  /** Counts by the name of the node, or by the address of a listed server. */
  readonly servers: ReadonlyMap<string, number>
  readonly stays: ReadonlyMap<StayReason, number>
}

/** A total, and a ring with the counts of the last steps. */
class Count {
  total = 0
  lastStep = 0
  readonly #ring = new Uint32Array(STEPS)

  add(step: number): void {
    for (let next = Math.max(this.lastStep, step - STEPS) + 1; next <= step; next++)
      this.#ring[next % STEPS] = 0
    this.#ring[step % STEPS] = (this.#ring[step % STEPS] ?? 0) + 1
    this.lastStep = step
    this.total++
  }

  recent(step: number): number {
    let sum = 0
    for (let past = Math.max(0, step - STEPS + 1); past <= this.lastStep; past++)
      sum += this.#ring[past % STEPS] ?? 0
    return sum
  }
}

class DatabaseCount extends Count {
  readonly servers = new Map<string, Count>()
  readonly stays = new Map<StayReason, Count>()
  readonly shortThroughPeers = new Count()
}

export class ReadShares {
  readonly #deps: ReadSharesDeps
  readonly #databases = new Map<string, DatabaseCount>()

  constructor(deps: ReadSharesDeps) {
    this.#deps = deps
  }

  /** Runs for each read. `stay` is null for a read that moved to a replica at another node. */
  count(
    database: string,
    peerId: string,
    stay: StayReason | null,
    nowMs = this.#deps.clock.nowMs(),
  ): void {
    const step = Math.floor(nowMs / STEP_MS)
    let counts = this.#databases.get(database)
    if (counts === undefined) {
      if (!makeRoom(this.#databases, DATABASES_MAX, step)) return
      this.#databases.set(database, (counts = new DatabaseCount()))
    }
    const { servers, stays } = counts
    const server =
      servers.get(peerId) ?? countOf(servers, makeRoom(servers, SERVERS_MAX, step) ? peerId : OTHER)
    counts.add(step)
    server.add(step)
    const isUnknown = stay === 'replica-behind' && this.#deps.lacksPositions?.(database) === true
    if (stay !== null) countOf(stays, isUnknown ? 'no-positions' : stay).add(step)
  }

  /** Call it after `count` for a short read that a peer has passed on to its PostgreSQL server. */
  countShortThroughPeer(database: string, nowMs = this.#deps.clock.nowMs()): void {
    this.#databases.get(database)?.shortThroughPeers.add(Math.floor(nowMs / STEP_MS))
  }

  /** The reads of the last five minutes; null without any. */
  recent(database: string): ReadsView | null {
    const step = Math.floor(this.#deps.clock.nowMs() / STEP_MS)
    const counts = this.#databases.get(database)
    const total = counts?.recent(step) ?? 0
    if (counts === undefined || total === 0) return null
    const shares = <Key, Row>(all: ReadonlyMap<Key, Count>, describe: (key: Key) => Row) =>
      [...all]
        .map(([key, count]) => ({ ...describe(key), reads: count.recent(step) }))
        .filter(({ reads }) => reads > 0)
        .map((row) => ({ ...row, ratio: row.reads / total }))
        .sort((one, other) => other.reads - one.reads)
    const shortThroughPeers = counts.shortThroughPeers.recent(step)
    return {
      windowMs: STEPS * STEP_MS,
      total,
      ...(shortThroughPeers > 0 && { shortThroughPeers }),
      servers: shares(counts.servers, (peerId) => ({ name: this.#deps.nameOf(peerId), peerId })),
      stays: shares(counts.stays, (code) => ({ code, ...STAY_REASONS[code] })),
    }
  }

  totals(): ReadTotals[] {
    return [...this.#databases].map(([database, counts]) => {
      const servers = new Map<string, number>()
      // A node that was set up anew has its old name and another PeerId.
      for (const [peerId, { total }] of counts.servers) {
        const name = this.#deps.nameOf(peerId)
        servers.set(name, (servers.get(name) ?? 0) + total)
      }
      const stays = new Map([...counts.stays].map(([code, { total }]) => [code, total]))
      return { database, servers, stays }
    })
  }
}

export function isShortThroughPeer(
  { peerId, durationMs }: Pick<TimedStatement, 'peerId' | 'durationMs'>,
  database: Pick<Database, 'copyAt'>,
): boolean {
  const copy = database.copyAt(peerId)
  return copy?.engine === null && durationMs - (copy.roundTripMs ?? 0) < SHORT_MS
}

function countOf<Key>(counts: Map<Key, Count>, key: Key): Count {
  let count = counts.get(key)
  if (count === undefined) counts.set(key, (count = new Count()))
  return count
}

/** Returns whether another entry fits. A full map drops an entry without recent reads. */
function makeRoom(counts: Map<string, Count>, sizeMax: number, step: number): boolean {
  if (counts.size < sizeMax) return true
  for (const [key, { lastStep }] of counts)
    if (key !== OTHER && step - lastStep >= STEPS) return counts.delete(key)
  return false
}
