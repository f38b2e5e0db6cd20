/**
 * Keeps the latest load of every peer from two sources: gossiped snapshots, which also name the
 * ready databases, and digests, which are frequent and travel on datagrams and query answers. The
 * reporter numbers both with one counter, so an older report never replaces a newer one.
 *
 * The counter restarts with the reporter, so numbers are compared only within one **epoch** (the
 * record's `datagramEpoch`: unix ms of that start by the reporter's clock). A snapshot made before
 * the epoch began is a straggler of the previous process, or comes from a clock that was set back.
 * If a clock or counter runs backwards, the peer is not locked out for long: figures that were not
 * renewed for `supersededAfterMs` give way to any report.
 *
 * The age of a figure is that of its measurement, not of its arrival. Two clocks cannot be
 * compared, but their difference can be bounded: among all snapshots of a reporter, the one with
 * the least difference between receipt (local clock) and creation (reporter's clock) was the
 * fastest, and every other one is late by the excess. The least is taken over the current and the
 * previous `offsetPeriodMs`, so that a changed or drifting clock is forgiven. Sequence numbers
 * cannot show this: they count changes, not time. A digest comes straight from the reporter and
 * counts from its receipt. Extension.
 */
import type { LoadDigest } from '../../membership/core/types.ts'
import type { LoadSnapshot, ReportedForecast } from './types.ts'

export interface PeerLoad extends LoadDigest {
  readonly epoch: number
  /** Estimated time of the report, by the local monotonic clock. */
  readonly reportedAtMs: number
  /** Expected query times by database, from the latest snapshot. */
  readonly serviceTimesMs: Readonly<Record<string, number>>
  /** Null until the first snapshot. */
  readonly readyDatabases: readonly string[] | null
  /** Lag behind the primary by database, from the latest snapshot. */
  readonly lagsMs: Readonly<Record<string, number>>
  /** The forecast in the latest snapshot; null without one. */
  readonly expected: ReportedForecast | null
}

/** Longer than any pause between two digests in a healthy mesh. */
const supersededAfterMs = 90_000
/** After a clock is set back, its snapshots look old for at most twice this time. */
const offsetPeriodMs = 300_000
const peersMaxDefault = 10_000

interface Entry {
  load: PeerLoad
  /** Sequence of the latest snapshot; −1 before the first. */
  readySequence: number
  /** Time of the latest accepted report. */
  receivedAtMs: number
  /** Least receipt (local clock) less creation (reporter's clock), in this and the last period. */
  offsetMs: number
  offsetBeforeMs: number
  offsetSinceMs: number
  /** Receipt less creation of the last two snapshots, or of one after the clock was set back. */
  recentOffsetsMs: readonly number[]
  /** Creation of this epoch's last snapshot, by the reporter's clock; null without one. */
  lastWallMs: number | null
  /** Time of the first report of this epoch. */
  readonly sinceMs: number
}

export class PeerLoads {
  /** The factor by which reports of some members may be rarer (slow-pace.ts). */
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

  /** Age of the latest figures; null without any. */
  ageMs(nowMs: number, peerId: string): number | null {
    const load = this.get(peerId)
    return load === null ? null : nowMs - load.reportedAtMs
  }

  /** `epoch` comes from the reporter's current record. Returns false if nothing was new. */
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

  /** `epoch` comes from the reporter's current record. Returns false if nothing was new. */
  handleDigest(nowMs: number, peerId: string, digest: LoadDigest, epoch = 0): boolean {
    const entry = this.#entryFor(nowMs, peerId, epoch)
    return entry !== null && this.#takeFigures(nowMs, entry, nowMs, digest)
  }

  /**
   * How far the local clock is ahead of the reporter's, by the faster of its last two
   * snapshots, so that a corrected clock shows soon. Negative if behind, null without a snapshot.
   * `nowMs` and `wallMs` must be of the same moment.
   */
  clockAheadMs(nowMs: number, wallMs: number, peerId: string): number | null {
    const offsetMs = Math.min(...(this.#entries.get(peerId)?.recentOffsetsMs ?? []))
    return offsetMs === Infinity ? null : offsetMs + wallMs - nowMs
  }

  remove(peerId: string): void {
    this.#entries.delete(peerId)
  }

  /** The entry to update, a new one for a new epoch; null for an earlier epoch or without room. */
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

/** Whether the snapshot may come from the reporter's previous process. */
function isStraggler(
  nowMs: number,
  entry: Entry | undefined,
  { atWallMs }: LoadSnapshot,
  epoch: number,
): boolean {
  // Both times are by the reporter's clock.
  if (atWallMs >= epoch) return false
  if (entry?.load.epoch !== epoch) return true
  // No snapshot travels for so long, so the reporter's clock was set back in either case.
  const isLongAfter = nowMs - entry.sinceMs >= supersededAfterMs
  const isLongBefore = entry.lastWallMs !== null && epoch - atWallMs >= supersededAfterMs
  return !isLongAfter && !isLongBefore
}

/** How much longer the snapshot travelled than the fastest one of this reporter. */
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
