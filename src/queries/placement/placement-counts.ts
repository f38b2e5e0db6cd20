/** Counts the routing decisions for single queries. Transactions are counted elsewhere. */
import type { RouteReport } from '../../query-protocol/wire/types.ts'
import { isStatement, type Routable } from './routable.ts'

export interface PlacementCounters {
  /** Number of routing decisions for queries from this node's own clients, as opposed to peers. */
  ofClients: number
  local: number
  forwarded: number
  localOverloaded: number
  refused: number
  /**
   * Number of queries for which only ejected peers were left. `allOverloaded` is the same for
   * overloaded peers.
   */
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

  /**
   * Counts a query that ran locally. Queries on the node's own monitoring tables cannot run
   * anywhere else, so they are counted only if the node is overloaded.
   */
  countLocal(request: Routable, decision: 'local' | 'local-overloaded', isPrivate: boolean): void {
    if (decision === 'local-overloaded') this.countDecision(request, 'localOverloaded')
    else if (!isPrivate) this.countDecision(request, 'local')
  }
}
