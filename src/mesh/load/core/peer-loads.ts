/**
 * Keeps the latest load of every peer. Reports come in two forms. A **snapshot** is the full
 * report, sent by gossip. A **digest** is a short, frequent report on datagrams and query
 * responses. The peer numbers both with one counter, so an older report never replaces a newer one.
 *
 * The counter restarts when the peer restarts, so numbers are compared only within one **epoch**.
 * The epoch is the peer's start time in Unix ms by its own clock (`datagramEpoch` in its member
 * record). A snapshot created before the epoch is a late message from the peer's previous process,
 * or the peer's clock was set back. So that a clock or counter that runs backwards cannot block
 * updates for long, any report is accepted once the stored one is older than `supersededAfterMs`.
 *
 * A report's age counts from its creation, not from its arrival. The two nodes' clocks may differ,
 * so the delay in transit is estimated. For each snapshot, take the local arrival time minus the
 * peer's creation time. The snapshot with the smallest difference was the fastest, and any other is
 * late by its excess over that minimum. The minimum covers only the current and the previous
 * `offsetPeriodMs`, so that it adapts to a changed or drifting clock. A digest comes directly from
 * the peer, so its age counts from its arrival. This estimate of age is our own extension.
 */
import type { LoadDigest } from '../../membership/core/types.ts'
import type { LoadSnapshot, ReportedForecast } from './types.ts'

export interface PeerLoad extends LoadDigest {
  readonly epoch: number
  /** Estimated time at which the peer created the load report, by the local monotonic clock. */
  readonly reportedAtMs: number
  /** The peer's expected query time for each database, from its latest gossiped load report. */
  readonly serviceTimesMs: Readonly<Record<string, number>>
  /** The databases that the peer can serve; null until its first gossiped load report arrives. */
  readonly readyDatabases: readonly string[] | null
  /** The peer's replication lag for each database, from its latest gossiped load report. */
  readonly lagsMs: Readonly<Record<string, number>>
  /** The CPU forecast in the peer's latest gossiped load report; null if it had none. */
  readonly expected: ReportedForecast | null
}

/**
 * After this time without an accepted load report from a peer, accept any report, even one that
 * looks older. A healthy mesh never has so long a gap between two reports.
 */
const supersededAfterMs = 90_000
/**
 * How long the smallest clock offset to a peer is remembered. After a peer's clock is set back, its
 * load reports look stale for at most twice this time.
 */
const offsetPeriodMs = 300_000
const peersMaxDefault = 10_000

interface Entry {
  load: PeerLoad
  /** Sequence number of the peer's latest gossiped load report; −1 before the first. */
  readySequence: number
  /** Local time at which the latest accepted load report arrived. */
  receivedAtMs: number
  /**
   * The smallest difference between a report's arrival (local clock) and its creation (peer's
   * clock) in the current period. `offsetBeforeMs` is the same for the previous period.
   */
  offsetMs: number
  offsetBeforeMs: number
  offsetSinceMs: number
  /**
   * Arrival time minus creation time for the peer's last two gossiped reports. Only the last one is
   * kept after the peer's clock was set back.
   */
  recentOffsetsMs: readonly number[]
  /**
   * Creation time of the peer's last gossiped report, by the peer's clock; null if none has arrived
   * since this entry was created.
   */
  lastWallMs: number | null
  /**
   * Local time at which this entry was created, normally by the first report after the peer's
   * start.
   */
  readonly sinceMs: number
}

export class PeerLoads {
  /**
   * In a large mesh, members without a database copy report their load this many times less often
   * (see slow-pace.ts).
   */
  slowdown = 1
  readonly #entries = new Map<string, Entry>()
  readonly #peersMax: number

  constructor({ peersMax = peersMaxDefault }: { readonly peersMax?: number } = {}) {
    this.#peersMax = peersMax
  }

  get size(): number {
    return this.#entries.size
  }

  get(peerId: string): PeerLoad | null {
    return this.#entries.get(peerId)?.load ?? null
  }

  /** Returns the age of the peer's latest load report; null if there is none. */
  ageMs(nowMs: number, peerId: string): number | null {
    const load = this.get(peerId)
    return load === null ? null : nowMs - load.reportedAtMs
  }

  /**
   * Stores a gossiped load report. `epoch` is the peer's start time, from its member record.
   * Returns false if the report contained nothing new.
   */
  handleSnapshot(nowMs: number, snapshot: LoadSnapshot, epoch = 0): boolean {
    if (isStraggler(nowMs, this.#entries.get(snapshot.peerId), snapshot, epoch)) return false
    const {
      peerId,
      readyDatabases,
      lagsMs,
      serviceTimesMs = {},
      expected = null,
      sequence,
    } = snapshot
    const entry = this.#entryFor(nowMs, peerId, epoch)
    if (entry === null) return false
    const isNewReady = sequence > entry.readySequence
    const isSetBack = isNewReady && snapshot.atWallMs < (entry.lastWallMs ?? -Infinity)
    const earlierMs = isSetBack ? [] : entry.recentOffsetsMs.slice(-1)
    entry.recentOffsetsMs = [...earlierMs, nowMs - snapshot.atWallMs]
    entry.lastWallMs = snapshot.atWallMs
    const isNewFigures = this.#takeFigures(
      nowMs,
      entry,
      nowMs - latenessMs(nowMs, entry, snapshot.atWallMs),
      snapshot,
    )
    if (isNewReady) {
      entry.readySequence = sequence
      entry.load = { ...entry.load, readyDatabases, lagsMs, serviceTimesMs, expected }
    }
    return isNewFigures || isNewReady
  }

  /**
   * Stores a short load report from a datagram or query response. `epoch` is the peer's start time,
   * from its member record. Returns false if the report contained nothing new.
   */
  handleDigest(nowMs: number, peerId: string, digest: LoadDigest, epoch = 0): boolean {
    const entry = this.#entryFor(nowMs, peerId, epoch)
    return entry !== null && this.#takeFigures(nowMs, entry, nowMs, digest)
  }

  /**
   * Estimates how far the local wall clock is ahead of the peer's: negative if it is behind, null
   * if the peer has gossiped no report. Only the last two reports count, so that a corrected clock
   * shows soon. `nowMs` (monotonic) and `wallMs` (Unix time) must be read at the same moment.
   */
  clockAheadMs(nowMs: number, wallMs: number, peerId: string): number | null {
    const offsetMs = Math.min(...(this.#entries.get(peerId)?.recentOffsetsMs ?? []))
    return offsetMs === Infinity ? null : offsetMs + wallMs - nowMs
  }

  remove(peerId: string): void {
    this.#entries.delete(peerId)
  }

  /**
   * Returns the peer's entry, or a new entry if the peer has restarted or its entry is stale.
   * Returns null if the report is from an earlier run of the peer, or if the table is full.
   */
  #entryFor(nowMs: number, peerId: string, epoch: number): Entry | null {
    const known = this.#entries.get(peerId)
    const isCurrent =
      known !== undefined && nowMs - known.receivedAtMs < this.slowdown * supersededAfterMs
    if (isCurrent && epoch === known.load.epoch) return known
    if (isCurrent && epoch < known.load.epoch) return null
    if (known === undefined && this.#entries.size >= this.#peersMax) return null
    const fresh: Entry = {
      readySequence: -1,
      receivedAtMs: nowMs,
      offsetMs: known?.offsetMs ?? Infinity,
      offsetBeforeMs: known?.offsetBeforeMs ?? Infinity,
      offsetSinceMs: known?.offsetSinceMs ?? nowMs,
      recentOffsetsMs: [],
      lastWallMs: null,
      sinceMs: nowMs,
      load: {
        epoch,
        reportedAtMs: nowMs,
        readyDatabases: epoch === known?.load.epoch ? known.load.readyDatabases : null,
        lagsMs: {},
        serviceTimesMs: {},
        expected: null,
        cpuPercent: 0,
        memoryPercent: 0,
        inFlight: 0,
        overloaded: false,
        drill: false,
        sequence: -1,
      },
    }
    this.#entries.set(peerId, fresh)
    return fresh
  }

  #takeFigures(
    nowMs: number,
    entry: Entry,
    reportedAtMs: number,
    {
      cpuPercent,
      memoryPercent,
      inFlight,
      overloaded,
      drill,
      sequence,
      serviceMs = null,
    }: LoadDigest,
  ): boolean {
    if (sequence <= entry.load.sequence) return false
    entry.receivedAtMs = nowMs
    entry.load = {
      ...entry.load,
      cpuPercent,
      memoryPercent,
      inFlight,
      overloaded,
      drill,
      sequence,
      serviceMs,
      reportedAtMs,
    }
    return true
  }
}

/** Whether a load report may be a late message from before the peer's last restart. */
function isStraggler(
  nowMs: number,
  entry: Entry | undefined,
  { atWallMs }: LoadSnapshot,
  epoch: number,
): boolean {
  // The report's creation time and the peer's start time (`epoch`) are both by the peer's clock.
  if (atWallMs >= epoch) return false
  if (entry?.load.epoch !== epoch) return true
  // A report that arrives long after the restart, or is dated long before it, cannot be a delayed
  // message. In both cases the peer's clock was set back, so accept the report.
  const isLongAfter = nowMs - entry.sinceMs >= supersededAfterMs
  const isLongBefore = entry.lastWallMs !== null && epoch - atWallMs >= supersededAfterMs
  return !isLongAfter && !isLongBefore
}

/** Returns how much longer this load report was in transit than the peer's fastest recent one. */
function latenessMs(nowMs: number, entry: Entry, atWallMs: number): number {
  if (nowMs - entry.offsetSinceMs >= offsetPeriodMs) {
    entry.offsetBeforeMs =
      nowMs - entry.offsetSinceMs < 2 * offsetPeriodMs ? entry.offsetMs : Infinity
    entry.offsetMs = Infinity
    entry.offsetSinceMs = nowMs
  }
  const offsetMs = nowMs - atWallMs
  entry.offsetMs = Math.min(entry.offsetMs, offsetMs)
  return offsetMs - Math.min(entry.offsetMs, entry.offsetBeforeMs)
}

/** Expected time of a query of `database` at the peer; null if unknown. */
export function serviceMsOf(
  { serviceMs = null, serviceTimesMs }: PeerLoad,
  database: string,
): number | null {
  return serviceMs ?? serviceTimesMs[database] ?? null
}
