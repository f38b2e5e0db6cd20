/**
 * Chooses the fewest queries in flight per unit of capacity, of two random candidates (Envoy's
 * least request, weighted by capacity).
 */
import type { PeerView } from '../types.ts'
import { capacityOf, inFlightFigures } from './figures.ts'
import { createFigureStrategy } from './scoring.ts'

export const leastConnections = createFigureStrategy(
  'least-connections',
  (candidates, { options }) => {
    const figures = inFlightFigures(candidates, options)
    for (let i = 0; i < figures.length; i++)
      figures[i] = ((figures[i] as number) + 1) / capacityOf(candidates[i] as PeerView)
    return figures
  },
)
