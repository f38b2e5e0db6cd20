/** The interface of a running node for programs. */
import type { MeshError } from '../base/errors.ts'
import type { QueryOptions, QueryResult, Transaction, TransactionOptions } from '../client/types.ts'
import { INVITATION_MS } from '../mesh/membership/joining/core/invitations.ts'
import type { NodeStatusView } from './status-view.ts'
import type { ReloadReport } from './control/views.ts'
import type { ForceLeaveView, MemberView } from '../mesh/membership/views.ts'
import type { EventView } from '../monitoring/events/views.ts'
import type { ExplainView } from '../queries/routing/views.ts'
import type { InvitationView, JoinView } from '../mesh/membership/joining/views.ts'
import type { NodeMessages } from '../mesh/messages/types.ts'
import { toRequest } from '../client/request.ts'
import type { LeaseService } from '../coordination/leases/leases.ts'
import type { FollowedDatabaseSettings } from './config/node-settings.ts'
import { untilDone } from './databases/following.ts'
import { type Inspection, inspectNode, type NodePlanes } from './inspection-of-node.ts'
import { operationsOf, type RollingRestarts } from './operations.ts'

export interface FollowOptions extends Omit<FollowedDatabaseSettings, 'follow'> {
  /** Discards this copy's data for whatever the source has now. */
  readonly reset?: boolean
  readonly signal?: AbortSignal
}

export interface MeshNode {
  readonly peerId: string
  readonly name: string
  readonly tcpMultiaddrs: readonly string[]
  readonly members: {
    /** Lists the members, the local node first. */
    list(): MemberView[]
    /**
     * Yields new events until the loop is left, the signal aborts or the node stops. The iteration
     * throws MeshError ERR_EVENTS_LOST after 4,096 unread events.
     */
    events(signal?: AbortSignal): AsyncIterableIterator<EventView>
    /**
     * Removes a member that is down for good, by its name or PeerId, from the whole mesh. It loses
     * its vote and no longer counts for the quorum, as after `rdb members:force-leave`.
     * @throws MeshError ERR_MEMBER_UNKNOWN, ERR_MEMBER_ALIVE, ERR_DRAINING, ERR_NO_COORDINATION
     */
    remove(member: string): Promise<ForceLeaveView>
  }
  readonly restarts: RollingRestarts
  /** Locks that only one node holds at a time. They need a coordination group. */
  readonly leases: LeaseService
  /** Exchanges messages with the programs of other nodes. */
  readonly messages: NodeMessages
  status(): NodeStatusView
  /**
   * Treats the query like one from a local client: routed, limited and counted.
   * @throws MeshError, ERR_NODE_STOPPED once the node stops
   */
  query(sql: string, options?: QueryOptions): Promise<QueryResult>
  /**
   * Commits when `work` resolves, rolls back when it throws.
   * @throws MeshError with the codes of `Client.transaction`, or the error of `work`
   */
  transaction<T>(
    database: string | readonly string[],
    work: (transaction: Transaction) => Promise<T>,
    options?: TransactionOptions,
  ): Promise<T>
  /**
   * Explains where the query would run now, with every candidate and its score. Runs nothing.
   * @throws MeshError ERR_SQL, ERR_READ_ONLY, ERR_OPTION_INVALID
   */
  explain(
    sql: string,
    options: Pick<
      QueryOptions,
      'database' | 'parameters' | 'priority' | 'route' | 'session' | 'signal'
    >,
  ): Promise<ExplainView>
  /**
   * Changes how this node chooses a peer for a database that it serves, until it stops. Null
   * returns to the node's strategy.
   * @throws MeshError ERR_DATABASE_UNKNOWN, ERR_NOT_SERVING, ERR_OPTION_INVALID
   */
  setStrategy(database: string, strategy: string | null): Promise<void>
  /**
   * Joins the mesh of another node: its address, such as `10.0.0.1:7400`, an invitation that `rdb
   * invite` printed, or `local` for another node of this user on this host. An invitation also
   * brings the cluster key.
   * @throws MeshError ERR_PEER_UNREACHABLE, ERR_CLUSTER_KEY, ERR_INVITATION, ERR_OPTION_INVALID
   */
  join(to: string): Promise<JoinView>
  /**
   * Issues an invitation, with which one other node can join within `forMs`, by default ten
   * minutes. Pass its `invitation` to the `join` of that node.
   * @throws MeshError ERR_OVERLOADED when too many are open, ERR_OPTION_INVALID
   */
  invite(options?: { readonly forMs?: number }): InvitationView
  /**
   * Follows a database of another node until this node stops, and resolves once the copy is served.
   * The node goes on following if the signal aborts, or the copy is stuck.
   * @throws MeshError ERR_DATABASE_UNKNOWN, ERR_DATABASE_IN_USE, ERR_FOLLOW, ERR_FORBIDDEN
   */
  follow(database: string, options?: FollowOptions): Promise<void>
  /**
   * Stops serving a followed database, and deletes its fetched files. Without `force`, it refuses
   * while they may be the only copy.
   * @throws MeshError ERR_DATABASE_UNKNOWN, ERR_DATABASE_IN_USE
   */
  unfollow(database: string, options?: { readonly force?: boolean }): Promise<void>
  /**
   * Reads the files of tokens and certificates again, and with `rdb start` the configuration file.
   * Changes nothing if anything is wrong with them.
   * @throws MeshError
   */
  reload(): Promise<ReloadReport>
  /** Leaves the mesh, waits up to `drain` for running queries, then closes. Idempotent. */
  stop(reason: string): Promise<void>
  /** Resolves when the node has stopped. */
  readonly done: Promise<void>
  /** Returns the error for which the node has stopped itself, such as ERR_IDENTITY_IN_USE. */
  failure(): MeshError | null
}

/** A node with the interface for operations. */
export interface InspectedNode extends MeshNode {
  readonly inspection: Inspection
}

export function createMeshNode(planes: NodePlanes): InspectedNode {
  const { membership, messages, coordination, observation, memberViews, queries, control } = planes
  const { ownQueries, service } = queries
  const { following, meshSettings } = control
  const checkOwn = (name: string): void => meshSettings.databases.checkOwn(name)
  const { restarts, removeMember, setStrategy } = operationsOf(control.answer, () =>
    membership.members
      .members()
      .filter(({ state }) => state !== 'left')
      .map(({ signed }) => signed.record.peerId),
  )
  return {
    restarts,
    setStrategy,
    inspection: inspectNode(planes),
    ...membership.self,
    tcpMultiaddrs: membership.mesh.multiaddrs(),
    leases: coordination.leases,
    status: control.status,
    members: {
      list: () => memberViews.list(),
      events: (signal) => observation.events.subscribe([], signal),
      remove: removeMember,
    },
    messages: messages.programs,
    query: (sql, options) => ownQueries.query(sql, options),
    transaction: (database, work, options) => ownQueries.transaction(database, work, options),
    // This function is async so that invalid options reject instead of throwing.
    explain: async (sql, options) =>
      await service.explain(
        toRequest(sql, options),
        options.signal ?? new AbortController().signal,
      ),
    join: (to) => membership.joiner.join(to),
    invite: ({ forMs = INVITATION_MS } = {}) => membership.invitations.invite(forMs),
    follow: async (name, { reset = false, signal, ...settings } = {}) => {
      signal?.throwIfAborted()
      await following.follow({ name, settings, reset, save: false }, checkOwn)
      const steps = following.untilServed(name, signal)
      while ((await steps.next()).done !== true);
    },
    unfollow: async (name, { force = false } = {}) => {
      checkOwn(name)
      await untilDone(following.unfollow({ name, force, save: false }, { deletes: true }))
    },
    reload: () => control.reloading.run(),
    stop: (reason) => control.shutdown.start(reason),
    done: control.shutdown.done,
    failure: () => control.shutdown.failure,
  }
}
