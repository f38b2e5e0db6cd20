/** The planes on which transactions across databases build. */
import type { PlaneDeps } from '../../base/plane.ts'
import type { CoordinationPlane } from '../../coordination/open-coordination.ts'
import type { Databases } from '../../databases/databases.ts'
import type { MembershipPlane } from '../../mesh/membership/open-membership.ts'
import type { MessagesPlane } from '../../mesh/messages/open-messages.ts'
import type { Queries } from '../open-queries.ts'
import type { QueriesOptions } from '../options.ts'

export interface TwoPhaseDeps extends PlaneDeps {
  readonly options: QueriesOptions & { readonly cluster: string }
  readonly membership: MembershipPlane
  readonly messages: Pick<MessagesPlane, 'product'>
  readonly coordination: Pick<CoordinationPlane, 'agreement' | 'group'>
  readonly databases: Databases
  readonly queries: Pick<Queries, 'service'>
}

/** Type of the requests between nodes: see calls.ts. */
export const CALL_TYPE = 'reedbase.transactions'

export const newCounters = () => ({
  across: { committed: 0, rolledBack: 0, unknown: 0 },
  recovered: { committed: 0, rolledBack: 0 },
})

export interface Shared extends TwoPhaseDeps {
  readonly counters: ReturnType<typeof newCounters>
  /** Aborts when the node stops. */
  readonly signal: AbortSignal
}
