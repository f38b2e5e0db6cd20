/**
 * Knows which copy of one database takes its writes. Where the copies are servers that fail over by
 * themselves, it feeds the choice (core/primary-choice.ts) with their reports and passes the result
 * to the local engine. Other copies have the role that the user gave them. Where several servers
 * take writes (core/equal-writers.ts), the choice covers only the local server and its standbys.
 */
import type { NamedNode } from '../replication/takeover/core/record.ts'
import type { Log } from '../../base/log.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import type { FailoverServer, PrimaryState } from '../../engines/engine.ts'
import type {
  DatabaseOffer,
  PrimaryInUse,
  SeenPromotion,
} from '../../mesh/membership/core/types.ts'
import type { ListedServer } from '../listed/listed-server.ts'
import {
  bearsOn,
  clusterInUse,
  isClaimOf,
  isMember,
  isReplaced,
  type AnnouncedServer,
} from './core/equal-writers.ts'
import {
  isListed,
  PrimaryChoice,
  type PrimaryMemory,
  type Refusal,
  type RoleReport,
} from './core/primary-choice.ts'
import { describeRefusal, describeUnusedSource, type RefusedPrimary } from './refused-primary.ts'

export interface WriterDeps {
  readonly database: string
  readonly self: NamedNode
  /** The choice that the last run of this node saved. */
  readonly memory: PrimaryMemory | null
  readonly isReady: (peerId: string) => boolean
  /** Called when a timeout has changed the choice. */
  readonly onChange: () => void
  /** Called when the writes of a DuckDB database have moved, with the former primary. */
  readonly onReplaced?: ((database: string, peerId: string) => void) | undefined
  readonly clock: Clock
  readonly log: Log
}

export class Writer {
  readonly #deps: WriterDeps
  #choice: PrimaryChoice
  /** The last announcement of each server, also of those that are gone. */
  readonly #announced = new Map<string, AnnouncedServer & { readonly copy: RoleReport }>()
  /** The cluster whose servers all take writes; null if the database has a single primary. */
  cluster: string | null = null
  /** The nodes whose server belongs to the cluster, and those among them that were replaced. */
  #members = new Map<string, { readonly isReplaced: boolean }>()
  /** Names the servers that `#choice` covers; empty if it covers all. */
  #scope = ''
  #hasJoined = false
  #listed: readonly ListedServer[] = []
  /** The nodes whose copy is a server, each with the refusal that was last logged for it. */
  readonly #servers = new Map<string, { loggedReason: string | null; engine: string }>()
  /** The nodes whose copy was a ready primary at their last announcement. */
  readonly #claimants = new Set<string>()
  #timer: Timer | null = null
  /** The PeerId of the primary in use at the last `settle`. */
  #settledOn: string | undefined

  constructor(deps: WriterDeps) {
    this.#deps = deps
    this.#choice = new PrimaryChoice(deps.self.peerId, deps.memory)
  }

  get inUse(): PrimaryInUse | null {
    return this.#choice.inUse
  }

  /** The Citus group of a member's server; null for any other. */
  groupOf(peerId: string): number | null {
    return this.isMember(peerId) ? (this.#announced.get(peerId)?.cluster?.group ?? null) : null
  }

  isMember(peerId: string): boolean {
    return this.#members.has(peerId)
  }

  /** Whether any copy is a server that fails over by itself. */
  get hasServers(): boolean {
    return this.#servers.size > 0
  }

  /** Whether a primary was in use, and none that may take writes answers now. */
  get isVacant(): boolean {
    return this.inUse !== null && !this.#choice.isPrimaryUp
  }

  get memory(): PrimaryMemory | null {
    return this.#choice.memory
  }

  /** Whether the node's server calls itself a primary and must get no writes. */
  isRefused(peerId: string): boolean {
    return this.#refusalOf(peerId) !== null
  }

  /** Why the node's server gets no writes. Null if it may get some, is no primary, or is down. */
  refused(peerId: string): RefusedPrimary | null {
    const server = this.#announced.get(peerId)
    return server?.isPresent === true && server.copy.server !== null ? this.#describe(peerId) : null
  }

  /** The servers that answer and call themselves primary, but get no writes for good. */
  refusedPrimaries(): Array<RefusedPrimary & { readonly peerId: string }> {
    return [...this.#servers.keys()].flatMap((peerId) => {
      const refused = this.refused(peerId)
      return refused === null || refused.refusal === 'starting' ? [] : [{ peerId, ...refused }]
    })
  }

  /**
   * `offer` is null when the node has no copy any more, or is gone. Returns whether the copy is or
   * was a server, so that `settle` must follow.
   */
  handleOffer({ peerId, name }: NamedNode, offer: DatabaseOffer | null): boolean {
    const last = this.#announced.get(peerId)
    if (offer?.server === undefined) {
      if (!this.#servers.delete(peerId)) return false
      if (last !== undefined) this.#announced.set(peerId, { ...last, isPresent: false })
      this.#choice.handleGone(this.#wallMs, peerId)
      this.#regroup()
      return true
    }
    const loggedReason = this.#servers.get(peerId)?.loggedReason ?? null
    this.#servers.set(peerId, { loggedReason, engine: offer.engine })
    const inUse = peerId === this.#deps.self.peerId ? null : offer.server.inUse
    const server = offer.server.report
    const copy = {
      peerId,
      name,
      server,
      inUse,
      isTimelineGranted: offer.engine === 'duckdb',
      takesWrites: offer.engine === 'postgres' && offer.role === 'primary',
    }
    // A server that does not answer keeps its last report and its cluster.
    const known =
      server === null ? { ...last, ...offer.server, report: last?.report ?? null } : offer.server
    this.#announced.set(peerId, { ...known, peerId, name, isPresent: true, copy })
    this.#regroup()
    this.#hear(peerId)
    return true
  }

  /** Returns whether the promotion is news, so that `settle` must follow. */
  handlePromotion(promotion: SeenPromotion): boolean {
    return this.#choice.handlePromotion(promotion)
  }

  /** Takes the present state of the listed servers. Call `settle` afterwards. */
  handleListed(listed: readonly ListedServer[]): void {
    const { memory } = this.#choice
    const known =
      memory === null ? [] : [memory.inUse, ...memory.replicas].map(({ peerId }) => peerId)
    const isContinued =
      (this.#listed.length > 0 && listed.length > 0) ||
      listed.some(({ address }) => known.includes(address))
    for (const { address } of this.#listed)
      if (!this.#servers.has(address)) this.#announced.delete(address)
    this.#listed = listed
    // The operator has given the name to other servers.
    if (isListed(this.inUse?.peerId ?? '') && !isContinued) {
      const { promotion } = this.#choice
      this.#choice = new PrimaryChoice(this.#deps.self.peerId)
      if (promotion !== null) this.handlePromotion(promotion)
      for (const peerId of this.#announced.keys()) this.#hear(peerId)
      if (this.#hasJoined) this.handleJoined()
    }
    if (listed.length > 0) this.#choice.handleListed(listed.map(({ state }) => state))
    for (const server of listed)
      this.handleOffer({ peerId: server.address, name: server.address }, server.offer(null))
    const before = this.inUse
    if (listed.length > 0) this.#choice.chooseAmongListed(this.#wallMs)
    const { database, log } = this.#deps
    if (before !== null && this.inUse !== null && this.inUse.system !== before.system)
      log.warn(
        { database },
        `${this.inUse.name} was upgraded or rebuilt, and takes the writes of ${database}. Stop it if you did not expect that.`,
      )
  }

  /** The local server, if it belongs to the cluster. */
  get #ownMember(): AnnouncedServer | undefined {
    const { peerId } = this.#deps.self
    return this.#members.has(peerId) ? this.#announced.get(peerId) : undefined
  }

  /** Passes an announcement to the choice, unless it is about another group of the cluster. */
  #hear(peerId: string): void {
    const own = this.#ownMember
    const server = this.#announced.get(peerId)
    if (server?.isPresent !== true) return
    if (own === undefined || own === server || (this.isMember(peerId) && bearsOn(own, server)))
      this.#choice.handleCopy(this.#wallMs, server.copy)
    else this.#choice.handleGone(this.#wallMs, peerId)
  }

  /** Finds the cluster and its members. Starts the choice anew if it must cover other servers. */
  #regroup(): void {
    const { peerId: self } = this.#deps.self
    const servers = [...this.#announced.values()]
    const cluster = (this.cluster = clusterInUse(servers, this.#announced.get(self)))
    this.#members = new Map(
      servers
        .filter((server) => cluster !== null && isMember(server, cluster, servers))
        .map((server) => [server.peerId, { isReplaced: isReplaced(server, servers) }]),
    )
    const own = this.#ownMember
    const scope = own ? `${own.report?.system} ${own.report?.state} ${own.cluster?.group}` : ''
    if (scope === this.#scope) return
    this.#scope = scope
    const { memory } = this.#choice
    if (own && memory !== null && !isClaimOf(own, memory.inUse, servers)) {
      this.#choice = new PrimaryChoice(self)
      if (this.#hasJoined) this.handleJoined()
    }
    for (const { peerId } of servers) this.#hear(peerId)
  }

  #refusalOf(peerId: string): Refusal | null {
    const refusal = this.#choice.refusalOf(peerId)
    if (this.cluster === null) return refusal
    if (this.#announced.get(peerId)?.report?.state !== 'primary') return null
    const member = this.#members.get(peerId)
    if (member === undefined) return 'other-cluster'
    if (member.isReplaced) return 'replaced'
    const isOwn = peerId === this.#deps.self.peerId
    return isOwn && (refusal === 'starting' || refusal === 'replaced') ? refusal : null
  }

  /**
   * Warns when a node becomes a further ready primary. A server that is down keeps its role but
   * takes no writes, so it does not count.
   */
  checkRivals({ peerId, name }: NamedNode, offer: DatabaseOffer | null): void {
    const { database, isReady, log } = this.#deps
    const wasClaimant = this.#claimants.delete(peerId)
    if (offer?.role !== 'primary' || !isReady(peerId)) return
    if (this.cluster !== null || offer.server?.cluster !== undefined) return
    // A DuckDB primary that was taken over acknowledges nothing, so it is no rival.
    const isRival = (other: string): boolean =>
      isReady(other) && (offer.engine !== 'duckdb' || this.#choice.refusalOf(other) !== 'replaced')
    if (!wasClaimant && isRival(peerId) && [...this.#claimants].some(isRival)) {
      const outcome =
        offer.engine === 'postgres'
          ? 'writes go to either, and the copies differ; stop one of the two servers, or make it a replica of the other'
          : offer.engine === 'duckdb'
            ? 'the later primary now stops serving its file; start all but one with role=replica'
            : 'writes go to either, and the copies differ; start all but one with role=replica'
      log.warn(
        { peerId, name },
        `${name} is a second primary of the database ${database}: ${outcome}`,
      )
    }
    this.#claimants.add(peerId)
  }

  /** This node has joined the mesh, or runs alone. */
  handleJoined(): void {
    const { clock, onChange } = this.#deps
    this.#hasJoined = true
    this.#choice.handleJoined(this.#wallMs)
    const atMs = this.#choice.nextDeadlineMs()
    if (atMs === null) return
    this.#timer = clock.setTimer(Math.max(0, atMs - this.#wallMs), () => {
      this.#choice.handleTimeout(Math.max(atMs, this.#wallMs))
      onChange()
    })
  }

  /**
   * Makes the local or a listed server the primary in use. False unless it answers as a primary.
   */
  chooseLocal(peerId = this.#deps.self.peerId): boolean {
    return this.#choice.choose(this.#wallMs, peerId)
  }

  /** Passes the choice to the local server, and logs each refused primary once. */
  settle(local: FailoverServer | undefined): void {
    const { database, self, log } = this.#deps
    const { inUse } = this.#choice
    const before = this.#settledOn
    this.#settledOn = inUse?.peerId
    const isFiles = this.#servers.get(inUse?.peerId ?? '')?.engine === 'duckdb'
    if (isFiles && before !== undefined && before !== inUse?.peerId)
      this.#deps.onReplaced?.(database, before)
    const twins = [...this.#servers.keys()].filter((peerId) => this.#refusalOf(peerId) === 'twin')
    const stateOf = (peerId: string): PrimaryState => ({
      refusal: this.#describe(peerId)?.reason ?? null,
      inUse,
      ...(inUse !== null && { writers: [inUse.peerId, ...twins] }),
      isUp: inUse === null || this.#choice.isPrimaryUp,
      ...(this.cluster !== null && { hasEquals: true }),
      ...(this.#choice.isClone(peerId) && { isClone: true }),
    })
    local?.handlePrimary(stateOf(self.peerId))
    for (const { address, engine } of this.#listed) engine.failover.handlePrimary(stateOf(address))
    for (const [peerId, server] of this.#servers) {
      const refused = this.refused(peerId)
      if (refused === null || refused.refusal === 'starting') server.loggedReason = null
      else if (server.loggedReason !== refused.reason) {
        server.loggedReason = refused.reason
        const name = this.#announced.get(peerId)?.name ?? peerId
        const what =
          refused.isSource === true
            ? `source of the database ${database}, which the mesh does not use`
            : `primary of the database ${database} and gets no writes`
        log.warn(
          { database, peerId, name, refusal: refused.refusal },
          `${name} is a second ${what}: ${refused.reason}. ${refused.nextStep}`,
        )
      }
    }
  }

  stop(): void {
    this.#timer?.cancel()
  }

  get #wallMs(): number {
    return Math.round(this.#deps.clock.wallMs())
  }

  #describe(peerId: string): RefusedPrimary | null {
    const refusal = this.#refusalOf(peerId)
    const isFiles = this.#servers.get(peerId)?.engine === 'duckdb'
    const describe = isFiles ? describeUnusedSource : describeRefusal
    // The choice of a member covers only its own group.
    const isCovered = this.cluster === null || peerId === this.#deps.self.peerId
    return refusal === null
      ? null
      : describe(refusal, {
          database: this.#deps.database,
          inUse: isCovered ? this.inUse : null,
          ...(isListed(peerId) && { address: peerId }),
        })
  }
}
