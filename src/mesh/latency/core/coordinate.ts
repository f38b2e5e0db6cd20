/**
 * A point in the space of round-trip times (Vivaldi, SIGCOMM 2004; the variant that Serf runs), and
 * its arithmetic: how far two nodes are apart, and how a force moves one. All lengths are
 * milliseconds.
 *
 *   estimate(a, b) = |a.vector − b.vector| + a.height + b.height
 *     (+ a.adjustment + b.adjustment, unless the sum is then not positive)
 *
 * The vector stands for the long-haul part of a path, the height for the access link that every
 * path of a node has to take.
 */
import type { Random } from '../../../base/core/random.ts'

export const COORDINATE_DIMENSIONS = 8

export interface Coordinate {
  /** `COORDINATE_DIMENSIONS` numbers. */
  readonly vectorMs: readonly number[]
  /** The access link's part in every distance; never negative. */
  readonly heightMs: number
  /** Correction of estimates by recent residuals; may be negative. */
  readonly adjustmentMs: number
  /** Confidence: 0 is certain, the initial 1.5 is a guess. */
  readonly error: number
}

/** The error of a node that has measured nothing yet, and the largest possible one. */
export const ERROR_MAX = 1.5
/** Heights stay positive, so that a push can always stretch them; 10 µs matters on no network. */
export const HEIGHT_MIN_MS = 0.01
/** Round trips above 10 s are refused, so a coordinate beyond this is a fault of its sender. */
export const COMPONENT_MS_MAX = 60_000
/** Coordinates closer than 1 µs are at the same position. */
const SAME_POSITION_MS = 0.001

/** Returns the initial coordinate of every node: the origin, with the largest error. */
export function originCoordinate(dimensions: number = COORDINATE_DIMENSIONS): Coordinate {
  return {
    vectorMs: new Array<number>(dimensions).fill(0),
    heightMs: HEIGHT_MIN_MS,
    adjustmentMs: 0,
    error: ERROR_MAX,
  }
}

/** False for a wrong number of dimensions, for NaN, and for values beyond any network's range. */
export function isPlausible(
  { vectorMs, heightMs, adjustmentMs, error }: Coordinate,
  dimensions: number = COORDINATE_DIMENSIONS,
): boolean {
  // NaN fails each comparison.
  return (
    vectorMs.length === dimensions &&
    vectorMs.every((componentMs) => Math.abs(componentMs) <= COMPONENT_MS_MAX) &&
    heightMs >= 0 &&
    heightMs <= COMPONENT_MS_MAX &&
    Math.abs(adjustmentMs) <= COMPONENT_MS_MAX &&
    error >= 0 &&
    error <= ERROR_MAX
  )
}

/** Estimated round trip between two plausible coordinates; symmetric and never negative. */
export function estimateRttMs(a: Coordinate, b: Coordinate): number {
  const rawMs = rawDistanceMs(a, b)
  const adjustedMs = rawMs + a.adjustmentMs + b.adjustmentMs
  return adjustedMs > 0 ? adjustedMs : rawMs
}

/** The distance without the adjustments. */
export function rawDistanceMs(a: Coordinate, b: Coordinate): number {
  return lengthOf(difference(a.vectorMs, b.vectorMs)) + a.heightMs + b.heightMs
}

/**
 * Moves a coordinate `forceMs` away from another (towards it when negative), its height in
 * proportion. If both have the same position, it moves in a random direction and keeps its height.
 *
 * Extension: the height moves by its share of the whole distance (Vivaldi §5.4), where Serf divides
 * by the vectors' distance alone. Nodes of one site have almost the same position, so that would
 * change heights by many times the force. Over 60 seeds the mean error of the LAN/WAN split falls
 * from 0.045 % to 0.015 %, and that of random round trips from 5.1 % to 4.8 %.
 */
export function push(
  coordinate: Coordinate,
  {
    from,
    forceMs,
    random,
  }: { readonly from: Coordinate; readonly forceMs: number; readonly random: Random },
): Coordinate {
  const { vectorMs, heightMs } = coordinate
  const apart = difference(vectorMs, from.vectorMs)
  const apartMs = lengthOf(apart)
  const isSamePosition = apartMs <= SAME_POSITION_MS
  const direction = isSamePosition ? randomDirection(random, apart.length) : apart
  const scale = isSamePosition ? forceMs : forceMs / apartMs
  const heightsMs = heightMs + from.heightMs
  return {
    ...coordinate,
    vectorMs: vectorMs.map((componentMs, i) => componentMs + scale * (direction[i] as number)),
    heightMs: isSamePosition
      ? heightMs
      : Math.max(HEIGHT_MIN_MS, heightMs + (forceMs * heightsMs) / (apartMs + heightsMs)),
  }
}

function difference(a: readonly number[], b: readonly number[]): number[] {
  return a.map((component, i) => component - (b[i] as number))
}

function lengthOf(vector: readonly number[]): number {
  let sum = 0
  for (const component of vector) sum += component * component
  return Math.sqrt(sum)
}

function randomDirection(random: Random, dimensions: number): number[] {
  const drawn = Array.from({ length: dimensions }, () => random() - 0.5)
  const length = lengthOf(drawn)
  // A vector of almost zero length has no direction, so use the first axis.
  return length > 1e-6
    ? drawn.map((component) => component / length)
    : drawn.map((_, i) => (i === 0 ? 1 : 0))
}
