/**
 * Tracks the log position that each read of a database must see, and how far each copy has
 * replicated. gate.ts uses both to decide whether a read may run at a copy.
 */
import { background } from '../../base/background.ts'
import type { ReadLevel } from '../../base/core/consistency.ts'
import { dropOldest, RecentMap } from '../../base/core/recent-map.ts'
import { FAR_MS, SharedQuestion, type Finish } from '../../base/time/shared-question.ts'
import { isSameTimeline, laterPosition } from '../../query-protocol/core/position.ts'
import { ClientRecord } from './client-record.ts'
import type { Copy } from './copy.ts'
import { Gate, type StandingDemand } from './gate.ts'
import { LagWaits } from './lag-waits.ts'
import { LevelChecks } from './level-checks.ts'
import { LevelPeers } from './level-peers.ts'
import { ReadPositions, type ReadPositionsDeps } from './read-positions.ts'
import { ReplicaProgress } from './replica-progress.ts'
import { SeenStates } from './seen-states.ts'
import { SilentReplicas } from './silent-replicas.ts'
import { SynchronousStandbys } from './synchronous-standbys.ts'
import { WriteReceipts } from './write-receipts.ts'

/** While the primary is down, reads wait at most this long for the replicas' log positions. */
const ANSWER_MS = 1_000
const USED_MAX = 64
/**
 * Timeout for a shared check that a peer has caught up. It should never be reached, because each
 * request within the check has its own timeout.
 */
const CHECK_MS = 5_000
/**
 * Reads do not wait for a replica whose reported lag exceeds this. The lag is measured only twice a
 * second, so a smaller value does not prove that waiting is futile.
 */
const HOPELESS_LAG_MS = 2_000

export interface FreshReadsDeps extends ReadPositionsDeps {
  /** Whether this node has restarted, and has not seen a primary since. */
  readonly hasRestarted?: () => boolean
  /** The current primary or, if no primary answers, the last copy that answered as the primary. */
  readonly primaryCopy?: () => Copy | null
  /** Whether this host is short of CPU. */
  readonly isStarved?: () => boolean
  /** Whether this node counts as overloaded, and not because of a drill. */
  readonly isPressed?: () => boolean
  readonly isPrimaryOverloaded?: () => boolean
  /** Asks the primary how far it has written its log. Never rejects. */
  readonly askWritten?: () => Promise<string | null>
  readonly nearestReplica?: () => Copy | null
  readonly copies: {
    readonly isReplicated: boolean
    readonly listed: ReadonlyArray<{ readonly address: string }>
    copyAt(peerId: string): Copy | null
  }
}

export class FreshReads {
  readonly #deps: FreshReadsDeps
  readonly positions: ReadPositions
  readonly progress: ReplicaProgress
  readonly silence: SilentReplicas
  readonly gate: Gate
  readonly standbys: SynchronousStandbys
  readonly receipts: WriteReceipts
  readonly levelChecks: LevelChecks
  readonly #seen: SeenStates
  readonly #lagWaits: LagWaits
  readonly #levelPeers: LevelPeers
  readonly #clients = new WeakMap<object, ClientRecord>()
  readonly #ofReplicas: SharedQuestion<unknown>
  /** The replicas that reads at the consistency level `latest` have been sent to. */
  readonly #used = new Set<string>()
  /** Replicas that were used for `latest` reads, but gave no position after the primary failed. */
  readonly #silent = new Set<string>()
  /**
   * By peer: the check that the peer has caught up with the local replica. Reads that are forwarded
   * to that peer share the check.
   */
  readonly #checks = new RecentMap<string, SharedQuestion<string>>(USED_MAX)
  #hasCompared = false
  /** Whether reads leave the local copy because it is slow or sick. Routing sets this. */
  isLocalInDoubt = (): boolean => false

  constructor(deps: FreshReadsDeps) {
    this.#deps = deps
    this.positions = new ReadPositions(deps)
    const { copies, clock } = deps
    this.silence = new SilentReplicas({ ...deps, copyAt: (peerId) => copies.copyAt(peerId) })
    const ask = async (peerId: string, position: string): Promise<boolean | null> => {
      const copy = copies.copyAt(peerId)
      if (copy === null) return false
      const answer = await this.silence.unlessSilent(peerId, async () => ({
        hasReached: await copy.reaches(position),
      }))
      return answer === null ? false : answer.hasReached
    }
    this.progress = new ReplicaProgress({ ask, clock })
    const positionAt = (peerId: string): Promise<string | null> =>
      (this.silence.isSilent(peerId) ? null : copies.copyAt(peerId)?.shown()) ??
      Promise.resolve(null)
    this.#lagWaits = new LagWaits({
      lastPosition: () => this.positions.lastOfPrimary,
      required: () => this.positions.sample(),
      lacks: async (peerId, position) => {
        const shown = await positionAt(peerId)
        return shown !== null && laterPosition(position, shown) !== shown
      },
      hasReached: (peerId, position) => this.progress.hasReached(peerId, position),
      reaches: ask,
      clock,
    })
    const askWritten = deps.askWritten ?? (() => Promise.resolve(null))
    this.#levelPeers = new LevelPeers({ askWritten, askShown: positionAt, clock })
    this.levelChecks = new LevelChecks({
      ...deps,
      askWritten,
      askCommitted: () => this.positions.sample(),
      reachesHere: async (position) => (await deps.local()?.reaches(position)) === true,
    })
    this.#seen = new SeenStates({
      ask: async (peerId, position) => (await ask(peerId, position)) === true,
      positionAt,
      askCommitted: () => new Promise(deps.askCommitted),
      isSuperseded: (position) => this.positions.isSuperseded(position),
      isStarved: deps.isStarved,
      clock,
    })
    this.gate = new Gate({ reads: this, copyAt: (peerId) => copies.copyAt(peerId), clock })
    this.standbys = new SynchronousStandbys({
      primary: () => {
        const copy = deps.primaryCopy?.()
        return copy?.engineKind === 'postgres' ? copy : null
      },
      nearestReplica: () => deps.nearestReplica?.() ?? null,
      isPrimaryFar: () => this.positions.isPrimaryFar,
      clock,
    })
    this.receipts = new WriteReceipts({
      history: () => this.history,
      ask: () => this.lasting(this.positions.written()),
      clock,
    })
    this.#ofReplicas = new SharedQuestion<unknown>({
      ask: () => {
        const all = new Set([...copies.listed.map(({ address }) => address), ...this.#used])
        return Promise.all([...all].map((peerId) => this.#raiseFloor(peerId)))
      },
      timeoutMs: ANSWER_MS,
      clock,
    })
  }

  /** `SYSTEM/TIMELINE` of the primary in use; empty without one. */
  get history(): string {
    const primary = this.#deps.primary()
    return primary === null ? '' : `${primary.system}/${primary.timeline}`
  }

  /**
   * Awaits a position of the primary, and converts it to one that survives a failover to a
   * synchronous standby. See `SynchronousStandbys.lasting`.
   */
  async lasting(asked: Promise<string | null>): Promise<string | null> {
    const position = await asked
    return position === null ? null : await this.standbys.lasting(position)
  }

  /**
   * Returns the log position that the copy at `peerId` must have for a read, without asking a
   * server. Empty if the copy may answer as it is; null if a server must be asked.
   */
  knownRequiredAt(peerId: string, level: ReadLevel): string | null {
    const { copies, isPrimaryUp } = this.#deps
    const copy = copies.copyAt(peerId)
    if (!copies.isReplicated || copy?.isPrimary === true) return ''
    if (copy?.hasPositions === true) return this.positions.known(peerId, level)
    const demanded = level === 'latest' && !isPrimaryUp() ? 'node' : level
    return this.positions.known(peerId, demanded) === '' ? '' : null
  }

  /**
   * Returns the log position that the copy at `peerId` must have for a read that arrived before
   * this call. Empty if the copy may answer as it is; null if it may not answer. Never rejects.
   */
  async requiredAt(peerId: string, level: ReadLevel): Promise<string | null> {
    const known = this.knownRequiredAt(peerId, level)
    if (known !== null || this.#deps.copies.copyAt(peerId)?.hasPositions !== true) return known
    const position =
      (this.#sparesLocal(peerId, level) ? await this.#ifLevel(peerId) : null) ??
      (await this.#required(peerId, level))
    return position !== null && level === 'latest' && this.#needsFloor(peerId)
      ? await this.#withFloor(peerId, position)
      : position
  }

  /**
   * Returns the log position that a read requires. If the read is forwarded because the local
   * replica is sick, it must not depend on that replica to report its position. So the primary is
   * asked too, and the first answer is used. Either answer covers all that the local replica has
   * shown, because no replica is ahead of its primary.
   */
  #required(peerId: string, level: ReadLevel): Promise<string | null> {
    const usual = this.positions.required(peerId, level)
    if (!this.#isLocalSick || !this.#leavesLocalReplica(peerId, level)) return usual
    const ofPrimary = Promise.all([this.#levelPeers.written(), this.positions.written()]).then(
      ([written, own]) => (written === null || own === null ? null : laterPosition(own, written)),
    )
    return Promise.race([
      usual.then((position) => position ?? ofPrimary),
      ofPrimary.then((position) => position ?? usual),
    ])
  }

  get #isLocalSick(): boolean {
    return this.isLocalInDoubt() || this.silence.isSilent(this.#deps.self.peerId)
  }

  /**
   * The recent time to fetch log positions before a read at a peer's replica, while this host is
   * short of CPU; otherwise 0.
   */
  get starvedWaitMs(): number {
    const { waitMs } = this.#levelPeers
    return waitMs > 0 && this.#isStarvedAlone ? waitMs : 0
  }

  /** Whether this host is short of CPU, and the primary's is not. */
  get #isStarvedAlone(): boolean {
    return this.#deps.isStarved?.() === true && this.#deps.isPrimaryOverloaded?.() !== true
  }

  /**
   * Whether the node at `peerId` should check the freshness of a read that is forwarded to it. See
   * level-checks.ts. That check asks the primary, so it pays only if the primary is near and this
   * host has to save CPU. This node's own check would double what forwarding costs it.
   */
  mayDelegate(peerId: string, level: ReadLevel): boolean {
    if (!this.#leavesLocalReplica(peerId, level) || this.positions.isPrimaryFar) return false
    const savesCpu = this.#deps.isPressed?.() === true || this.#deps.isStarved?.() === true
    if (!savesCpu || this.isLagging(peerId)) return false
    return this.levelChecks.mayDelegate(peerId)
  }

  /**
   * Whether to ask a nearby primary for the log position of a forwarded read, instead of the local
   * replica. The local replica answers slowly while this host is short of CPU.
   */
  #sparesLocal(peerId: string, level: ReadLevel): boolean {
    if (!this.#isStarvedAlone) return false
    return this.#leavesLocalReplica(peerId, level) && !this.positions.isPrimaryFar
  }

  /**
   * Whether a read at the level `node` goes from a local PostgreSQL replica to a peer, while the
   * primary is up. Such a read must see everything that the local replica has shown.
   */
  #leavesLocalReplica(peerId: string, level: ReadLevel): boolean {
    const { self, local, isPrimaryUp } = this.#deps
    if (level !== 'node' || peerId === self.peerId) return false
    const copy = local()
    return copy?.engineKind === 'postgres' && !copy.isSource && isPrimaryUp()
  }

  /**
   * Returns the log position for a forwarded read without asking the local replica. Returns null if
   * the peer has not caught up with the primary, or if a position is unknown.
   */
  async #ifLevel(peerId: string): Promise<string | null> {
    const [level, written] = await Promise.all([
      this.#levelPeers.positionAt(peerId),
      this.positions.written(),
    ])
    return level === null || written === null ? null : laterPosition(written, level)
  }

  /**
   * Whether each read at a copy has to wait for the primary's log position. The result may be
   * cached until the database's copies or settings change (the next route epoch).
   */
  asksPrimary(peerId: string, level: ReadLevel): boolean {
    const { copies } = this.#deps
    const copy = copies.isReplicated ? copies.copyAt(peerId) : null
    return (
      copy?.hasPositions === true && !copy.isPrimary && this.positions.needsPrimary(peerId, level)
    )
  }

  /**
   * Calls `finish` with the log position that a read requires, if the copy has that position or
   * reaches it after a short wait; otherwise with null. One response from the primary releases all
   * waiting reads whose copies are known to have its position.
   */
  whenReached({ peerId, level, asksPrimary }: StandingDemand, finish: Finish<string>): void {
    const waitFor = (required: Promise<string | null>): void =>
      background(this.#ifReached(peerId, required).then(finish), () => finish(null))
    if (!asksPrimary)
      return this.#sharesCheck(peerId, level)
        ? this.#checkAt(peerId).whenAnswered(finish)
        : waitFor(this.requiredAt(peerId, level))
    this.positions.whenCommitted((position) => {
      if (position === null) waitFor(this.requiredAt(peerId, level))
      else if (level === 'latest' && this.#needsFloor(peerId))
        waitFor(this.#withFloor(peerId, position))
      else if (this.progress.hasReached(peerId, position)) finish(position)
      else waitFor(Promise.resolve(position))
    })
  }

  /**
   * Whether forwarded reads may share one check that the peer has caught up with the local replica.
   * Sharing saves an overloaded host most of the work. But a read must first wait for the running
   * check to end, which is too slow if a server is distant or does not respond.
   */
  #sharesCheck(peerId: string, level: ReadLevel): boolean {
    if (!this.#leavesLocalReplica(peerId, level) || this.positions.isPrimaryFar) return false
    return (this.#deps.copies.copyAt(peerId)?.roundTripMs ?? FAR_MS) < FAR_MS && !this.#isLocalSick
  }

  #checkAt(peerId: string): SharedQuestion<string> {
    let check = this.#checks.get(peerId)
    if (check === undefined) {
      const { defer, clock } = this.#deps
      const ask = (): Promise<string | null> =>
        this.#ifReached(peerId, this.requiredAt(peerId, 'node'))
      this.#checks.set(
        peerId,
        (check = new SharedQuestion({ ask, defer, timeoutMs: CHECK_MS, clock })),
      )
    }
    return check
  }

  /** Returns the required position if the copy has it or reaches it shortly; otherwise null. */
  async #ifReached(peerId: string, required: Promise<string | null>): Promise<string | null> {
    const position = await required
    if (position === null || this.progress.hasReached(peerId, position)) return position
    if (await this.isTooFarBehind(peerId, position)) return null
    return (await this.reaches(peerId, position)) ? position : null
  }

  /**
   * Whether the primary is down, so that a read at the level `latest` needs a "floor": a position
   * that covers the primary's last reported position and all that any replica may have shown. Also
   * records `peerId` as used, so that its position is included in later floors.
   */
  #needsFloor(peerId: string): boolean {
    dropOldest(this.#used.add(peerId), USED_MAX)
    if (!this.#deps.isPrimaryUp()) return true
    if (this.#silent.size > 0) this.#silent.clear()
    return false
  }

  async #withFloor(peerId: string, position: string): Promise<string> {
    const { copies } = this.#deps
    await this.#ofReplicas.ask()
    if (copies.copyAt(peerId)?.engineKind !== 'postgres') return position
    const floor = this.positions.lastOfPrimary
    return this.positions.isSuperseded(floor) ? position : laterPosition(position, floor)
  }

  async #raiseFloor(peerId: string): Promise<void> {
    const { positions } = this
    const copy = this.#deps.copies.copyAt(peerId)
    const replayed = (copy?.ready === true ? await copy.shown() : null) ?? ''
    if (replayed !== '') this.#silent.delete(peerId)
    // Stop asking a replica that gave no position, because waiting for it would delay every read.
    else if (this.#used.delete(peerId)) dropOldest(this.#silent.add(peerId), USED_MAX)
    const floor = positions.lastOfPrimary
    if (floor === '' ? !positions.isSuperseded(replayed) : isSameTimeline(floor, replayed))
      positions.lastOfPrimary = laterPosition(floor, replayed)
  }

  /**
   * Invalidates cached log positions when the database's copies or settings change. The primary may
   * have crashed or been replaced, and may then reuse the unsent positions at the end of its log.
   */
  handleEpoch(): void {
    this.positions.handleEpoch()
    this.progress.handleEpoch()
    this.#levelPeers.forget()
    this.gate.handleEpoch()
    this.standbys.handleEpoch()
    this.receipts.handleEpoch()
  }

  /**
   * Forgets how far a copy has replicated. Call it when the copy's server may have restarted,
   * because the server then replays its log from an earlier position.
   */
  forget(peerId: string): void {
    this.progress.forget(peerId)
    this.#seen.forget(peerId)
    this.#lagWaits.forget(peerId)
    if (!this.#used.has(peerId) || !this.#deps.isPrimaryUp()) return
    // Stop tracking the replica, and ask the primary: its position covers all the replica has
    // shown.
    this.#used.delete(peerId)
    this.positions.handleSeen()
  }

  stop(): void {
    this.positions.stop()
    this.#seen.stop()
    this.#lagWaits.stop()
    this.receipts.stop()
  }

  /**
   * Whether the primary is down and this node cannot tell which commits earlier reads have seen at
   * other copies. A read at `peerId` may then return older data than they did.
   */
  hasLostSightAt(peerId: string): boolean {
    const isOtherSilent = this.#silent.size > Number(this.#silent.has(peerId))
    const isUnknown = this.positions.hasUncovered || isOtherSilent || this.#ofReplicas.isOverdue
    return (isUnknown || this.#deps.hasRestarted?.() === true) && !this.#deps.isPrimaryUp()
  }

  /**
   * Returns the record of what a client connection has written and read. All queries without a
   * connection share one record.
   */
  recordOf(connection: object = this): ClientRecord {
    let record = this.#clients.get(connection)
    if (record === undefined) this.#clients.set(connection, (record = new ClientRecord()))
    return record
  }

  /**
   * Call it once after this node restarts, when a remote primary first answers. The primary's
   * position then stands in for whatever clients read before the restart.
   */
  handleRestart(): void {
    this.#seen.handleRestart()
    if (this.#deps.local() === null) this.positions.handleSeen()
  }

  /** Notes in a client's record that the client may have read data before this node restarted. */
  inherit(client: ClientRecord): void {
    this.#seen.inherit(client)
  }

  /**
   * Records that a copy has answered a client's read. Call it before the client gets the result.
   */
  handleRead(client: ClientRecord, peerId: string): void {
    const { self, copies, local } = this.#deps
    // Fetch the peers' positions in advance only if `lacksSeen` will need them. At a node without a
    // copy, it needs them only for reads whose hints rule out the primary.
    this.#seen.asksAhead = this.#hasCompared || local() !== null
    // Reads at the local copy need no record: a forwarded read must see that copy's state anyway.
    if (peerId !== self.peerId && copies.copyAt(peerId)?.hasPositions === true)
      this.#seen.handleRead(client, peerId)
  }

  /**
   * Whether a copy may lack commits that the client has already seen at other copies. Returns null
   * instead of a promise if the copy is known to lack none.
   */
  lacksSeen(client: ClientRecord, peerId: string, level: ReadLevel): Promise<boolean> | null {
    if (this.#deps.copies.copyAt(peerId)?.isPrimary === true) return this.primaryLacksSeen(client)
    if (level === 'strong' || (level === 'latest' && this.#deps.isPrimaryUp())) return null
    if (level !== 'latest') this.#hasCompared = true
    if (this.#seen.isKnownAt(client, peerId)) return null
    return this.#seen.isMissingAt(client, peerId)
  }

  /**
   * Whether the primary may still hide commits that the client has seen at a replica; null if it
   * surely does not. The primary shows a commit only after its synchronous standbys confirm it.
   */
  primaryLacksSeen(client: ClientRecord): Promise<boolean> | null {
    if (!client.hasReadAtReplica) return null
    client.hasReadAtReplica = false
    return this.standbys.mayHideCommits()
  }

  /** Whether a `latest` read at a copy may see less than an earlier one. */
  async mayGoBackAt(peerId: string): Promise<boolean> {
    const { copies, isPrimaryUp } = this.#deps
    const copy = copies.copyAt(peerId)
    if (!copies.isReplicated || copy?.isPrimary !== false || isPrimaryUp()) return false
    if (this.hasLostSightAt(peerId)) return true
    if (copy.engineKind === 'postgres') return false
    // Reads at a follower (a copy that the mesh itself replicates) do not wait for the last known
    // position, because a follower cannot catch up while its source is down. So check it here.
    const floor = this.positions.lastOfPrimary
    if (this.progress.hasReached(peerId, floor)) return false
    return this.progress.isLagging(peerId) || !(await this.reaches(peerId, floor))
  }

  /** Whether the copy at `peerId` has replicated up to `position`, or does after a short wait. */
  async reaches(peerId: string, position: string): Promise<boolean> {
    if (position === '' || this.#deps.copies.copyAt(peerId)?.isPrimary === true) return true
    return await this.progress.reaches(peerId, position)
  }

  /**
   * Whether a read should go elsewhere at once, instead of waiting for a PostgreSQL replica to
   * reach `position`. Always false for a follower (a copy that the mesh itself replicates), since a
   * read there waits only for changes to the tables that it uses.
   */
  async isTooFarBehind(peerId: string, position: string): Promise<boolean> {
    const { progress } = this
    if (progress.hasReached(peerId, position) || !this.isLagging(peerId)) return false
    return !(await progress.glance(peerId, position))
  }

  /**
   * Whether a replica is already known to be unresponsive or too far behind for a read. Does not
   * wait for any server, but may probe a lagging replica in the background.
   */
  isRuledOut(peerId: string, level: ReadLevel): boolean {
    if (this.silence.isSilent(peerId)) return true
    if (!this.isLagging(peerId)) return false
    const position = this.knownRequiredAt(peerId, level) ?? this.positions.lastOfPrimary
    if (this.progress.hasReached(peerId, position)) return false
    this.progress.probe(peerId, position)
    return true
  }

  /**
   * Returns how long a read can expect to wait for a PostgreSQL replica to catch up. Returns 0 for
   * a follower (a copy that the mesh itself replicates): a read there waits only for the tables
   * that it uses, and that wait is part of the statement's measured time.
   */
  lagWaitMs(peerId: string, level: ReadLevel): number {
    const copy = this.#deps.copies.copyAt(peerId)
    const isReplica = copy?.engineKind === 'postgres' && !copy.isPrimary && copy.hasPositions
    if (level === 'eventual' || !isReplica || !this.#deps.isPrimaryUp()) return 0
    // At the level `node`, do not let lag send reads to a remote primary. A read there raises the
    // position that all later reads must see. They would then have to use the primary too, and
    // would fail if it fails.
    if (level === 'node' && this.#deps.local()?.isSource !== true) return 0
    return this.#lagWaits.waitMsAt(peerId)
  }

  /** Whether a copy of any engine has lately lacked commits that reads had to see. */
  isBehind(peerId: string): boolean {
    return this.progress.isLagging(peerId) || this.isLagging(peerId)
  }

  /** Whether a PostgreSQL replica is known to lag, while the primary could take its reads. */
  isLagging(peerId: string): boolean {
    const { copies, isPrimaryUp } = this.#deps
    const copy = copies.copyAt(peerId)
    return (
      (this.progress.isLagging(peerId) || (copy?.lagMs ?? 0) > HOPELESS_LAG_MS) &&
      copy?.engineKind === 'postgres' &&
      !copy.isPrimary &&
      isPrimaryUp()
    )
  }
}
