/**
 * How strategies choose: the best of few candidates, or the better of two random ones among many
 * (Mitzenmacher, "The Power of Two Choices in Randomized Load Balancing", 2001). Choosing the best
 * of many would send every node to the same peer until the next load report.
 */
import { randomInteger, type Random } from '../../../../base/core/random.ts'
import type { PeerView } from '../types.ts'
import { createIndexColumn } from './columns.ts'
import { warmthOf } from './figures.ts'
import type { RankContext, Ranking } from './strategy.ts'

const takeWarm = createIndexColumn()

/** Indices of the candidates among which to choose. */
export type Pool = Uint32Array

/**
 * Chooses the first candidate by `drawn`, default `scores`; the others follow by `scores`. A peer
 * that is still warming up takes part with the probability of its warmth.
 */
export function rankByScore(
  candidates: readonly PeerView[],
  scores: Float64Array,
  context: RankContext,
  drawn = scores,
): Ranking {
  const { random, places } = context
  const pool = takeWarm(candidates.length)
  let count = 0
  for (let i = 0; i < pool.length; i++)
    if (takesPart(candidates[i] as PeerView, random)) pool[count++] = i
  // If chance leaves no peer, all take part.
  if (count === 0) for (; count < pool.length; count++) pool[count] = count
  return ranking(pick(pool.subarray(0, count), drawn, context), scores, places)
}

/** The part of `pool` that chance and warmth admit; all of it if that is none. */
export function admittedOf(pool: Pool, candidates: readonly PeerView[], random: Random): Pool {
  const warm = drawnByWarmth(pool, candidates, random)
  return warm.length === 0 ? pool : warm
}

/** A column with the part of `pool` that chance and warmth admit; may be empty. */
export function drawnByWarmth(pool: Pool, candidates: readonly PeerView[], random: Random): Pool {
  const warm = takeWarm(pool.length)
  let count = 0
  for (let i = 0; i < pool.length; i++) {
    const index = pool[i] as number
    if (takesPart(candidates[index] as PeerView, random)) warm[count++] = index
  }
  return warm.subarray(0, count)
}

function takesPart(peer: PeerView, random: Random): boolean {
  const warmth = warmthOf(peer)
  return warmth >= 1 || random() < warmth
}

/** Returns the index of the chosen candidate; `pool` must not be empty. */
export function pick(
  pool: Pool,
  scores: ArrayLike<number>,
  { random, options: { scanMax } }: Pick<RankContext, 'random' | 'options'>,
): number {
  return pool.length <= Math.max(2, scanMax)
    ? best(pool, scores, random)
    : betterOfTwo(pool, scores, random)
}

/** The lowest score; among equals the first one after a random start. */
export function best(pool: Pool, scores: ArrayLike<number>, random: Random): number {
  const start = pool.length === 1 ? 0 : randomInteger(random, pool.length)
  let chosen = pool[start] as number
  for (let step = 1; step < pool.length; step++) {
    const index = pool[(start + step) % pool.length] as number
    if ((scores[index] as number) < (scores[chosen] as number)) chosen = index
  }
  return chosen
}

function betterOfTwo(pool: Pool, scores: ArrayLike<number>, random: Random): number {
  const a = randomInteger(random, pool.length)
  const b = randomInteger(random, pool.length - 1)
  const first = pool[a] as number
  const second = pool[b < a ? b : b + 1] as number
  return (scores[second] as number) < (scores[first] as number) ? second : first
}

/** `first`, then the others by score. */
export function ranking(first: number, scores: ArrayLike<number>, places: number): Ranking {
  return { order: [first, ...lowest(scores, places - 1, first)] }
}

/** Indices of the `count` lowest scores, ascending, without `except`. */
export function lowest(scores: ArrayLike<number>, count: number, except: number | null): number[] {
  // Insertion into a short list is faster than sorting all scores.
  const chosen: number[] = []
  if (count <= 0) return chosen
  let limit = Infinity
  for (let i = 0; i < scores.length; i++) {
    const score = scores[i] as number
    if ((score >= limit && chosen.length === count) || i === except) continue
    let position = Math.min(chosen.length, count - 1)
    while (position > 0 && (scores[chosen[position - 1] as number] as number) > score) {
      chosen[position] = chosen[position - 1] as number
      position--
    }
    chosen[position] = i
    if (chosen.length === count) limit = scores[chosen[count - 1] as number] as number
  }
  return chosen
}
