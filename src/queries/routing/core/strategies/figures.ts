/** Reads load, distance, capacity and free resources of peers, the same way for all strategies. */
import type { RoutingOptions } from '../options.ts'
import type { PeerView, Site } from '../types.ts'
import { createFigureColumn } from './columns.ts'

const capacityMin = 0.001
const responseMsMin = 0.001

const takeReports = createFigureColumn()
const takeWeights = createFigureColumn()
const takeFigures = createFigureColumn()
const takeLatenciesMs = createFigureColumn()

/**
 * Returns a column with the estimated queries in flight of each candidate: its report plus all that
 * this node has sent to it. The report may already contain some of ours; counting them twice errs
 * towards spreading.
 *
 * A report ages (after Dahlin, "Interpreting Stale Load Information", 1999; the formula is an
 * extension): report′ = mean + w × (report − mean), with w = 2^(−age / loadHalfLifeMs). With every
 * half-life, half of its difference from the mean is forgotten, and a remainder of less than half a
 * query, scaled by what is forgotten, counts as 0. Old reports thus become equal, and chance and
 * this node's own dispatches decide, not figures that all nodes share. An unknown load counts as
 * the mean. Reports above twice the plain mean are left out of it, or one absurd report would make
 * all others look alike.
 */
export function inFlightFigures(
  candidates: readonly PeerView[],
  { loadHalfLifeMs }: Pick<RoutingOptions, 'loadHalfLifeMs'>,
): Float64Array {
  // Reading a thousand peers is the slow part: read each once, then work on columns.
  const reports = takeReports(candidates.length)
  const weights = takeWeights(candidates.length)
  const figures = takeFigures(candidates.length)
  let sum = 0
  let weighted = 0
  for (let i = 0; i < figures.length; i++) {
    const { loadAgeMs, inFlightThere, inFlightFromHere } = candidates[i] as PeerView
    const weight = loadAgeMs === null ? 0 : leftAfter(Math.max(0, loadAgeMs) / loadHalfLifeMs)
    reports[i] = inFlightThere
    weights[i] = weight
    figures[i] = inFlightFromHere
    sum += weight
    weighted += weight * inFlightThere
  }
  const mean = sum > 0 ? meanReport(reports, weights, (2 * weighted) / sum) : 0
  for (let i = 0; i < figures.length; i++) {
    const weight = weights[i] as number
    const rest = weight * ((reports[i] as number) - mean)
    figures[i] = (figures[i] as number) + mean + (Math.abs(rest) < 0.5 * (1 - weight) ? 0 : rest)
  }
  return figures
}

/** Weighted mean of the reports up to `highest`; 0 without any. */
function meanReport(reports: Float64Array, weights: Float64Array, highest: number): number {
  let sum = 0
  let weighted = 0
  for (let i = 0; i < reports.length; i++) {
    const report = reports[i] as number
    if (report > highest) continue
    const weight = weights[i] as number
    sum += weight
    weighted += weight * report
  }
  return sum > 0 ? weighted / sum : 0
}

const decaySteps = 256
const afterSteps = Float64Array.from({ length: decaySteps + 1 }, (_, i) => 2 ** (-i / decaySteps))
const afterHalfLives = Float64Array.from({ length: 1_075 }, (_, count) => 2 ** -count)

/**
 * Returns 2^−halfLives, exact to one part in a million; `halfLives` is at least 0. Interpolates a
 * table, because `Math.exp` for a thousand candidates takes as long as all their other figures.
 */
export function leftAfter(halfLives: number): number {
  if (halfLives >= afterHalfLives.length) return 0
  // `| 0` yields an integer index; a double from `Math.floor` is converted at each use.
  const whole = halfLives | 0
  const position = (halfLives - whole) * decaySteps
  const step = position | 0
  const before = afterSteps[step] as number
  return (
    (afterHalfLives[whole] as number) *
    (before + (position - step) * ((afterSteps[step + 1] as number) - before))
  )
}

/**
 * Returns a column of latencies. An unmeasured peer counts as far as the farthest measured one, and
 * at least `unmeasuredMs`, so that unknown never looks near.
 */
export function effectiveLatenciesMs(
  candidates: readonly PeerView[],
  unmeasuredMs: number,
): Float64Array {
  const latenciesMs = takeLatenciesMs(candidates.length)
  let worstMs = unmeasuredMs
  for (let i = 0; i < latenciesMs.length; i++) {
    const latencyMs = (candidates[i] as PeerView).latencyMs ?? Infinity
    latenciesMs[i] = latencyMs
    if (latencyMs > worstMs && latencyMs < Infinity) worstMs = latencyMs
  }
  for (let i = 0; i < latenciesMs.length; i++)
    if ((latenciesMs[i] as number) === Infinity) latenciesMs[i] = worstMs
  return latenciesMs
}

export function isMeasured(ms: number | null): ms is number {
  return ms !== null && Number.isFinite(ms)
}

/**
 * Response time of the peer's answers to this node, round trip included, or −1 before the first
 * answer. (Numbers are cheaper to compare than null.) At least `responseMsMin`, because 0 would
 * hide any number of queries in flight.
 */
export function responseMsOf({ feedback }: PeerView): number {
  const responseMs = feedback === null ? null : feedback.peakEwmaMs
  return isMeasured(responseMs) ? Math.max(responseMsMin, responseMs) : -1
}

/** Always above 0, so that it can be a divisor. */
export function capacityOf({ capacity }: PeerView): number {
  return Math.max(capacityMin, capacity)
}

/** The higher one of CPU and memory use, 0–1; an unreported one counts as 1. */
export function resourceUse({ cpuPercent, memoryPercent }: PeerView): number {
  const cpu = cpuPercent ?? 100
  const memory = memoryPercent ?? 100
  return Math.min(1, Math.max(0, (cpu > memory ? cpu : memory) / 100))
}

/** Share, 0–1, of its fair load that the peer may receive so far. */
export function warmthOf({ feedback }: PeerView): number {
  return feedback === null ? 1 : feedback.warmth
}

/** 0: same rack; 1: same datacenter; 2: elsewhere or unknown. */
export function distanceTo({ datacenter, rack }: Site, here: Site): 0 | 1 | 2 {
  if (here.datacenter === '' || datacenter !== here.datacenter) return 2
  return here.rack !== '' && rack === here.rack ? 0 : 1
}
