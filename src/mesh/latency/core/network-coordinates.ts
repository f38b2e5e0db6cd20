/**
 * This node's point in the space of round-trip times, which gives the round trip between any two
 * members without a ping between them. Vivaldi (Dabek, Cox, Kaashoek, Morris, SIGCOMM 2004) in the
 * variant that Serf runs: each measured round trip is a spring between two coordinates. Each ack
 * moves this node a little along the spring, further the less sure it is of itself and the surer
 * the other one is.
 *
 *   rtt        ← median of the last FILTER_SAMPLES round trips to this peer, so that one answer
 *                delayed in a queue moves nothing (Ledlie, Gardner, Seltzer, NSDI 2007, §4.1)
 *   weight     = error / (error + other's error)                               (Vivaldi §3.4)
 *   error      ← ce·weight·|estimate − rtt|/rtt + (1 − ce·weight)·error, at most 1.5
 *   position   ← pushed by cc·weight·(rtt − estimate) away from the other
 *   adjustment ← half the mean of what the raw distance missed in the last ADJUSTMENT_WINDOW
 *                samples (Lee et al., IEEE/ACM ToN 18(1), 2010, §VI)
 *   position   ← pulled to the origin by gravity, so that the whole mesh does not drift
 *                (Ledlie et al., §4.3)
 *
 * Only the order of the samples counts, not their times. Simulated with 25 nodes and 1,000 cycles,
 * the mean error of an estimate is 0.2 % on a grid and 5 % where round trips vary by 10 % at random
 * (test/simulation/coordinates.long.test.ts).
 */
import type { Random } from '../../../base/core/random.ts'
import { RecentMap } from '../../../base/core/recent-map.ts'
import {
  type Coordinate,
  COORDINATE_DIMENSIONS,
  ERROR_MAX,
  estimateRttMs,
  isPlausible,
  originCoordinate,
  push,
  rawDistanceMs,
} from './coordinate.ts'

/** ce: the most that one sample changes the error. */
export const ERROR_GAIN = 0.25
/** cc: the share of a spring's displacement that one sample moves. */
export const FORCE_GAIN = 0.25
/**
 * Samples of the median filter. They are few, because a large mesh seldom measures the same peer.
 */
export const FILTER_SAMPLES = 3
export const ADJUSTMENT_WINDOW = 20
/** ρ of the gravity (distance/ρ)², in seconds: at 100 ms from the origin 0.4 µs a sample. */
export const GRAVITY_RHO_S = 150
/** A longer round trip is a fault, not a distance. */
export const RTT_MS_MAX = 10_000
/** Maximum peers whose coordinates are stored; the least recently measured is dropped. */
export const PEERS_MAX = 10_000
/** Shorter round trips count as 1 µs: some clocks are coarse enough to measure 0. */
const RTT_MS_MIN = 0.001
const ERROR_SUM_MIN = 1e-6

const ZEROS = {
  samples: 0,
  /** Round trips below 0 or above `RTT_MS_MAX`. */
  rttsRefused: 0,
  /** Coordinates with a wrong dimension or out of range. */
  coordinatesRefused: 0,
  /** Times that this node's own coordinate left the range and started anew. */
  resets: 0,
}

export interface NetworkCoordinatesOptions {
  readonly dimensions?: number
  readonly peersMax?: number
  /** The coordinate to start from; the origin if it is not plausible. */
  readonly initial?: Coordinate
}

interface Peer {
  readonly coordinate: Coordinate
  /** The last round trips, the oldest first. */
  readonly rttsMs: readonly number[]
}

export class NetworkCoordinates {
  readonly #random: Random
  readonly #origin: Coordinate
  readonly #peers: RecentMap<string, Peer>
  /** A ring of residuals. It starts with zeros, so the adjustment grows with its evidence. */
  readonly #residualsMs = new Float64Array(ADJUSTMENT_WINDOW)
  #nextResidual = 0
  #self: Coordinate
  readonly #counters = { ...ZEROS }

  constructor(
    random: Random,
    {
      dimensions = COORDINATE_DIMENSIONS,
      peersMax = PEERS_MAX,
      initial,
    }: NetworkCoordinatesOptions = {},
  ) {
    this.#random = random
    this.#peers = new RecentMap(peersMax)
    this.#origin = originCoordinate(dimensions)
    this.#self = initial !== undefined && isPlausible(initial, dimensions) ? initial : this.#origin
  }

  /** Always plausible; a new object after each sample. */
  get self(): Coordinate {
    return this.#self
  }

  /** The last coordinate heard from a peer. */
  of(peerId: string): Coordinate | null {
    return this.#peers.get(peerId)?.coordinate ?? null
  }

  get size(): number {
    return this.#peers.size
  }

  get counters(): Readonly<typeof ZEROS> {
    return { ...this.#counters }
  }

  /** Applies a round trip and the peer's coordinate. Returns false if either is refused. */
  handleSample(peerId: string, rttMs: number, coordinate: Coordinate): boolean {
    const dimensions = this.#origin.vectorMs.length
    if (!(rttMs >= 0 && rttMs <= RTT_MS_MAX)) {
      this.#counters.rttsRefused++
      return false
    }
    if (!isPlausible(coordinate, dimensions)) {
      this.#counters.coordinatesRefused++
      return false
    }
    this.#counters.samples++
    const rttsMs = [...(this.#peers.get(peerId)?.rttsMs ?? []).slice(1 - FILTER_SAMPLES), rttMs]
    this.#peers.set(peerId, { coordinate, rttsMs })
    const sorted = rttsMs.toSorted((a, b) => a - b)
    const medianMs = Math.max(RTT_MS_MIN, sorted[Math.floor(sorted.length / 2)] as number)
    this.#spring(medianMs, coordinate)
    this.#adjust(medianMs, coordinate)
    this.#gravitate()
    if (!isPlausible(this.#self, dimensions)) {
      this.#counters.resets++
      this.#self = this.#origin
      this.#residualsMs.fill(0)
    }
    return true
  }

  forget(peerId: string): void {
    this.#peers.delete(peerId)
  }

  #spring(rttMs: number, other: Coordinate): void {
    const self = this.#self
    const estimateMs = estimateRttMs(self, other)
    const weight = self.error / Math.max(ERROR_SUM_MIN, self.error + other.error)
    const sampleError = Math.abs(estimateMs - rttMs) / rttMs
    const gain = ERROR_GAIN * weight
    const error = Math.min(ERROR_MAX, gain * sampleError + (1 - gain) * self.error)
    const forceMs = FORCE_GAIN * weight * (rttMs - estimateMs)
    this.#self = push({ ...self, error }, { from: other, forceMs, random: this.#random })
  }

  #adjust(rttMs: number, other: Coordinate): void {
    this.#residualsMs[this.#nextResidual] = rttMs - rawDistanceMs(this.#self, other)
    this.#nextResidual = (this.#nextResidual + 1) % ADJUSTMENT_WINDOW
    const sumMs = this.#residualsMs.reduce((sum, residualMs) => sum + residualMs, 0)
    // Half, because the other end of each path adds its own adjustment.
    this.#self = { ...this.#self, adjustmentMs: sumMs / (2 * ADJUSTMENT_WINDOW) }
  }

  #gravitate(): void {
    const distanceS = estimateRttMs(this.#origin, this.#self) / 1000
    const forceMs = -1000 * (distanceS / GRAVITY_RHO_S) ** 2
    this.#self = push(this.#self, { from: this.#origin, forceMs, random: this.#random })
  }
}
