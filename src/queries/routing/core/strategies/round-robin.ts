/**
 * Takes the peers in turn, whatever their load: the plain yardstick. The cursor is an index into
 * the list, not a peer, so it costs no memory; a changed list may cost one turn. The turn of a peer
 * that is still warming up is skipped with the probability that its warmth leaves.
 */
import { randomInteger, type Random } from '../../../../base/core/random.ts'
import type { PeerView } from '../types.ts'
import { warmthOf } from './figures.ts'
import type { RankContext, Ranking, RoutingStrategy } from './strategy.ts'

const cursorMax = 2 ** 31

/** `random` sets the start of the cursor, so that nodes started together do not move in step. */
export function createRoundRobin(random: Random = () => 0): RoutingStrategy {
  let cursor = randomInteger(random, cursorMax)

  /** Number of turns before each candidate's own. */
  function score(candidates: readonly PeerView[]): Float64Array {
    const turn = cursor % candidates.length
    const turns = new Float64Array(candidates.length)
    for (let i = 0; i < turns.length; i++) turns[i] = i < turn ? i - turn + turns.length : i - turn
    return turns
  }

  function rank(candidates: readonly PeerView[], context: RankContext): Ranking {
    const turn = cursor % candidates.length
    let first = turn
    for (let skipped = 0; skipped < candidates.length; skipped++) {
      const index = (turn + skipped) % candidates.length
      const warmth = warmthOf(candidates[index] as PeerView)
      if (warmth >= 1 || context.random() < warmth) {
        first = index
        break
      }
    }
    // Continue behind the chosen peer, or the successor of a skipped one would have its turns too.
    cursor = (first + 1) % candidates.length
    const order = [first]
    for (let turns = 0; order.length < Math.min(context.places, candidates.length); turns++) {
      const index = (turn + turns) % candidates.length
      if (index !== first) order.push(index)
    }
    return { order }
  }

  return { name: 'round-robin', score, rank }
}
