/**
 * Chooses the nearest peer. Among peers that are about equally near, it chooses the better of two
 * random ones by (queries in flight there + from here + 1) × response time, which spreads queries
 * and still avoids the busiest and the slowest peer. The response time comes from the peers'
 * answers to this node (feedback/feedback.ts), because queries in flight reveal a slow server only
 * once they have piled up.
 *
 * How near is near enough depends on the queries: an extra 5 ms matters for a look-up and not for a
 * report, and measured round trips scatter by as much. The failover order is by score alone.
 *
 *     band = best + max(tieRatio × best, tieMs, min(tieMsMax, tieRatio × quickest response time))
 *
 * Extension: the band, the score and the weight of response times.
 */
import type { PeerView } from '../types.ts'
import { admittedOf, pick, ranking, type Pool } from './choices.ts'
import { createFigureColumn, createIndexColumn } from './columns.ts'
import { effectiveLatenciesMs, inFlightFigures, responseMsOf } from './figures.ts'
import type { RankContext, Ranking, RoutingStrategy } from './strategy.ts'

export const nearest: RoutingStrategy = {
  name: 'nearest',
  isStateless: true,
  rank,
  score: (candidates, { options }) =>
    figuresOf(
      effectiveLatenciesMs(candidates, options.unmeasuredLatencyMs),
      inFlightFigures(candidates, options),
    ).slice(),
}

/** Keeps the quotient finite for a peer without any latency. */
const latencyMsMin = 0.001

const takeTied = createIndexColumn()
const takeDrawn = createFigureColumn()

function figuresOf(latenciesMs: Float64Array, inFlight: Float64Array): Float64Array {
  for (let i = 0; i < inFlight.length; i++)
    inFlight[i] = (latenciesMs[i] as number) * ((inFlight[i] as number) + 1)
  return inFlight
}

function rank(candidates: readonly PeerView[], context: RankContext): Ranking {
  const { options, random, places } = context
  const latenciesMs = effectiveLatenciesMs(candidates, options.unmeasuredLatencyMs)
  const scores = figuresOf(latenciesMs, inFlightFigures(candidates, options))
  let bestMs = Infinity
  for (let i = 0; i < latenciesMs.length; i++)
    if ((latenciesMs[i] as number) < bestMs) bestMs = latenciesMs[i] as number
  const bandMs =
    bestMs +
    Math.max(
      bestMs * options.tieRatio,
      options.tieMs,
      Math.min(options.tieMsMax, quickestAnswerMs(candidates) * options.tieRatio),
    )
  const near = takeTied(candidates.length)
  let count = 0
  for (let i = 0; i < latenciesMs.length; i++)
    if ((latenciesMs[i] as number) <= bandMs) near[count++] = i
  const tied = near.subarray(0, count)
  return ranking(
    pick(
      admittedOf(tied, candidates, random),
      weighed(scores, tied, { candidates, latenciesMs }),
      context,
    ),
    scores,
    places,
  )
}

/** The shortest response time, round trip included; 0 before the first answer. */
function quickestAnswerMs(candidates: readonly PeerView[]): number {
  let quickestMs = Infinity
  for (const peer of candidates) {
    const responseMs = responseMsOf(peer)
    if (responseMs >= 0 && responseMs < quickestMs) quickestMs = responseMs
  }
  return quickestMs === Infinity ? 0 : quickestMs
}

/**
 * Scores of the tied peers by response time instead of distance. A peer without an answer counts as
 * the mean of the others; if no peer has answered, the distance decides.
 */
function weighed(
  scores: Float64Array,
  tied: Pool,
  {
    candidates,
    latenciesMs,
  }: { readonly candidates: readonly PeerView[]; readonly latenciesMs: Float64Array },
): Float64Array {
  let sumMs = 0
  let known = 0
  for (const index of tied) {
    const responseMs = responseMsOf(candidates[index] as PeerView)
    if (responseMs < 0) continue
    sumMs += responseMs
    known++
  }
  if (known === 0) return scores
  // Only the entries of tied peers are read.
  const drawn = takeDrawn(scores.length)
  for (const index of tied) {
    const ownMs = responseMsOf(candidates[index] as PeerView)
    const responseMs = ownMs < 0 ? sumMs / known : ownMs
    drawn[index] =
      ((scores[index] as number) * responseMs) /
      Math.max(latencyMsMin, latenciesMs[index] as number)
  }
  return drawn
}
