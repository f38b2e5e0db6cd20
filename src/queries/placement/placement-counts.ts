/** Counts where queries were placed. Transactions have counters of their own. */
import type { RouteReport } from '../../query-protocol/wire/types.ts'
import { isStatement, type Routable } from './routable.ts'

export interface PlacementCounters {
  /** Decisions about queries that entered the mesh at this node. */
  ofClients: number
  local: number
  forwarded: number
  localOverloaded: number
  refused: number
  /** Queries that found only peers ejected for their errors, or only overloaded peers. */
  allEjected: number
  allOverloaded: number
}

export class PlacementCounts {
  readonly counters: PlacementCounters = {
    ofClients: 0,
    local: 0,
    forwarded: 0,
    localOverloaded: 0,
    refused: 0,
    allEjected: 0,
    allOverloaded: 0,
  }

  count(request: Routable, counter: keyof PlacementCounters): void {
    if (isStatement(request)) this.counters[counter]++
  }

  countDecision(
    request: Routable,
    decision: 'local' | 'forwarded' | 'localOverloaded' | 'refused',
  ): void {
    this.count(request, decision)
    if (request.visited.length === 0) this.count(request, 'ofClients')
  }

  countRelayed(decision: RouteReport['decision']): void {
    this.counters.ofClients++
    if (decision === 'forward') this.counters.forwarded++
    else if (decision === 'local') this.counters.local++
    else this.counters.localOverloaded++
  }

  /** A query on a private engine had no choice, and counts only if the node is overloaded. */
  countLocal(request: Routable, decision: 'local' | 'local-overloaded', isPrivate: boolean): void {
    if (decision === 'local-overloaded') this.countDecision(request, 'localOverloaded')
    else if (!isPrivate) this.countDecision(request, 'local')
  }
}
