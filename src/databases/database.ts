/**
 * The owner of one database of the mesh, with or without a local copy. It knows which copies exist,
 * which of them takes the writes, how far each has got, and which of their tables differ. Routing,
 * placement and the views for operators all ask it.
 */
import { COORDINATOR_GROUP, isCitus } from '../base/core/clusters.ts'
import { type Consistency, DEFAULT_CONSISTENCY } from '../base/core/consistency.ts'
import { type Clock, pause } from '../base/time/clock.ts'
import { MeshError } from '../base/errors.ts'
import type { Log } from '../base/log.ts'
import type { AskedPosition, DatabaseRole, WaitingRead, QueryEngine } from '../engines/engine.ts'
import type { PeerStatus } from '../mesh/latency/core/peer-status.ts'
import type { PeerLoads } from '../mesh/load/core/peer-loads.ts'
import type { CopyReport } from '../mesh/load/core/types.ts'
import type { Membership } from '../mesh/membership/core/membership.ts'
import type {
  DatabaseOffer,
  Member,
  MemberRecord,
  MemberState,
  PrimaryInUse,
} from '../mesh/membership/core/types.ts'
import type { TableDifference } from './copies/core/copy-comparison.ts'
import { ExpectedReturn } from './copies/core/expected-return.ts'
import { ReadPositions } from './copies/read-positions.ts'
import type { RouteHints } from '../sql/hints.ts'
import { TableComparison } from './copies/table-comparison.ts'
import { awaitWrite } from './local/await-write.ts'
import { LocalCopy } from './local/local-copy.ts'
import { copyRoleOf } from './replication/core/offered-role.ts'
import type { PrimaryMemory } from './writer/core/primary-choice.ts'
import type { RefusedPrimary } from './writer/refused-primary.ts'
import { WaitingWrites } from './writer/waiting-writes.ts'
import { Writer, type WriterDeps } from './writer/writer.ts'
import { isActive } from '../mesh/membership/core/members/member-table.ts'

/** A database that is down may be asked for by thousands of queries a second. */
const UNREADY_REASONS_CACHED_MS = 1_000
const UNREADY_COPIES_ASKED_MAX = 3
/** Longest wait of a read that cannot leave its replica, and the pause between two checks. */
const CATCH_UP_MS = 10_000
const CATCH_UP_POLL_MS = 50
/** Writes wait this long for a new primary that asks coordination whether its name is free. */
const NAME_CHECK_MS = 10_000
const NEVER = new AbortController().signal

/** Dependencies that all databases of a node share. */
export interface DatabaseDeps {
  readonly self: { readonly peerId: string; readonly name: string }
  readonly members: Pick<Membership, 'members' | 'member' | 'selfState'>
  /** False for a member that the peer lists of this node deny. */
  readonly isAllowed: (peerId: string) => boolean
  readonly loads: Pick<PeerLoads, 'get'>
  /** The health of a member for queries on a database, over the route that they take. */
  readonly statusOf: (member: Pick<Member, 'state' | 'signed'>, database: string) => PeerStatus
  /** Asks a peer's primary for its position. Never rejects. */
  readonly askPosition: (
    primary: PrimaryInUse,
    database: string,
    mayBeShared?: boolean,
  ) => Promise<AskedPosition | null>
  /** Asks a peer for the position of its primary's last commit. Never rejects. */
  readonly askCommitted: (peerId: string, database: string) => Promise<string | null>
  /** Asks a peer whether its copy has a position, or gets it within a moment. Never rejects. */
  readonly askReached: (peerId: string, database: string, position: string) => Promise<boolean>
  /** Time between two load reports. */
  readonly reportIntervalMs: number
  /** End of the start-up phase, in which this node measures the members that it has met. */
  readonly startingUntilMs: number
  readonly total: { waitingWrites: number }
  /** Called when the local copy or the choice of the primary has changed by itself. */
  readonly onChange: () => void
  readonly onReplaced?: WriterDeps['onReplaced']
  readonly clock: Clock
  readonly log: Log
}

/** The copy at a peer, at one moment. */
export interface RemoteCopy {
  readonly peerId: string
  readonly member: Member
  /** The copy as the peer's record announces it. */
  readonly offer: DatabaseOffer
  /** A member on probation counts as suspect: it answers again, and may be the only primary. */
  readonly state: MemberState
  /** A refused primary counts as a replica: its node may not know of the failover yet. */
  readonly role: DatabaseRole
  readonly ready: boolean
  /** Lag behind the primary; null if unknown. */
  readonly lagMs: number | null
  /** The copy no longer follows the primary, so that it misses what was written since. */
  readonly isOrphaned: boolean
  /** Whether the copy knows which writes it has. */
  readonly hasPositions: boolean
}

export class Database {
  readonly name: string
  readonly #deps: DatabaseDeps
  readonly #writer: Writer
  readonly #waitingWrites: WaitingWrites
  readonly #tables: TableComparison
  /** PeerIds of members whose last record offered a copy. Failed ones stay until forgotten. */
  readonly #holders = new Set<string>()
  /** The members with a copy that left in order to restart. */
  readonly #returning = new Map<string, ExpectedReturn>()
  readonly #reads: ReadPositions
  /** The last position that each peer was asked to confirm, unless it could not. */
  readonly #reached = new Map<string, { position: string; answer: Promise<boolean> }>()
  #local: LocalCopy | null = null
  #localSinceMs = -Infinity
  /** The consistency of reads that ask for none, from the settings of the local copy. */
  #consistency = DEFAULT_CONSISTENCY
  #unsubscribe: (() => void) | undefined
  #unready: { readonly atMs: number; readonly reasons: Promise<readonly string[]> } | null = null

  constructor(name: string, deps: DatabaseDeps, memory: PrimaryMemory | null = null) {
    this.name = name
    this.#deps = deps
    const shared = { ...deps, database: name }
    this.#writer = new Writer({ ...shared, memory, isReady: (peerId) => this.isReadyAt(peerId) })
    this.#waitingWrites = new WaitingWrites({ ...shared, hasWriter: () => this.hasWriter() })
    this.#reads = new ReadPositions({
      ...deps,
      local: () => this.#local,
      primary: () => this.primary,
      askCommitted: (peerId) => deps.askCommitted(peerId, name),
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

  /** The copies at all members, also at those that have left or are denied. */
  remoteCopies(): RemoteCopy[] {
    return this.#copies(false)
  }

  /** The copies that routing considers. Runs for every routed query. */
  candidates(): RemoteCopy[] {
    return this.#copies(true)
  }

  /** A peer that has not reported which databases are ready counts as ready for all it offers. */
  isReadyAt(peerId: string): boolean {
    const { self, loads } = this.#deps
    if (peerId === self.peerId) return this.#local?.ready ?? false
    return loads.get(peerId)?.readyDatabases?.includes(this.name) ?? true
  }

  /** The kind of the engine at a node; null if it has no copy. */
  engineKindAt(peerId: string): string | null {
    if (peerId === this.#deps.self.peerId) return this.#local?.engine.kind ?? null
    return this.#offerAt(peerId)?.engine ?? null
  }

  /** Kinds of the engines that may run a query at another node. */
  remoteEngineKinds(): Set<string> {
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
    for (const [peerId, expected] of this.#returning) {
      const record = members.member(peerId)?.signed.record
      if (record === undefined || !expected.isAwaited(nowMs, record.datagramEpoch)) {
        this.#returning.delete(peerId)
        continue
      }
      const offer = this.#offerIn(record)
      if (offer !== null && (!isWrite || offer.role === 'primary')) return true
    }
    return false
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
      this.#unready = { atMs: nowMs, reasons }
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
  consistencyOf({ consistency, maxStalenessMs }: Partial<RouteHints>): Consistency {
    return consistency ?? (typeof maxStalenessMs === 'number' ? 'eventual' : this.#ownConsistency)
  }

  /** A node without a copy has no setting of its own, and is as strict as the primary's node. */
  get #ownConsistency(): Consistency {
    const primary = this.#local === null ? this.primary : null
    const isStrong = primary !== null && this.#offerAt(primary.peerId)?.hasStrongReads === true
    return isStrong ? 'strong' : this.#consistency
  }

  /** Call it when a write may have been committed, before its client hears of it. */
  handleWritten(): void {
    if (this.isReplicated) this.#reads.handleWritten()
  }

  /** Whether the copy at a node is the primary. */
  isPrimaryAt(peerId: string): boolean {
    if (peerId === this.#deps.self.peerId) return this.#local?.role === 'primary'
    return this.#offerAt(peerId)?.role === 'primary' && !this.#writer.isRefused(peerId)
  }

  /** Whether the copy at a node is the primary of a followed DuckDB database. */
  isSourceAt(peerId: string): boolean {
    const offer = peerId === this.#deps.self.peerId ? this.offer : this.#offerAt(peerId)
    return offer !== null && copyRoleOf(offer) === 'source' && this.isPrimaryAt(peerId)
  }

  /** Returns the position that a read at a node requires; null if a server must be asked. */
  knownRequiredAt(peerId: string, consistency: Consistency): string | null {
    if (!this.isReplicated || this.isPrimaryAt(peerId)) return ''
    const position = this.#reads.known(peerId, consistency)
    return position === '' || this.#hasPositionsAt(peerId) ? position : null
  }

  /**
   * The position that the copy at a node must have for a read that has arrived by now. Empty if the
   * copy may answer as it is; null if it may not answer. Never rejects.
   */
  async requiredAt(peerId: string, consistency: Consistency): Promise<string | null> {
    const known = this.knownRequiredAt(peerId, consistency)
    if (known !== null || !this.#hasPositionsAt(peerId)) return known
    return await this.#reads.required(peerId, consistency)
  }

  /** Returns the position that covers all writes through this node; null if it is unknown. */
  writtenPosition(earlier: string | null): Promise<string | null> {
    return this.#reads.written(earlier)
  }

  /** The position of the last commit if the local copy is the primary, otherwise null. */
  committedHere(): Promise<string | null> {
    return this.#reads.committedHere()
  }

  /** Whether the local copy has a position, or gets it within a moment. */
  async localReaches(position: string): Promise<boolean> {
    try {
      await this.untilLocalHas(position, NEVER)
      return this.#local !== null
    } catch (error) {
      if (error instanceof MeshError) return false
      throw error
    }
  }

  /** Whether the copy at a node has a position, or gets it within a moment. */
  async reaches(peerId: string, position: string): Promise<boolean> {
    const { self, askReached } = this.#deps
    if (position === '' || this.isPrimaryAt(peerId)) return true
    if (peerId === self.peerId) return await this.localReaches(position)
    let asked = this.#reached.get(peerId)
    if (asked?.position !== position) {
      asked = { position, answer: askReached(peerId, this.name, position) }
      this.#reached.set(peerId, asked)
    }
    if (await asked.answer) return true
    if (this.#reached.get(peerId) === asked) this.#reached.delete(peerId)
    return false
  }

  /**
   * Waits until the copy at a node may answer a read that has arrived by now and cannot move, as in
   * a transaction. Returns false if that takes longer than `withinMs`, or the signal aborts.
   */
  async untilReadableAt(
    peerId: string,
    consistency: Consistency,
    {
      withinMs = CATCH_UP_MS,
      signal,
    }: { readonly withinMs?: number; readonly signal: AbortSignal },
  ): Promise<boolean> {
    const { clock } = this.#deps
    const untilMs = clock.nowMs() + Math.min(withinMs, CATCH_UP_MS)
    let position: string | null = null
    while (!signal.aborted) {
      if (position === null || this.#reads.isSuperseded(position))
        position = await this.requiredAt(peerId, consistency)
      if (position !== null && (await this.reaches(peerId, position))) return true
      // The copy may have been promoted meanwhile.
      if (this.isPrimaryAt(peerId)) return true
      if (clock.nowMs() + CATCH_UP_POLL_MS >= untilMs) break
      await pause(clock, CATCH_UP_POLL_MS, signal)
    }
    return false
  }

  // The writer

  /** The primary in use, up or not. Null where no server fails over, or several take writes. */
  get primary(): PrimaryInUse | null {
    return this.cluster === null ? this.#writer.inUse : null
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

  /** Whether a write would find a primary now, here or at a peer. */
  hasWriter(): boolean {
    if (this.#local?.role === 'primary' && this.#local.ready) return true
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

  /** Why the node's server gets no writes although it answers as a primary; otherwise null. */
  refusedPrimary(peerId: string): RefusedPrimary | null {
    return this.#writer.refused(peerId)
  }

  /** Lists the refused primaries, except a local server that only waits for this node's start. */
  refusedPrimaries(): Array<RefusedPrimary & { readonly peerId: string }> {
    return this.#writer.refusedPrimaries()
  }

  /**
   * Makes the local server the primary in use, on an operator's command.
   * @throws MeshError ERR_DATABASE_UNKNOWN, ERR_NOT_PRIMARY
   */
  promoteLocal(): void {
    const { self, onChange, log } = this.#deps
    const { name: database } = this
    if (this.#local?.engine.failover === undefined)
      throw new MeshError(
        'ERR_DATABASE_UNKNOWN',
        `${self.name} does not serve ${database} from a PostgreSQL server`,
        { nextStep: 'Run the command on the node beside the server: rdb db:nodes shows them.' },
      )
    if (!this.#writer.chooseLocal())
      throw new MeshError(
        'ERR_NOT_PRIMARY',
        `the server of ${database} beside ${self.name} is a replica, or does not answer`,
        { nextStep: 'Promote the server first: SELECT pg_promote()' },
      )
    log.warn({ database }, `an operator made ${self.name} the primary of ${database}`)
    onChange()
  }

  /** Makes the local copy the primary in use if it is refused in favour of one that is gone. */
  promoteIfVacant(): void {
    if (this.#writer.isVacant && this.#writer.chooseLocal()) this.#deps.onChange()
  }

  /**
   * A recent position of the primary in use, or the present one of the server at `peerId`. Null if
   * the primary is the local server, or if there is no answer.
   */
  async askPrimaryPosition(peerId?: string): Promise<AskedPosition | null> {
    const { self, askPosition } = this.#deps
    const primary = this.#writer.inUse
    if (primary === null || primary.peerId === self.peerId) return null
    if (peerId !== undefined) return await askPosition({ ...primary, peerId }, this.name, false)
    return await askPosition(primary, this.name)
  }

  // The state that `Databases` announces and saves

  /** The local copy as this node's record announces it; null if it is absent or private. */
  get offer(): DatabaseOffer | null {
    const offer = this.#local?.offer(this.#writer.inUse) ?? null
    return offer && this.#consistency === 'strong' ? { ...offer, hasStrongReads: true } : offer
  }

  get tableReport(): CopyReport | null {
    return this.#tables.report
  }

  /** The choice of the primary, to be saved across restarts. */
  get memory(): PrimaryMemory | null {
    return this.#writer.memory
  }

  /** True when no node has a copy and nothing needs to be remembered. */
  get isUnused(): boolean {
    return this.#local === null && this.#holders.size === 0 && this.primary === null
  }

  // The inputs, from `Databases`

  /** Sets the local engine, or removes it. Call `settle` afterwards. */
  setEngine(engine: QueryEngine | null, consistency = DEFAULT_CONSISTENCY): void {
    this.#consistency = consistency
    this.#unsubscribe?.()
    this.#local = engine === null ? null : new LocalCopy(engine)
    this.#localSinceMs = this.#deps.clock.nowMs()
    this.#unsubscribe = engine?.onChange?.(this.#deps.onChange)
    engine?.failover?.followPosition((peerId) => this.askPrimaryPosition(peerId))
  }

  /** Reads the state of the local copy, and tells its server whether it may write. */
  settle(): void {
    const { self } = this.#deps
    this.#writer.handleOffer(self, this.offer)
    this.#writer.settle(this.#local?.engine.failover)
    this.#writer.checkRivals(self, this.offer)
  }

  /** Takes a member's copy from its record, or null. Returns whether `settle` must follow. */
  handleOffer(record: MemberRecord, offer: DatabaseOffer | null): boolean {
    // A server that has restarted may have to replay its log again.
    this.#reached.delete(record.peerId)
    if (offer === null) return this.#holders.delete(record.peerId) && this.handleGone(record.peerId)
    this.#holders.add(record.peerId)
    // A follower reports no tables, so those of a copy that it has replaced would stay.
    if (copyRoleOf(offer) === 'follower') this.#tables.forget(record.peerId)
    const isServer = this.#writer.handleOffer(record, offer)
    this.#writer.checkRivals(record, offer)
    return isServer
  }

  /** A member failed or left. Returns whether `settle` must follow. */
  handleGone(peerId: string): boolean {
    const node = { peerId, name: peerId }
    this.#tables.forget(peerId)
    this.#writer.checkRivals(node, null)
    return this.#writer.handleOffer(node, null)
  }

  /** The member table has dropped a member. */
  handleForgotten(peerId: string): void {
    this.#holders.delete(peerId)
    this.#returning.delete(peerId)
    this.#reached.delete(peerId)
  }

  /** The member with this record restarts, and should be back within `withinMs`. */
  expectReturn({ peerId, datagramEpoch }: MemberRecord, withinMs: number): void {
    this.#holders.add(peerId)
    const nowMs = this.#deps.clock.nowMs()
    this.#returning.set(peerId, new ExpectedReturn(nowMs, datagramEpoch, withinMs))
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
    this.#unsubscribe?.()
    this.#writer.stop()
    this.#waitingWrites.stop()
    this.#reads.stop()
  }

  /** A peer without positions would ignore the one that a read carries. */
  #hasPositionsAt(peerId: string): boolean {
    return peerId === this.#deps.self.peerId || this.#offerAt(peerId)?.server !== undefined
  }

  #offerAt(peerId: string): DatabaseOffer | null {
    const record = this.#deps.members.member(peerId)?.signed.record
    return record === undefined ? null : this.#offerIn(record)
  }

  #offerIn({ databases }: MemberRecord): DatabaseOffer | null {
    return databases.find(({ name }) => name === this.name) ?? null
  }

  #copies(isForRouting: boolean): RemoteCopy[] {
    const { members, isAllowed, loads } = this.#deps
    const copies: RemoteCopy[] = []
    for (const member of members.members()) {
      const { record } = member.signed
      const { peerId } = record
      const offer = member.removedBy === null ? this.#offerIn(record) : null
      if (offer === null || (isForRouting && (member.state === 'left' || !isAllowed(peerId))))
        continue
      const load = loads.get(peerId)
      const isReplaced = offer.server !== undefined && this.#writer.isRefused(peerId)
      copies.push({
        peerId,
        member,
        offer,
        state: member.probationUntilMs === null ? member.state : 'suspect',
        role: isReplaced ? 'replica' : offer.role,
        ready: load?.readyDatabases?.includes(this.name) ?? true,
        lagMs: load?.lagsMs[this.name] ?? null,
        isOrphaned: isReplaced || offer.server?.isOrphaned === true,
        hasPositions: offer.server !== undefined,
      })
    }
    return copies
  }
}
