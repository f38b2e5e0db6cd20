/** Counts the routing decisions for single queries. Transactions are counted elsewhere. */
import type { RouteReport } from '../../query-protocol/wire/types.ts'
import { isStatement, type Routable } from './routable.ts'

export class PlacementCounts {
  readonly counters = {
    /** Routing decisions for queries from this node's own clients, as opposed to peers. */
    ofClients: 0,
    local: 0,
    forwarded: 0,
    localOverloaded: 0,
    refused: 0,
    /** Queries for which only ejected peers were left. */
    allEjected: 0,
    allOverloaded: 0,
    failovers: 0,
    /** Reads that failed over because their peer hung. */
    silences: 0,
    retryBudgetExhausted: 0,
    hedges: 0,
    /** Hedged reads for which the second peer answered first. */
    hedgesWon: 0,
    hedgesThrottled: 0,
    /** Attempts that were sent through a relay node. */
    twoHop: 0,
    /** Attempts at a copy that lacked commits which the query had to see. */
    copiesBehind: 0,
  }

  count(request: Routable, counter: keyof PlacementCounts['counters']): void {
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
