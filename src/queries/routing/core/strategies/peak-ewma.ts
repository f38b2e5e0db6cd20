/**
 * Peak-EWMA (Finagle's `PeakEwma` with `P2C`): the better of two random candidates by response time
 * × (queries in flight + 1). The response time is this node's own experience with the peer. It
 * rises at once and falls slowly (feedback/response-time.ts), so a peer that becomes slow is left
 * within a few answers, long before gossip reports it.
 *
 * A peer that never answered counts as slow as the slowest one and would thus never be measured.
 * So, as in Finagle, a drawn peer without an answer and without a query from this node is tried.
 */
import type { RoutingOptions } from '../options.ts'
import type { PeerView } from '../types.ts'
import { rankByScore } from './choices.ts'
import { createFigureColumn } from './columns.ts'
import { inFlightFigures, responseMsOf } from './figures.ts'
import type { RankContext, Ranking, RoutingStrategy } from './strategy.ts'

export const peakEwma: RoutingStrategy = {
  name: 'peak-ewma',
  isStateless: true,
  rank,
  score: (candidates, { options }) =>
    figuresOf(candidates, responsesMs(candidates), options).slice(),
}

const takeResponses = createFigureColumn()
const takeDrawn = createFigureColumn()

function figuresOf(
  candidates: readonly PeerView[],
  responseMs: Float64Array,
  options: RoutingOptions,
): Float64Array {
  const figures = inFlightFigures(candidates, options)
  let worstMs = options.unmeasuredLatencyMs
  for (let i = 0; i < responseMs.length; i++)
    if ((responseMs[i] as number) > worstMs) worstMs = responseMs[i] as number
  for (let i = 0; i < figures.length; i++)
    figures[i] =
      ((responseMs[i] as number) < 0 ? worstMs : (responseMs[i] as number)) *
      ((figures[i] as number) + 1)
  return figures
}

function rank(candidates: readonly PeerView[], context: RankContext): Ranking {
  const responseMs = responsesMs(candidates)
  const scores = figuresOf(candidates, responseMs, context.options)
  const drawn = takeDrawn(scores.length)
  for (let i = 0; i < drawn.length; i++)
    drawn[i] =
      (responseMs[i] as number) < 0 && (candidates[i] as PeerView).inFlightFromHere === 0
        ? -1
        : (scores[i] as number)
  return rankByScore(candidates, scores, context, drawn)
}

/** A column of response times; −1 for a peer that never answered. */
function responsesMs(candidates: readonly PeerView[]): Float64Array {
  const responses = takeResponses(candidates.length)
  for (let i = 0; i < responses.length; i++) responses[i] = responseMsOf(candidates[i] as PeerView)
  return responses
}
