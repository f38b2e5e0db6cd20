/**
 * Prequal (Wydrowski et al., "Load is Not What You Should Balance", NSDI'24, §4): chooses by what
 * peers answered to probes a moment ago. Peers with more queries in flight than a quantile of all
 * probed ones are **hot**, the others **cold**. Among cold peers the lowest latency wins; if all
 * are hot, the fewest queries in flight. Load only excludes peers; latency selects the best one,
 * because it reflects noisy neighbours, slow disks and cold caches.
 *
 * feedback/probes.ts decides which probes are kept, how old they get and how often one is used.
 * With fewer than `probesMin` probes, peak-ewma chooses.
 *
 * Extensions: the choice is among a random part of the probes (`sampled`); this node's own queries
 * in flight are added to a probe's, and the round trip to its latency, because peers are not all in
 * one datacenter.
 */
import { randomInteger } from '../../../../base/core/random.ts'
import type { PeerView } from '../types.ts'
import { best, drawnByWarmth, ranking, type Pool } from './choices.ts'
import { createFigureColumn, createIndexColumn } from './columns.ts'
import { isMeasured } from './figures.ts'
import { peakEwma } from './peak-ewma.ts'
import type { RankContext, Ranking, RoutingStrategy } from './strategy.ts'

const countedBelow = 256

export const probePool: RoutingStrategy = {
  name: 'probe-pool',
  isStateless: true,
  usesProbes: true,
  rank,
  score: (candidates, context) => {
    const scores = figuresOf(candidates, withProbe(candidates), context.options).slice()
    addUnprobed(scores, candidates, context)
    return scores
  },
}

const takeProbed = createIndexColumn()
const takeInFlight = createFigureColumn()
const takeFigures = createFigureColumn()
const takeSampled = createIndexColumn()

function rank(candidates: readonly PeerView[], context: RankContext): Ranking {
  const probed = withProbe(candidates)
  const pool = sampled(drawnByWarmth(probed, candidates, context.random), context)
  const [byPeakEwma = null] =
    pool.length < context.options.probesMin
      ? peakEwma.rank(candidates, { ...context, places: 1 }).order
      : []
  const scores = figuresOf(candidates, probed, context.options)
  // Peers with a probe come first. If they fill the whole ranking, the others need no figure.
  if (probed.length < context.places) addUnprobed(scores, candidates, context)
  return ranking(byPeakEwma ?? best(pool, scores, context.random), scores, context.places)
}

/**
 * A column with a random part (`probeShare`) of a pool that is larger than `scanMax`. Prequal's
 * pool is a small sample of many servers that differs between clients. A mesh is often smaller than
 * the pool: all senders would hold probes of all peers, and choose the same peer until the next
 * one.
 */
function sampled(pool: Pool, { random, options: { scanMax, probeShare } }: RankContext): Pool {
  const size = Math.max(2, scanMax, Math.ceil(pool.length * probeShare))
  if (pool.length <= size) return pool
  const drawn = takeSampled(pool.length)
  drawn.set(pool)
  for (let i = 0; i < size; i++) {
    const other = i + randomInteger(random, drawn.length - i)
    const held = drawn[i] as number
    drawn[i] = drawn[other] as number
    drawn[other] = held
  }
  return drawn.subarray(0, size)
}

/** A column: 0–1 cold, by latency; 1–2 hot, by queries in flight; Infinity without a probe. */
function figuresOf(
  candidates: readonly PeerView[],
  probed: Pool,
  { hotQuantile }: RankContext['options'],
): Float64Array {
  const inFlight = takeInFlight(probed.length)
  for (let i = 0; i < inFlight.length; i++)
    inFlight[i] = inFlightOf(candidates[probed[i] as number] as PeerView)
  const limit = quantile(inFlight, hotQuantile)
  const figures = takeFigures(candidates.length).fill(Infinity)
  for (let i = 0; i < inFlight.length; i++) {
    const index = probed[i] as number
    const figure = inFlight[i] as number
    figures[index] =
      figure > limit ? 1 + fraction(figure) : fraction(latencyMsOf(candidates[index] as PeerView))
  }
  return figures
}

/** Fills in 2–3 for peers without a probe, by the figure of peak-ewma. */
function addUnprobed(
  figures: Float64Array,
  candidates: readonly PeerView[],
  context: Omit<RankContext, 'random' | 'places'>,
): void {
  if (!figures.includes(Infinity)) return
  const scores = peakEwma.score(candidates, context)
  for (let i = 0; i < figures.length; i++)
    if (figures[i] === Infinity) figures[i] = 2 + fraction(scores[i] as number)
}

/** A column with the candidates that have a probe. */
function withProbe(candidates: readonly PeerView[]): Pool {
  const probed = takeProbed(candidates.length)
  let count = 0
  for (let i = 0; i < candidates.length; i++) {
    const { feedback } = candidates[i] as PeerView
    if (feedback !== null && feedback.probe !== null) probed[count++] = i
  }
  return probed.subarray(0, count)
}

const counts = new Uint32Array(countedBelow)

/** The `q`-quantile of whole numbers. Nearly all are small, so counting is faster than sorting. */
function quantile(figures: Float64Array, q: number): number {
  const position = Math.max(1, Math.ceil(q * figures.length))
  counts.fill(0)
  for (let i = 0; i < figures.length; i++) {
    const figure = figures[i] as number
    if (figure < countedBelow) counts[figure] = (counts[figure] as number) + 1
  }
  let below = 0
  for (let figure = 0; figure < countedBelow; figure++) {
    below += counts[figure] as number
    if (below >= position) return figure
  }
  return figures.slice().sort()[position - 1] ?? 0
}

function inFlightOf({ feedback, inFlightFromHere }: PeerView): number {
  return (feedback?.probe?.inFlight ?? 0) + inFlightFromHere
}

function latencyMsOf({ feedback, latencyMs }: PeerView): number {
  return (feedback?.probe?.latencyMs ?? 0) + (isMeasured(latencyMs) ? latencyMs : 0)
}

/** Maps 0…∞ to 0–1, keeping the order. */
function fraction(figure: number): number {
  return figure / (figure + 1)
}
