/**
 * Chooses by a weighted sum of four figures, each 0–1, the lower of two random candidates: load
 * 30 %, latency 30 %, resource use 20 %, data locality 20 %. The weights are options and are
 * normalised here.
 *
 * Load and latency are measured against the best candidate, 1 − best ÷ own: twice the best is 0.5
 * in a rack and across an ocean alike. Dividing by the worst would let one peer with an absurd
 * figure make all others look equal. `tieMs` is added to both latencies, or the jitter within a
 * rack would count like an ocean.
 *
 * Data locality is the mean of two figures: the distance, and the share of the query's tables that
 * the peer has not read recently. If that is unknown for all peers, only the distance counts.
 */
import type { RoutingOptions } from '../options.ts'
import type { PeerView, Site } from '../types.ts'
import {
  capacityOf,
  distanceTo,
  effectiveLatenciesMs,
  inFlightFigures,
  resourceUse,
} from './figures.ts'
import { createFigureStrategy } from './scoring.ts'

export const adaptive = createFigureStrategy('adaptive', (candidates, { options, site }) => {
  const { load, latency, resource, locality } = weightsOf(options)
  // A local, because reading it from the options would take 5 % of the whole choice.
  const { tieMs } = options
  const latenciesMs = effectiveLatenciesMs(candidates, options.unmeasuredLatencyMs)
  const scores = inFlightFigures(candidates, options)
  let leastLoad = Infinity
  let leastMs = Infinity
  for (let i = 0; i < scores.length; i++) {
    const loadHere = ((scores[i] as number) + 1) / capacityOf(candidates[i] as PeerView)
    const latencyMs = latenciesMs[i] as number
    scores[i] = loadHere
    // Faster than `Math.min`, where each step waits for the one before.
    if (loadHere < leastLoad) leastLoad = loadHere
    if (latencyMs < leastMs) leastMs = latencyMs
  }
  for (let i = 0; i < scores.length; i++) {
    const peer = candidates[i] as PeerView
    scores[i] =
      load * aboveBest(scores[i] as number, leastLoad) +
      latency * aboveBest((latenciesMs[i] as number) + tieMs, leastMs + tieMs) +
      resource * resourceUse(peer) +
      locality * remoteness(peer, site)
  }
  return scores
})

/** 0: same rack and all tables cached; 1: neither. */
function remoteness({ site, warmTables }: PeerView, here: Site): number {
  const far = distanceTo(site, here) / 2
  return warmTables === undefined ? far : (far + 1 - warmTables) / 2
}

function aboveBest(figure: number, best: number): number {
  return figure > best ? 1 - best / figure : 0
}

/** The weights add up to 1. */
function weightsOf({
  adaptiveLoadWeight: load,
  adaptiveLatencyWeight: latency,
  adaptiveResourceWeight: resource,
  adaptiveLocalityWeight: locality,
}: RoutingOptions): {
  readonly load: number
  readonly latency: number
  readonly resource: number
  readonly locality: number
} {
  const sum = load + latency + resource + locality
  return {
    load: load / sum,
    latency: latency / sum,
    resource: resource / sum,
    locality: locality / sum,
  }
}
