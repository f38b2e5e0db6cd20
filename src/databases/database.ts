/**
 * The owner of one database of the mesh, with or without a local copy. It knows which copies exist,
 * which of them takes the writes, how far each has got, and which of their tables differ. Routing,
 * placement and the views for operators all ask it.
 */
import { COORDINATOR_GROUP, isCitus } from '../base/core/clusters.ts'
import type { ReadLevel } from '../base/core/consistency.ts'
import { MeshError } from '../base/errors.ts'
import type { WaitingRead, QueryEngine } from '../engines/engine.ts'
import { ServerList } from '../engines/postgres/server-list.ts'
import type { CopyReport } from '../mesh/load/core/types.ts'
import { isActive } from '../mesh/membership/core/members/member-table.ts'
import type {
  DatabaseOffer,
  MemberRecord,
  PrimaryInUse,
  SeenPromotion,
} from '../mesh/membership/core/types.ts'
import type { RouteHints } from '../sql/hints.ts'
import type { TableDifference } from './copies/core/copy-comparison.ts'
import { CarriedSettings } from './copies/carried-settings.ts'
import type { Copy } from './copies/copy.ts'
import { Holders } from './copies/holders.ts'
import { PeerCopy } from './copies/peer-copy.ts'
import { PrimaryQuestions } from './copies/primary-questions.ts'
import { FreshReads } from './copies/fresh-reads.ts'
import { findRemoteCopies, type RemoteCopy } from './copies/remote-copies.ts'
import { TableComparison } from './copies/table-comparison.ts'
import type { DatabaseDeps, ReadSettings } from './database-deps.ts'
import type { ListedServer } from './listed/listed-server.ts'
import { ListedServers } from './listed/listed-servers.ts'
import { awaitWrite } from './local/await-write.ts'
import { LocalCopy } from './local/local-copy.ts'
import { copyRoleOf } from './replication/core/offered-role.ts'
import type { PrimaryMemory } from './writer/core/primary-choice.ts'
import type { RefusedPrimary } from './writer/refused-primary.ts'
import { WaitingWrites } from './writer/waiting-writes.ts'
import { Writer } from './writer/writer.ts'
import type { PostgresEngine } from '../engines/postgres/engine-options.ts'

/** A database that is down may be asked for by thousands of queries a second. */
const UNREADY_REASONS_CACHED_MS = 1_000
const UNREADY_COPIES_ASKED_MAX = 3
/** Writes wait this long for a new primary that asks coordination whether its name is free. */
const NAME_CHECK_MS = 10_000

export class Database {
  readonly name: string
  readonly #deps: DatabaseDeps
  readonly #writer: Writer
  readonly #waitingWrites: WaitingWrites
  readonly #tables: TableComparison
  readonly #holders: Holders
  readonly questions: PrimaryQuestions
  readonly reads: FreshReads
  readonly carriedSettings: CarriedSettings
  #local: LocalCopy | null = null
  #list: ServerList | null = null
  readonly #servers: ListedServers
  #localSinceMs = -Infinity
  settings: ReadSettings = {}
  /** Rises with each change of a copy's role or health, of the settings, and with each pause. */
  epoch = 0
  /** Undefined until somebody asks in this epoch. */
  #listedPrimary: ListedServer | null | undefined
  readonly #kinds = new Map<string, Pick<Copy, 'engineKind' | 'isPrimary' | 'otherSettings'>>()
  #unsubscribe: (() => void) | undefined
  #unready: { readonly atMs: number; readonly reasons: Promise<readonly string[]> } | null = null

  constructor(name: string, deps: DatabaseDeps, memory: PrimaryMemory | null = null) {
    this.name = name
    this.#deps = deps
    const shared = { ...deps, database: name }
    this.#writer = new Writer({
      ...shared,
      memory,
      isReady: (peerId) => this.copyAt(peerId)?.ready === true,
    })
    this.#holders = new Holders(shared)
    this.questions = new PrimaryQuestions(this, deps, this.#writer)
    this.carriedSettings = new CarriedSettings({
      replicas: () => this.questions.replicaDefaults(),
      clock: deps.clock,
    })
    this.#servers = new ListedServers({
      onAdded: (server) => this.#follow(server),
      onRemoved: ({ address }) => this.handleGone(address),
      clock: deps.clock,
    })
    this.#waitingWrites = new WaitingWrites({ ...shared, hasWriter: () => this.hasWriter() })
    this.reads = new FreshReads({
      ...deps,
      copies: this,
      outage: {
        database: name,
        way: () => this.questions.way(),
        ownCopies: () =>
          this.#local === null
            ? this.#servers.byAddress
            : new Map([[deps.self.peerId, this.#local]]),
        census: () => deps.censusOf(name),
        askMember: (peerId) => this.questions.sightingAt(peerId),
      },
      isStarved: () => deps.isStarved?.(name) === true,
      isPressed: () => deps.isPressed?.() === true,
      isPrimaryOverloaded: () => this.isOverloadedAt(this.primary?.peerId ?? ''),
      askWritten: async () =>
        (await this.questions.position(this.primary?.peerId))?.position ?? null,
      primaryCopy: () => this.questions.primaryCopy(),
      nearestReplica: () => this.copyAt(this.nearestCopy(({ isPrimary }) => !isPrimary) ?? ''),
      local: () => this.#local,
      primary: () => this.primary,
      isPrimaryUp: () => this.questions.answering() !== undefined,
      roundTripMs: () => this.roundTripMs,
      askCommitted: (finish) => this.questions.askCommitted(finish),
    })
    this.#tables = new TableComparison({
      ...shared,
      engine: () => {
        const { offer } = this
        return offer === null || copyRoleOf(offer) === 'follower'
          ? null
          : (this.#local?.engine ?? null)
      },
    })
  }

  // The copies

  /** Null if this node does not serve the database. */
  get local(): LocalCopy | null {
    return this.#local
  }

  /** The servers to which this node connects itself. It then has no local copy. */
  get listed(): readonly ListedServer[] {
    return this.#servers.all
  }

  listedAt(address: string): ListedServer | undefined {
    return this.#servers.byAddress.get(address)
  }

  /** The listed server that answers as the primary. */
  get listedPrimary(): ListedServer | null {
    if (this.#listedPrimary === undefined)
      this.#listedPrimary = this.listed.find(({ isPrimary, ready }) => isPrimary && ready) ?? null
    return this.#listedPrimary
  }

  /** The engines of the PostgreSQL servers to which this node connects. */
  get postgresEngines(): PostgresEngine[] {
    const engine = this.#local?.engine
    if (engine?.kind === 'postgres') return [engine as PostgresEngine]
    return this.listed.map((server) => server.engine)
  }

  /** Whether PostgreSQL servers have the database, up or not. */
  get isPostgres(): boolean {
    if (this.catalogEngine !== undefined) return this.catalogEngine.kind === 'postgres'
    return [...this.#holders.peerIds].some((peerId) => this.engineKindAt(peerId) === 'postgres')
  }

  /** Whether a peer has or had a copy, or this node lists servers. */
  get hasOtherCopies(): boolean {
    return this.#holders.peerIds.size + this.listed.length > 0
  }

  /** The engine that knows the catalog: the local copy's, or a listed server's. */
  get catalogEngine(): QueryEngine | undefined {
    return this.#local?.engine ?? this.#list?.foremost
  }

  /** The copies at all members, also at those that have left or are denied. */
  remoteCopies(): RemoteCopy[] {
    return findRemoteCopies(this.name, this.#deps, this.#writer, false)
  }

  /** The copies at peers that routing considers. Runs for every routed query. */
  candidates(): RemoteCopy[] {
    return findRemoteCopies(this.name, this.#deps, this.#writer, true)
  }

  /** The copy at a node, or the listed server at an address. Null if this node has none. */
  copyAt(peerId: string): Copy | null {
    if (peerId === this.#deps.self.peerId) return this.#local
    return this.listedAt(peerId) ?? this.#servers.leavingAt(peerId) ?? this.#atPeer(peerId)
  }

  /** The engine of the local copy or of a listed server. */
  engineAt(peerId: string): QueryEngine | undefined {
    return (peerId === this.#deps.self.peerId ? this.#local : this.listedAt(peerId))?.engine
  }

  /** The place of the nearest copy that answers, and fits. */
  nearestCopy(fits: (copy: Copy) => boolean = () => true): string | undefined {
    const distanceMs = (id: string): number => this.copyAt(id)?.roundTripMs ?? Number.MAX_VALUE
    return [
      this.#deps.self.peerId,
      ...this.listed.map(({ address }) => address),
      ...this.candidates().map(({ peerId }) => peerId),
    ]
      .filter((id) => {
        const copy = this.copyAt(id)
        return copy?.ready === true && fits(copy) && !this.reads.silence.isSilent(id)
      })
      .sort((one, other) => distanceMs(one) - distanceMs(other))[0]
  }

  /** Like `copyAt`, for those who count each statement. It is worked out once in an epoch. */
  kindAt(peerId: string): Pick<Copy, 'engineKind' | 'isPrimary' | 'otherSettings'> {
    let kind = this.#kinds.get(peerId)
    if (kind === undefined) {
      kind = {
        engineKind: this.engineKindAt(peerId),
        isPrimary: this.isPrimaryAt(peerId),
        otherSettings: this.copyAt(peerId)?.otherSettings ?? [],
      }
      this.#kinds.set(peerId, kind)
    }
    return kind
  }

  /** The kind of the engine at a node; null if it has no copy. */
  engineKindAt(peerId: string): string | null {
    return this.copyAt(peerId)?.engineKind ?? null
  }

  /** Kinds of the engines that may run a query at another node. */
  remoteEngineKinds(): Set<string> {
    if (this.#list !== null) return new Set([this.#list.kind])
    return new Set(
      this.candidates()
        .filter(({ member, ready }) => ready && isActive(member))
        .map(({ offer }) => offer.engine),
    )
  }

  /**
   * Waits, briefly, until the local copy has the write at a position. Returns the position for
   * later reads; undefined if the given one is still valid, or there is no local copy.
   * @throws MeshError ERR_TOO_STALE if another copy may have the write, ERR_WRITE_LOST
   */
  async untilLocalHas(
    position: string,
    signal: AbortSignal,
    read?: WaitingRead,
  ): Promise<string | undefined> {
    if (this.#local === null) return undefined
    return await awaitWrite(this.#local.engine, position, this.#deps.self.peerId, signal, read)
  }

  /** Tables that are not the same in all copies. */
  get differences(): readonly TableDifference[] {
    return this.#tables.differences
  }

  /** Whether a copy is about to return, so that a query should wait; for a write, its primary. */
  isReturning(isWrite: boolean): boolean {
    const { members, startingUntilMs, clock } = this.#deps
    if (members.selfState === 'joining') return true
    const nowMs = clock.nowMs()
    if (nowMs < startingUntilMs && this.candidates().length > 0) return true
    if (isWrite && nowMs < this.#localSinceMs + NAME_CHECK_MS && this.#local?.ready === true) {
      const { offer } = this
      if (offer?.engine === 'duckdb' && offer.server?.report === null) return true
    }
    return this.#holders.returningOffers().some(({ role }) => !isWrite || role === 'primary')
  }

  /**
   * Why copies at peers serve nothing at the moment, such as a wrong password for their server.
   * `ask` gets the reason from one peer, and must not reject.
   */
  unreadyReasons(ask: (peerId: string) => Promise<string | null>): Promise<readonly string[]> {
    const nowMs = this.#deps.clock.nowMs()
    if (this.#unready === null || nowMs - this.#unready.atMs > UNREADY_REASONS_CACHED_MS) {
      const asked = this.candidates()
        .filter(({ state, ready }) => state === 'alive' && !ready)
        .slice(0, UNREADY_COPIES_ASKED_MAX)
        .map(({ peerId }) => ask(peerId))
      const reasons = Promise.all(asked).then((all) => all.filter((reason) => reason !== null))
      const ofListed = this.listed.flatMap(({ address, engine }) => {
        const refusal = engine.refusal?.() ?? null
        return refusal === null ? [] : [`${address}: ${refusal.message}`]
      })
      this.#unready = { atMs: nowMs, reasons: reasons.then((ofPeers) => [...ofListed, ...ofPeers]) }
    }
    return this.#unready.reasons
  }

  // What reads must see

  /** Whether the copies follow a primary. Otherwise no copy can wait for a write. */
  get isReplicated(): boolean {
    if (this.cluster !== null) return false
    return this.#writer.hasServers || this.#local?.engine.currentPosition !== undefined
  }

  /** A limit on staleness replaces the database's consistency, but not that of the hints. */
  consistencyOf(hints: Partial<RouteHints>): ReadLevel {
    const { consistency, maxStalenessMs } = hints
    return consistency ?? (typeof maxStalenessMs === 'number' ? 'eventual' : this.#ownConsistency)
  }

  /** A node without a copy or a setting is at least as strict as the primary's node. */
  get #ownConsistency(): ReadLevel {
    if (this.settings.consistency !== undefined) return this.settings.consistency
    if (this.#local !== null) return 'latest'
    const { primary } = this
    const isStrong = primary !== null && this.#atPeer(primary.peerId).offer?.hasStrongReads === true
    return isStrong ? 'strong' : 'latest'
  }

  /** Call it when a write may have been committed, before its client hears of it. */
  handleWritten(): void {
    if (this.isReplicated) this.reads.positions.handleWritten()
  }

  /** Call it when a copy has answered a read of this node's clients. */
  handleReadAt(peerId: string): void {
    if (this.#ownConsistency === 'latest' && this.isPrimaryAt(peerId))
      this.reads.positions.handleReadAtPrimary()
  }

  /** Whether the copy at a node is the primary. */
  isPrimaryAt(peerId: string): boolean {
    return this.copyAt(peerId)?.isPrimary === true
  }

  /** Whether the copy at a node is the primary of a followed DuckDB database. */
  isSourceAt(peerId: string): boolean {
    const offer = peerId === this.#deps.self.peerId ? this.offer : this.#atPeer(peerId).offer
    return offer !== null && copyRoleOf(offer) === 'source' && this.isPrimaryAt(peerId)
  }

  // The writer

  /** The primary in use, up or not. Null where no server fails over, or several take writes. */
  get primary(): PrimaryInUse | null {
    return this.cluster === null ? this.#writer.inUse : null
  }

  /** Whether the primary in use announces that role. The source of a folder does not. */
  get hasWritableSource(): boolean {
    const peerId = this.primary?.peerId
    if (peerId === undefined) return false
    const offer = peerId === this.#deps.self.peerId ? this.offer : this.#atPeer(peerId).offer
    return offer?.role === 'primary'
  }

  /** The shortest recent round trip to the primary; 0 if it is not known. */
  get roundTripMs(): number {
    return (this.listedPrimary ?? this.copyAt(this.primary?.peerId ?? ''))?.roundTripMs ?? 0
  }

  /** The cluster whose servers all take writes; null if the database has a single primary. */
  get cluster(): string | null {
    return this.#writer.cluster
  }

  /** Whether the server at a node belongs to `cluster`, as a primary or as a standby. */
  isMemberAt(peerId: string): boolean {
    return this.#writer.isMember(peerId)
  }

  /** Whether the server at a node is the coordinator of a Citus cluster, or a standby of it. */
  isCoordinatorAt(peerId: string): boolean {
    return isCitus(this.cluster) && this.#writer.groupOf(peerId) === COORDINATOR_GROUP
  }

  /** Whether the local server is a worker of a Citus cluster, or a standby of one. */
  get isWorker(): boolean {
    return (this.#local?.engine.cluster?.group ?? COORDINATOR_GROUP) !== COORDINATOR_GROUP
  }

  /** Whether only the coordinator may run a statement. False if only a peer can tell. */
  async needsCoordinator(sql: string): Promise<boolean> {
    const engine = this.isMemberAt(this.#deps.self.peerId) ? this.#local?.engine : undefined
    return (await engine?.needsCoordinator?.(sql)) ?? engine?.isReady() ?? false
  }

  /** Whether a peer's last load report says that it is overloaded. */
  isOverloadedAt(peerId: string): boolean {
    return this.#deps.loads.get(peerId)?.overloaded === true
  }

  /** Whether the primary's node reports an overload because of a drill. */
  get isPrimaryInDrill(): boolean {
    const { loads, isInDrill } = this.#deps
    if (this.#local?.role === 'primary') return isInDrill?.() === true
    return this.candidates().some(
      ({ peerId, role }) =>
        role === 'primary' && loads.get(peerId)?.drill === true && this.isOverloadedAt(peerId),
    )
  }

  /** Whether a write would find a primary now, here or at a peer. */
  hasWriter(): boolean {
    if (this.#local?.role === 'primary' && this.#local.ready) return true
    if (this.listedPrimary !== null) return true
    return this.candidates().some(
      (copy) =>
        copy.role === 'primary' &&
        copy.ready &&
        isActive(copy) &&
        this.#deps.statusOf({ ...copy.member, state: copy.state }, this.name) !== 'unhealthy',
    )
  }

  /**
   * Resolves when `hasWriter` holds, at `untilMs`, or when the signal aborts.
   * @throws MeshError ERR_NO_PRIMARY when too many writes wait
   */
  untilWriter(untilMs: number, signal: AbortSignal): Promise<void> {
    return this.#waitingWrites.wait(untilMs, signal)
  }

  /** Resolves when no write waits for a primary here, or at `untilMs`. */
  untilWritesResume(untilMs: number): Promise<void> {
    return this.#waitingWrites.untilEmpty(untilMs)
  }

  /** Whether the DuckDB primary at a peer runs, and can open its file. */
  opensFileAt(peerId: string): Promise<boolean> {
    return this.#atPeer(peerId).opensFile()
  }

  /** Why the node's server gets no writes although it answers as a primary; otherwise null. */
  refusedPrimary(peerId: string): RefusedPrimary | null {
    return this.#writer.refused(peerId)
  }

  /** Lists the refused primaries, except a local server that only waits for this node's start. */
  refusedPrimaries(): Array<RefusedPrimary & { readonly peerId: string }> {
    return this.#writer.refusedPrimaries()
  }

  /**
   * Makes the local server, or the listed one at `address`, the primary in use, on an operator's
   * command.
   * @throws MeshError ERR_DATABASE_UNKNOWN, ERR_NOT_PRIMARY
   */
  promoteLocal(address?: string): void {
    const { self, onChange, log } = this.#deps
    const { name: database } = this
    if (this.copyAt(address ?? self.peerId)?.engine?.failover === undefined)
      throw new MeshError(
        'ERR_DATABASE_UNKNOWN',
        `${self.name} does not serve ${database} from a PostgreSQL server`,
        { nextStep: 'Run the command on the node beside the server: rdb db:nodes shows them.' },
      )
    const place = address === undefined ? `beside ${self.name}` : `at ${address}`
    if (!this.#writer.chooseLocal(address))
      throw new MeshError(
        'ERR_NOT_PRIMARY',
        `the server of ${database} ${place} is a replica, or does not answer`,
        { nextStep: 'Promote the server first: SELECT pg_promote()' },
      )
    log.warn({ database }, `an operator made ${address ?? self.name} the primary of ${database}`)
    onChange()
  }

  /** Makes the local copy the primary in use if it is refused in favour of one that is gone. */
  promoteIfVacant(): void {
    if (this.#writer.isVacant && this.#writer.chooseLocal()) this.#deps.onChange()
  }

  // The state that `Databases` announces and saves

  /** The local copy as this node's record announces it; null if it is absent or private. */
  get offer(): DatabaseOffer | null {
    const offer = this.#local?.offer(this.#writer.inUse) ?? null
    return offer && this.settings.consistency === 'strong'
      ? { ...offer, hasStrongReads: true }
      : offer
  }

  /** The last change of the primary among the listed servers. A first choice proves nothing. */
  get promotion(): SeenPromotion | null {
    const { primary } = this
    if (primary === null || this.listedAt(primary.peerId) === undefined) return null
    const { system, timeline, term, foundedMs, sinceMs } = primary
    return term === 0 && sinceMs === foundedMs
      ? null
      : { database: this.name, system, timeline, term, foundedMs }
  }

  get tableReport(): CopyReport | null {
    return this.#tables.report
  }

  /** The choice of the primary, to be saved across restarts. */
  get memory(): PrimaryMemory | null {
    return this.#writer.memory
  }

  /** True when no node has a copy. */
  get isUnserved(): boolean {
    return this.catalogEngine === undefined && this.#holders.peerIds.size === 0
  }

  // The inputs, from `Databases`

  /** Makes all that was worked out for this database void: routes, levels and proofs. */
  raiseEpoch(): void {
    this.epoch++
    this.#listedPrimary = undefined
    this.#kinds.clear()
    this.reads.handleEpoch()
    for (const copy of [this.#local, ...this.listed]) copy?.postgres?.forgetProofs()
  }

  /** Sets the local engine or the list of servers, or removes it. Call `settle` afterwards. */
  setEngine(engine: QueryEngine | null, settings: ReadSettings = {}): void {
    const { clock, onChange } = this.#deps
    this.settings = settings
    this.#unsubscribe?.()
    this.#list = engine instanceof ServerList ? engine : null
    this.#servers.update(this.#list)
    this.#local = engine === null || this.#list !== null ? null : new LocalCopy(engine)
    this.#localSinceMs = clock.nowMs()
    this.raiseEpoch()
    this.#unsubscribe = engine?.onChange?.(onChange)
    engine?.failover?.followSilence?.((ask) =>
      this.reads.silence.unlessSilent(this.#deps.self.peerId, ask),
    )
    if (this.#local !== null) this.#follow(this.#local)
  }

  #follow({ engine: { failover }, postgres }: LocalCopy): void {
    failover?.followPosition((peerId) => this.questions.position(peerId))
    failover?.followPrimarySilence?.(() => this.questions.isSilent())
    failover?.followWriter?.(() => this.hasWriter())
    if (postgres === null) return
    postgres.askCommits = (question) => this.questions.commitsFor(question)
    postgres.defaults.primary = () => this.questions.defaults()
    postgres.carriedSettings = this.carriedSettings
    postgres.lasting = (position) => this.reads.standbys.lasting(position)
  }

  /** Reads the state of the local copy, and tells its server whether it may write. */
  settle(): void {
    const { self } = this.#deps
    this.#servers.update(this.#list)
    this.raiseEpoch()
    for (const id of [self.peerId, ...this.listed.map(({ address }) => address)]) this.#forget(id)
    // Without its list the database would forget which listed server was its primary.
    const mayOpen = this.#deps.discovers === true && this.#localSinceMs === -Infinity
    if (!mayOpen) this.#writer.handleListed(this.listed)
    this.#writer.handleOffer(self, this.offer)
    this.#writer.settle(this.#local?.engine.failover)
    // The writer may have changed the roles of the servers.
    this.raiseEpoch()
    this.#writer.checkRivals(self, this.offer)
  }

  /** Takes a member's copy from its record, or null. Returns whether `settle` must follow. */
  handleOffer(record: MemberRecord, offer: DatabaseOffer | null): boolean {
    this.raiseEpoch()
    this.#forget(record.peerId)
    if (offer === null) return this.#holders.remove(record.peerId) && this.handleGone(record.peerId)
    this.#holders.add(record)
    // A follower reports no tables, so those of a copy that it has replaced would stay.
    if (copyRoleOf(offer) === 'follower') this.#tables.forget(record.peerId)
    const isServer = this.#writer.handleOffer(record, offer)
    this.#writer.checkRivals(record, offer)
    return isServer
  }

  /** Takes the promotion that a member has seen. Returns whether `settle` must follow. */
  handlePromotions({ peerId, promotions }: MemberRecord): boolean {
    const seen = promotions?.find(({ database }) => database === this.name)
    return seen !== undefined && this.#deps.isAllowed(peerId) && this.#writer.handlePromotion(seen)
  }

  /** A member failed or left. Returns whether `settle` must follow. */
  handleGone(peerId: string): boolean {
    const node = { peerId, name: peerId }
    this.raiseEpoch()
    this.#forget(peerId)
    this.#tables.forget(peerId)
    this.#writer.checkRivals(node, null)
    return this.#writer.handleOffer(node, null)
  }

  /** The member table has dropped a member. */
  handleForgotten(peerId: string): void {
    this.raiseEpoch()
    this.#holders.forget(peerId)
    this.#forget(peerId)
  }

  /** The member with this record restarts, and should be back within `withinMs`. */
  expectReturn(record: MemberRecord, withinMs: number): void {
    this.#holders.expectReturn(record, withinMs)
  }

  /** This node has joined the mesh, or runs alone. Call `settle` afterwards. */
  handleJoined(): void {
    this.#writer.handleJoined()
  }

  handleTableReport(peerId: string, report: CopyReport): void {
    this.#tables.handleReport(peerId, report)
  }

  /** Call it once in each interval of the load reports. */
  compareTables(): void {
    this.#tables.compare()
  }

  stop(): void {
    this.raiseEpoch()
    this.#unsubscribe?.()
    this.#writer.stop()
    this.#waitingWrites.stop()
    this.reads.stop()
  }

  #forget(place: string): void {
    this.reads.forget(place)
    this.carriedSettings.forget(place)
  }

  #atPeer(peerId: string): PeerCopy {
    return new PeerCopy(peerId, this.name, this.#deps, this.#writer)
  }
}
