/**
 * Keeps the latest load of every peer from two sources: gossiped snapshots, which also name the
 * ready databases, and digests, which are frequent and travel on datagrams and query answers. The
 * reporter numbers both with one counter, so an older report never replaces a newer one.
 *
 * The counter restarts with the reporter, so numbers are compared only within one **epoch** (the
 * record's `datagramEpoch`: unix ms of that start by the reporter's clock). A snapshot made before
 * the epoch began is a straggler of the previous process. If a clock or counter runs backwards, the
 * peer is not locked out for long: figures that were not renewed for `supersededAfterMs` give way
 * to any report.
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
import type { LoadSnapshot } from './types.ts'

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
}

export class PeerLoads {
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
    // Both times are by the reporter's clock.
    if (snapshot.atWallMs < epoch) return false
    const { peerId, readyDatabases, lagsMs, serviceTimesMs = {}, sequence } = snapshot
    const entry = this.#entryFor(nowMs, peerId, epoch)
    if (entry === null) return false
    const isNewFigures = this.#takeFigures(
      nowMs,
      entry,
      nowMs - latenessMs(nowMs, entry, snapshot.atWallMs),
      snapshot,
    )
    const isNewReady = sequence > entry.readySequence
    if (isNewReady) {
      entry.readySequence = sequence
      entry.load = { ...entry.load, readyDatabases, lagsMs, serviceTimesMs }
    }
    return isNewFigures || isNewReady
  }

  /** `epoch` comes from the reporter's current record. Returns false if nothing was new. */
  handleDigest(nowMs: number, peerId: string, digest: LoadDigest, epoch = 0): boolean {
    const entry = this.#entryFor(nowMs, peerId, epoch)
    return entry !== null && this.#takeFigures(nowMs, entry, nowMs, digest)
  }

  /**
   * How far the local clock is ahead of the reporter's, by its fastest snapshot; negative if
   * behind, null without a snapshot. `nowMs` and `wallMs` must be of the same moment.
   */
  clockAheadMs(nowMs: number, wallMs: number, peerId: string): number | null {
    const entry = this.#entries.get(peerId)
    const offsetMs = entry === undefined ? Infinity : Math.min(entry.offsetMs, entry.offsetBeforeMs)
    return offsetMs === Infinity ? null : offsetMs + wallMs - nowMs
  }

  remove(peerId: string): void {
    this.#entries.delete(peerId)
  }

  /** The entry to update, a new one for a new epoch; null for an earlier epoch or without room. */
  #entryFor(nowMs: number, peerId: string, epoch: number): Entry | null {
    const known = this.#entries.get(peerId)
    const isCurrent = known !== undefined && nowMs - known.receivedAtMs < supersededAfterMs
    if (isCurrent && epoch === known.load.epoch) return known
    if (isCurrent && epoch < known.load.epoch) return null
    if (known === undefined && this.#entries.size >= this.#peersMax) return null
    const fresh: Entry = {
      readySequence: -1,
      receivedAtMs: nowMs,
      offsetMs: known?.offsetMs ?? Infinity,
      offsetBeforeMs: known?.offsetBeforeMs ?? Infinity,
      offsetSinceMs: known?.offsetSinceMs ?? nowMs,
      load: {
        epoch,
        reportedAtMs: nowMs,
        readyDatabases: epoch === known?.load.epoch ? known.load.readyDatabases : null,
        lagsMs: {},
        serviceTimesMs: {},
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
