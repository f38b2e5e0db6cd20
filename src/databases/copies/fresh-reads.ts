/** Knows what the reads of a database must see, and how far each copy has got. gate.ts decides. */
import { background } from '../../base/background.ts'
import type { ReadLevel } from '../../base/core/consistency.ts'
import { dropOldest, RecentMap } from '../../base/core/recent-map.ts'
import { FAR_MS, SharedQuestion, type Finish } from '../../base/time/shared-question.ts'
import { isSameTimeline, laterPosition } from '../../query-protocol/core/position.ts'
import { ClientRecord } from './client-record.ts'
import type { Copy } from './copy.ts'
import { Gate, type StandingDemand } from './gate.ts'
import { LagWaits } from './lag-waits.ts'
import { LevelPeers } from './level-peers.ts'
import { ReadPositions, type ReadPositionsDeps } from './read-positions.ts'
import { ReplicaProgress } from './replica-progress.ts'
import { SeenStates } from './seen-states.ts'
import { SilentReplicas } from './silent-replicas.ts'
import { SynchronousStandbys } from './synchronous-standbys.ts'
import { WriteReceipts } from './write-receipts.ts'

/** Reads wait this long for the positions of the replicas. */
const ANSWER_MS = 1_000
const USED_MAX = 64
/** A check has ended long before, because each of its questions has a timeout of its own. */
const CHECK_MS = 5_000
/** The lag is measured twice a second, so only a longer one shows that waiting is in vain. */
const HOPELESS_LAG_MS = 2_000

export interface FreshReadsDeps extends ReadPositionsDeps {
  /** Whether this node has restarted, and has not seen a primary since. */
  readonly hasRestarted?: () => boolean
  /** The copy that answers as the primary, or else the one that did last. */
  readonly primaryCopy?: () => Copy | null
  /** Whether this host is short of CPU, and the primary's is not. */
  readonly isStarved?: () => boolean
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
  readonly #seen: SeenStates
  readonly #lagWaits: LagWaits
  readonly #levelPeers: LevelPeers
  readonly #clients = new WeakMap<object, ClientRecord>()
  readonly #ofReplicas: SharedQuestion<unknown>
  /** The replicas that `latest` reads have been sent to. */
  readonly #used = new Set<string>()
  /** Those of them that have given no position since the primary went down. */
  readonly #silent = new Set<string>()
  /** By peer: the check that the reads share which leave the local replica for that peer. */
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
    this.#seen = new SeenStates({
      ask: async (peerId, position) => (await ask(peerId, position)) === true,
      positionAt,
      askCommitted: () => new Promise(deps.askCommitted),
      isSuperseded: (position) => this.positions.isSuperseded(position),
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

  /** See `SynchronousStandbys.lasting`. */
  async lasting(asked: Promise<string | null>): Promise<string | null> {
    const position = await asked
    return position === null ? null : await this.standbys.lasting(position)
  }

  /** Returns the position that a read at a node requires; null if a server must be asked. */
  knownRequiredAt(peerId: string, level: ReadLevel): string | null {
    const { copies, isPrimaryUp } = this.#deps
    const copy = copies.copyAt(peerId)
    if (!copies.isReplicated || copy?.isPrimary === true) return ''
    if (copy?.hasPositions === true) return this.positions.known(peerId, level)
    const demanded = level === 'latest' && !isPrimaryUp() ? 'node' : level
    return this.positions.known(peerId, demanded) === '' ? '' : null
  }

  /**
   * The position that the copy at a node must have for a read that has arrived by now. Empty if the
   * copy may answer as it is; null if it may not answer. Never rejects.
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
   * A read must not wait for the sick replica that it leaves. No replica has more than its primary
   * has written, so the first answer of the two covers what the local one has shown.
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

  /** The time that a read for a replica waits for its questions while this host is starved. */
  get starvedWaitMs(): number {
    const { waitMs } = this.#levelPeers
    return waitMs > 0 && this.#deps.isStarved?.() === true ? waitMs : 0
  }

  /** Whether a read would have to wait for a starved local replica's position. */
  #sparesLocal(peerId: string, level: ReadLevel): boolean {
    if (this.#deps.isStarved?.() !== true) return false
    return this.#leavesLocalReplica(peerId, level) && !this.positions.isPrimaryFar
  }

  /** Whether a read must see what the local PostgreSQL replica has shown, whose primary is up. */
  #leavesLocalReplica(peerId: string, level: ReadLevel): boolean {
    const { self, local, isPrimaryUp } = this.#deps
    if (level !== 'node' || peerId === self.peerId) return false
    const copy = local()
    return copy?.engineKind === 'postgres' && !copy.isSource && isPrimaryUp()
  }

  /** Returns what such a read requires, unless the peer is behind the primary. */
  async #ifLevel(peerId: string): Promise<string | null> {
    const [level, written] = await Promise.all([
      this.#levelPeers.positionAt(peerId),
      this.positions.written(),
    ])
    return level === null || written === null ? null : laterPosition(written, level)
  }

  /** Whether each read at a copy has to wait for the primary's position. It holds for an epoch. */
  asksPrimary(peerId: string, level: ReadLevel): boolean {
    const { copies } = this.#deps
    const copy = copies.isReplicated ? copies.copyAt(peerId) : null
    return (
      copy?.hasPositions === true && !copy.isPrimary && this.positions.needsPrimary(peerId, level)
    )
  }

  /**
   * Calls back later with the position that a read's level requires, if the copy has it or gets it
   * within a moment. One answer of the primary releases all reads whose copies are known to be
   * level.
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
   * Whether a read may wait for the check under way, and share the next one with other reads. That
   * saves an overloaded host most of the work, but is too slow with a far or a silent server.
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

  /** Returns the required position if the copy has it, or gets it within a moment. */
  async #ifReached(peerId: string, required: Promise<string | null>): Promise<string | null> {
    const position = await required
    if (position === null || this.progress.hasReached(peerId, position)) return position
    if (await this.isTooFarBehind(peerId, position)) return null
    return (await this.reaches(peerId, position)) ? position : null
  }

  /**
   * While a PostgreSQL primary is down, a `latest` read must still see all that it has reported,
   * and all that any replica could have shown. So this also notes the replica of each such read.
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
    // It is not asked again, because it would hold up every read.
    else if (this.#used.delete(peerId)) dropOldest(this.#silent.add(peerId), USED_MAX)
    const floor = positions.lastOfPrimary
    if (floor === '' ? !positions.isSuperseded(replayed) : isSameTimeline(floor, replayed))
      positions.lastOfPrimary = laterPosition(floor, replayed)
  }

  /** The primary may have crashed or moved, and then writes the unsent end of its log anew. */
  handleEpoch(): void {
    this.positions.handleEpoch()
    this.progress.handleEpoch()
    this.#levelPeers.forget()
    this.gate.handleEpoch()
    this.standbys.handleEpoch()
    this.receipts.handleEpoch()
  }

  /** Call it when a server may have restarted, since it then replays a part of its log again. */
  forget(peerId: string): void {
    this.progress.forget(peerId)
    this.#seen.forget(peerId)
    this.#lagWaits.forget(peerId)
    if (!this.#used.has(peerId) || !this.#deps.isPrimaryUp()) return
    // The primary's next answer covers what the replica has shown.
    this.#used.delete(peerId)
    this.positions.handleSeen()
  }

  stop(): void {
    this.positions.stop()
    this.#seen.stop()
    this.#lagWaits.stop()
    this.receipts.stop()
  }

  /** Whether the primary is down, and nobody can say what reads at other copies have seen. */
  hasLostSightAt(peerId: string): boolean {
    const isOtherSilent = this.#silent.size > Number(this.#silent.has(peerId))
    const isUnknown = this.positions.hasUncovered || isOtherSilent || this.#ofReplicas.isOverdue
    return (isUnknown || this.#deps.hasRestarted?.() === true) && !this.#deps.isPrimaryUp()
  }

  /** Returns the record of a connection. All queries without one share a record. */
  recordOf(connection: object = this): ClientRecord {
    let record = this.#clients.get(connection)
    if (record === undefined) this.#clients.set(connection, (record = new ClientRecord()))
    return record
  }

  /** Call it once after a restart of this node, when a primary at another place answers. */
  handleRestart(): void {
    this.#seen.handleRestart()
    if (this.#deps.local() === null) this.positions.handleSeen()
  }

  /** Adds what a client may have read before this node restarted to its record. */
  inherit(client: ClientRecord): void {
    this.#seen.inherit(client)
  }

  /** Call it when a copy has answered a read of a client, before the client hears of it. */
  handleRead(client: ClientRecord, peerId: string): void {
    const { self, copies, local } = this.#deps
    // At a node without a copy, only reads whose hints rule the primary out are compared.
    this.#seen.asksAhead = this.#hasCompared || local() !== null
    // A read that leaves this node must have the local copy's state in any case.
    if (peerId !== self.peerId && copies.copyAt(peerId)?.hasPositions === true)
      this.#seen.handleRead(client, peerId)
  }

  /** Whether a copy may lack what a client has read at others. Null if it surely does not. */
  lacksSeen(client: ClientRecord, peerId: string, level: ReadLevel): Promise<boolean> | null {
    if (this.#deps.copies.copyAt(peerId)?.isPrimary === true) return this.primaryLacksSeen(client)
    if (level === 'strong' || (level === 'latest' && this.#deps.isPrimaryUp())) return null
    if (level !== 'latest') this.#hasCompared = true
    if (this.#seen.isKnownAt(client, peerId)) return null
    return this.#seen.isMissingAt(client, peerId)
  }

  /** The same for the primary, which shows a commit only once its standbys have confirmed it. */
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
    // A follower is not held to the floor, because it gets nothing more from a source that is down.
    const floor = this.positions.lastOfPrimary
    if (this.progress.hasReached(peerId, floor)) return false
    return this.progress.isLagging(peerId) || !(await this.reaches(peerId, floor))
  }

  /** Whether the copy at a node has a position, or gets it within a moment. */
  async reaches(peerId: string, position: string): Promise<boolean> {
    if (position === '' || this.#deps.copies.copyAt(peerId)?.isPrimary === true) return true
    return await this.progress.reaches(peerId, position)
  }

  /**
   * Whether a read should go elsewhere at once, instead of waiting for a replica to reach its
   * position. A follower is never ruled out, since a read there waits only for its own tables.
   */
  async isTooFarBehind(peerId: string, position: string): Promise<boolean> {
    const { progress } = this
    if (progress.hasReached(peerId, position) || !this.isLagging(peerId)) return false
    return !(await progress.glance(peerId, position))
  }

  /** Whether a replica is known to be silent or too far behind for a read, without a question. */
  isRuledOut(peerId: string, level: ReadLevel): boolean {
    if (this.silence.isSilent(peerId)) return true
    if (!this.isLagging(peerId)) return false
    const position = this.knownRequiredAt(peerId, level) ?? this.positions.lastOfPrimary
    if (this.progress.hasReached(peerId, position)) return false
    this.progress.probe(peerId, position)
    return true
  }

  /**
   * Returns how long a read can expect to wait for commits at a PostgreSQL replica. A read at a
   * follower waits only for its own tables, which shows in the time of that statement.
   */
  lagWaitMs(peerId: string, level: ReadLevel): number {
    const copy = this.#deps.copies.copyAt(peerId)
    const isReplica = copy?.engineKind === 'postgres' && !copy.isPrimary && copy.hasPositions
    if (level === 'eventual' || !isReplica || !this.#deps.isPrimaryUp()) return 0
    // At the level `node`, a read that turns to the primary raises what all later reads must see.
    // They would then stay there, and fail with it.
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
