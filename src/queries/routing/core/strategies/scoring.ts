/** Builds strategies from a score alone. */
import type { PeerView } from '../types.ts'
import { rankByScore } from './choices.ts'
import { inFlightFigures } from './figures.ts'
import type { RankContext, RoutingStrategy } from './strategy.ts'

export interface ScoreContext extends Omit<RankContext, 'random' | 'places'> {
  /** Queries in flight: the peer's report, which counts less as it ages, plus this node's own. */
  readonly inFlight: number
}

/** Pure; returns a finite figure, at least 0, lower is better. */
export type PeerScore = (peer: PeerView, context: ScoreContext) => number

/**
 * Creates a strategy that chooses the lowest score: among few candidates the best of all, among
 * many the better of two random ones, so that nodes do not all choose the same peer. New peers
 * receive their share gradually, as with the built-in strategies.
 */
export function createScoringStrategy(name: string, scoreOf: PeerScore): RoutingStrategy {
  return createFigureStrategy(name, (candidates, context) => {
    // A copy, because `scoreOf` may call another strategy, which uses the same column.
    const scores = inFlightFigures(candidates, context.options).slice()
    for (let i = 0; i < scores.length; i++)
      scores[i] = scoreOf(candidates[i] as PeerView, { ...context, inFlight: scores[i] as number })
    return scores
  })
}

/** `figuresOf` may return a column (columns.ts). */
export function createFigureStrategy(
  name: string,
  figuresOf: (
    candidates: readonly PeerView[],
    context: Omit<RankContext, 'random' | 'places'>,
  ) => Float64Array,
): RoutingStrategy {
  return {
    name,
    isStateless: true,
    score: (candidates, context) => figuresOf(candidates, context).slice(),
    rank: (candidates, context) => rankByScore(candidates, figuresOf(candidates, context), context),
  }
}
