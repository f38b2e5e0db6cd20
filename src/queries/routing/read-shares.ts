/**
 * Counts at which copies the reads of this node's clients ran. For reads that stayed at the local
 * copy or the primary, it also counts the reason.
 */
import { OTHER } from '../../base/metrics/definition.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { Database } from '../../databases/database.ts'
import type { ReadsView, ReplicaReadsView } from '../../databases/views.ts'
import { STAY_REASONS, type StayReason } from './core/stay-reasons.ts'
import type { TimedStatement } from './read-times.ts'

const STEP_MS = 15_000
const STEPS = 20
/**
 * The current share of reads is computed over two 15 s buckets, as the newest may be nearly empty.
 */
const LATEST_STEPS = 2
const DATABASES_MAX = 256
const SERVERS_MAX = 64
/** A read under this duration counts as short: relaying it through a peer is much of its cost. */
const SHORT_MS = 10

export interface ReadSharesDeps {
  /** Returns a more specific reason for reads that stayed because a replica was behind, or null. */
  readonly whyBehind?: (database: string) => StayReason | null
  /**
   * Whether the copy at `peerId` is a replica; null if the database has no primary with replicas.
   */
  readonly isReplica?: (database: string, peerId: string) => boolean | null
  readonly clock: Pick<Clock, 'nowMs'>
  readonly nameOf: (peerId: string) => string
}

/** The read counts of one database since the node started. */
export interface ReadTotals {
  readonly database: string
  /** The number of reads per copy, keyed by node name or by PostgreSQL server address. */
  readonly servers: ReadonlyMap<string, number>
  readonly stays: ReadonlyMap<StayReason, number>
  readonly atReplicas: number
}

/** A counter that keeps its total, and its counts for the last 20 time buckets ("steps"). */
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

  /** Returns the sum of the last `steps` time buckets, up to and including bucket `step`. */
  recent(step: number, steps = STEPS): number {
    let sum = 0
    const last = Math.min(step, this.lastStep)
    for (let past = Math.max(0, step - steps + 1); past <= last; past++)
      sum += this.#ring[past % STEPS] ?? 0
    return sum
  }
}

class DatabaseCount extends Count {
  readonly servers = new Map<string, Count>()
  readonly stays = new Map<StayReason, Count>()
  readonly shortThroughPeers = new Count()
  readonly atReplicas = new Count()
  readonly atPrimary = new Map<StayReason, Count>()
}

export class ReadShares {
  readonly #deps: ReadSharesDeps
  readonly #databases = new Map<string, DatabaseCount>()

  constructor(deps: ReadSharesDeps) {
    this.#deps = deps
  }

  /**
   * Counts one read. `stay` is why it stayed local or at the primary; null if it moved to a
   * replica.
   */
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
    const reason = stay === 'replica-behind' ? (this.#deps.whyBehind?.(database) ?? stay) : stay
    if (reason !== null) countOf(stays, reason).add(step)
    const isReplica = this.#deps.isReplica?.(database, peerId)
    if (isReplica === true) counts.atReplicas.add(step)
    else if (isReplica === false) countOf(counts.atPrimary, reason ?? 'has-room').add(step)
  }

  /**
   * Returns the share of recent reads that replicas answered, over all databases with a primary,
   * and the main reason why the others did not move. Returns null if there were no such reads.
   */
  overview(): ReplicaReadsView | null {
    const step = Math.floor(this.#deps.clock.nowMs() / STEP_MS)
    const all = [...this.#databases.values()]
    const stays = all.flatMap(({ atPrimary }) => [...atPrimary])
    const ratioIn = (last: number, steps: number): number | null => {
      const moved = all.reduce((sum, { atReplicas }) => sum + atReplicas.recent(last, steps), 0)
      const total = stays.reduce((sum, [, count]) => sum + count.recent(last, steps), moved)
      return total === 0 ? null : Number((moved / total).toFixed(3))
    }
    if (ratioIn(step, STEPS) === null) return null
    const byReason = new Map<StayReason, number>()
    for (const [code, count] of stays)
      byReason.set(code, (byReason.get(code) ?? 0) + count.recent(step, LATEST_STEPS))
    const [[code, reads = 0] = []] = [...byReason].sort(([, one], [, other]) => other - one)
    return {
      ratio: ratioIn(step, LATEST_STEPS),
      stay: code === undefined || reads === 0 ? null : { code, ...STAY_REASONS[code] },
      stepMs: STEP_MS,
      ratios: Array.from({ length: STEPS }, (_, at) => ratioIn(step - STEPS + 1 + at, 1)),
    }
  }

  /** Counts a short read that a peer relayed to its PostgreSQL server. Call it after `count`. */
  countShortThroughPeer(database: string, nowMs = this.#deps.clock.nowMs()): void {
    this.#databases.get(database)?.shortThroughPeers.add(Math.floor(nowMs / STEP_MS))
  }

  /** Returns where a database's reads ran in the last five minutes; null if there were none. */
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
      // Sum by name, because a reinstalled node keeps its name but gets a new PeerId.
      for (const [peerId, { total }] of counts.servers) {
        const name = this.#deps.nameOf(peerId)
        servers.set(name, (servers.get(name) ?? 0) + total)
      }
      const stays = new Map([...counts.stays].map(([code, { total }]) => [code, total]))
      return { database, servers, stays, atReplicas: counts.atReplicas.total }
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

/**
 * Returns whether the map has room for a new entry. If it is full, first tries to delete an entry
 * without recent reads.
 */
function makeRoom(counts: Map<string, Count>, sizeMax: number, step: number): boolean {
  if (counts.size < sizeMax) return true
  for (const [key, { lastStep }] of counts)
    if (key !== OTHER && step - lastStep >= STEPS) return counts.delete(key)
  return false
}
