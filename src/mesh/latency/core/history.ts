/**
 * Keeps a day of latencies for each peer, by minute: count, sum, and the extremes with their times,
 * but no single samples. A peer costs 24 bytes a minute whatever the traffic, allocated by the hour
 * when something is measured in it.
 *
 * Round trips (pings and datagram acks) and the first bytes of queries are two histories, because
 * the second includes the engine's time: one slow query would be the longest distance of the day.
 * Spans start at the beginning of a minute.
 */
import { RecentMap } from '../../../base/core/recent-map.ts'

export type LatencyKind = 'round-trip' | 'first-byte'

/** Times are local monotonic. */
export interface LatencySpan {
  readonly samples: number
  readonly meanMs: number
  readonly minMs: number
  readonly minAtMs: number
  readonly maxMs: number
  readonly maxAtMs: number
}

/** The measurements of one part of a span, or of one minute. */
export interface LatencyPoint {
  /** Start of the part. */
  readonly atMs: number
  readonly samples: number
  readonly meanMs: number
  readonly minMs: number
  readonly maxMs: number
}

export type LatencyMinute = LatencyPoint

export const HISTORY_MS_MAX = 24 * 3_600_000
/**
 * Maximum peers with a history; the least recently measured is dropped. Each takes 43 kB after a
 * day, twice that with queries.
 */
export const HISTORY_PEERS_MAX = 1_000

const minuteMs = 60_000
const minutesPerHour = 60
/**
 * A restored minute with more samples is damaged: nobody measures a path a thousand times a second.
 */
const samplesPerMinuteMax = 60_000
const minuteBytes = 24
const hoursMax = HISTORY_MS_MAX / (minuteMs * minutesPerHour)

/**
 * The minutes of an hour in one buffer, since a typed array costs more than the minutes in it. Each
 * has its sum (64 bits), count, min and max (32), and the offsets of min and max in the minute
 * (16).
 */
class Hour {
  readonly #view = new DataView(new ArrayBuffer(minutesPerHour * minuteBytes))

  add(
    minute: number,
    offsetMs: number,
    { samples, meanMs, minMs, maxMs }: Omit<LatencyMinute, 'atMs'>,
  ): void {
    const at = minute * minuteBytes
    const view = this.#view
    const count = view.getUint32(at + 8)
    if (count === 0 || minMs < view.getFloat32(at + 12)) {
      view.setFloat32(at + 12, minMs)
      view.setUint16(at + 20, offsetMs)
    }
    if (count === 0 || maxMs > view.getFloat32(at + 16)) {
      view.setFloat32(at + 16, maxMs)
      view.setUint16(at + 22, offsetMs)
    }
    view.setFloat64(at, view.getFloat64(at) + samples * meanMs)
    view.setUint32(at + 8, count + samples)
  }

  /** The figures of a minute that starts at `startMs`; without samples all but the count are 0. */
  minute(
    minute: number,
    startMs: number,
  ): Omit<LatencySpan, 'meanMs'> & { readonly sumMs: number } {
    const at = minute * minuteBytes
    const view = this.#view
    return {
      samples: view.getUint32(at + 8),
      sumMs: view.getFloat64(at),
      minMs: view.getFloat32(at + 12),
      minAtMs: startMs + view.getUint16(at + 20),
      maxMs: view.getFloat32(at + 16),
      maxAtMs: startMs + view.getUint16(at + 22),
    }
  }
}

interface Peer {
  readonly hours: Record<LatencyKind, Map<number, Hour>>
  readonly last: Record<LatencyKind, { readonly ms: number; readonly atMs: number } | null>
}

export class LatencyHistory {
  readonly #peersMax: number
  readonly #peers: RecentMap<string, Peer>

  constructor({ peersMax = HISTORY_PEERS_MAX }: { readonly peersMax?: number } = {}) {
    this.#peersMax = peersMax
    this.#peers = new RecentMap(peersMax)
  }

  get size(): number {
    return this.#peers.size
  }

  /** Hours with measurements, over all peers. */
  get hours(): number {
    let count = 0
    for (const { hours } of this.#peers.values())
      count += hours['round-trip'].size + hours['first-byte'].size
    return count
  }

  /** The last sample, however old. */
  last(peerId: string, kind: LatencyKind): { readonly ms: number; readonly atMs: number } | null {
    return this.#peers.get(peerId)?.last[kind] ?? null
  }

  /** Start of a span of this length that ends now: the start of its first minute. */
  spanStartMs(nowMs: number, spanMs: number): number {
    return Math.floor((nowMs - Math.min(spanMs, HISTORY_MS_MAX)) / minuteMs) * minuteMs
  }

  /** Summarises a span; null when it has no measurements. O(minutes). */
  span(nowMs: number, peerId: string, kind: LatencyKind, spanMs: number): LatencySpan | null {
    const startMs = this.spanStartMs(nowMs, spanMs)
    return this.#total(peerId, kind, startMs, Math.max(nowMs, startMs) + 1)
  }

  /** Length of the parts, in whole minutes, that cut a span into at most `pointsMax`. */
  pointMs(spanMs: number, pointsMax: number): number {
    // A span that begins within a minute touches one more.
    const minutes = Math.ceil(Math.min(spanMs, HISTORY_MS_MAX) / minuteMs) + 1
    return Math.ceil(minutes / Math.max(1, pointsMax)) * minuteMs
  }

  /** The parts of a span with measurements, oldest first. `pointMs`: whole minutes. O(minutes). */
  points(
    nowMs: number,
    peerId: string,
    kind: LatencyKind,
    { spanMs, pointMs }: { readonly spanMs: number; readonly pointMs: number },
  ): LatencyPoint[] {
    const points: LatencyPoint[] = []
    for (let atMs = this.spanStartMs(nowMs, spanMs); atMs <= nowMs; atMs += pointMs) {
      const total = this.#total(peerId, kind, atMs, atMs + pointMs)
      if (total === null) continue
      const { samples, meanMs, minMs, maxMs } = total
      points.push({ atMs, samples, meanMs, minMs, maxMs })
    }
    return points
  }

  /** Records a sample. Ignores negative and non-finite values. */
  handleSample(nowMs: number, peerId: string, kind: LatencyKind, ms: number): void {
    if (!(ms >= 0 && ms < Infinity) || !(nowMs >= 0)) return
    const peer = this.#peers.get(peerId) ?? newPeer()
    this.#peers.set(peerId, peer)
    peer.last[kind] = { ms, atMs: nowMs }
    add(peer.hours[kind], { atMs: nowMs, samples: 1, meanMs: ms, minMs: ms, maxMs: ms })
  }

  /**
   * Restores a minute that an earlier run measured. It may start below time zero, and its extremes
   * count as measured at its start. Returns false when the minute is damaged or older than a day,
   * or when it would push out another peer.
   */
  restore(nowMs: number, peerId: string, kind: LatencyKind, minute: LatencyMinute): boolean {
    const { atMs, samples, meanMs, minMs, maxMs } = minute
    const isValid =
      Number.isInteger(samples) &&
      samples > 0 &&
      samples <= samplesPerMinuteMax &&
      minMs >= 0 &&
      minMs <= meanMs &&
      meanMs <= maxMs &&
      maxMs < Infinity
    if (!isValid || !(atMs >= this.spanStartMs(nowMs, HISTORY_MS_MAX)) || atMs > nowMs) return false
    let peer = this.#peers.get(peerId)
    if (peer === undefined) {
      if (this.#peers.size >= this.#peersMax) return false
      peer = newPeer()
      this.#peers.set(peerId, peer)
    }
    add(peer.hours[kind], minute)
    return true
  }

  forget(peerId: string): void {
    this.#peers.delete(peerId)
  }

  /** Summarises the samples from `fromMs`, the start of a minute, up to `toMs`. */
  #total(peerId: string, kind: LatencyKind, fromMs: number, toMs: number): LatencySpan | null {
    const hours = this.#peers.get(peerId)?.hours[kind]
    if (hours === undefined) return null
    let [samples, sumMs, minMs, minAtMs, maxMs, maxAtMs] = [0, 0, Infinity, 0, -Infinity, 0]
    for (let startMs = fromMs; startMs < toMs; startMs += minuteMs) {
      const { hour, minute } = hourAndMinuteOf(startMs)
      const figures = hours.get(hour)?.minute(minute, startMs)
      if (figures === undefined || figures.samples === 0) continue
      samples += figures.samples
      sumMs += figures.sumMs
      if (figures.minMs < minMs) ({ minMs, minAtMs } = figures)
      if (figures.maxMs > maxMs) ({ maxMs, maxAtMs } = figures)
    }
    if (samples === 0) return null
    return { samples, meanMs: sumMs / samples, minMs, minAtMs, maxMs, maxAtMs }
  }
}

function newPeer(): Peer {
  return {
    hours: { 'round-trip': new Map<number, Hour>(), 'first-byte': new Map<number, Hour>() },
    last: { 'round-trip': null, 'first-byte': null },
  }
}

/** The hour of a time, and the minute in that hour. */
function hourAndMinuteOf(atMs: number): { readonly hour: number; readonly minute: number } {
  const minutes = Math.floor(atMs / minuteMs)
  const hour = Math.floor(minutes / minutesPerHour)
  return { hour, minute: minutes - hour * minutesPerHour }
}

function add(hours: Map<number, Hour>, figures: LatencyMinute): void {
  const { atMs } = figures
  const { hour, minute } = hourAndMinuteOf(atMs)
  let minutes = hours.get(hour)
  if (minutes === undefined) {
    minutes = new Hour()
    hours.set(hour, minutes)
    // Keeps the current hour and 24 whole ones.
    for (const old of hours.keys()) if (old < hour - hoursMax) hours.delete(old)
  }
  minutes.add(minute, Math.floor(atMs - Math.floor(atMs / minuteMs) * minuteMs), figures)
}
