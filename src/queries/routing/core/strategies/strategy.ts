/**
 * A routing strategy ranks the peers that may run a query. decide.ts has already filtered them:
 * every candidate serves the database, is alive and has room.
 */
import type { Random } from '../../../../base/core/random.ts'
import type { RoutingOptions } from '../options.ts'
import type { PeerView, Site } from '../types.ts'

export interface RankContext {
  readonly options: RoutingOptions
  readonly random: Random
  readonly nowMs: number
  /** Location of this node. */
  readonly site: Site
  /** Number of candidates to rank, at least 1. */
  readonly places: number
}

export interface Ranking {
  /** Distinct indices of the candidates, best first: exactly min(places, candidates) of them. */
  readonly order: readonly number[]
}

export interface RoutingStrategy {
  readonly name: string
  /** True if `rank` moves no cursor. Otherwise `score` explains a decision, without calling it. */
  readonly isStateless?: boolean
  /** True if the strategy reads `feedback.probe`: each decision then probes a few candidates. */
  readonly usesProbes?: boolean
  /**
   * Returns a finite figure for each candidate, at least 0, lower is better. Pure and without
   * chance, so that a decision can be explained beforehand. `rank` may deviate from it where chance
   * settles ties.
   */
  score(
    candidates: readonly PeerView[],
    context: Omit<RankContext, 'random' | 'places'>,
  ): ArrayLike<number>
  /**
   * Draws only from `context.random` and changes only the strategy's own cursor. The list is never
   * empty; 1,000 candidates must take less than 100 µs.
   */
  rank(candidates: readonly PeerView[], context: RankContext): Ranking
}
