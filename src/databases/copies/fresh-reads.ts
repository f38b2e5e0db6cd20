/**
 * Tracks the log position that each read of a database must see, and how far each copy has
 * replicated. gate.ts uses both to decide whether a read may run at a copy.
 */
import { background } from '../../base/background.ts'
import type { ReadLevel } from '../../base/core/consistency.ts'
import { RecentMap } from '../../base/core/recent-map.ts'
import { FAR_MS, SharedQuestion, type Finish } from '../../base/time/shared-question.ts'
import { laterPosition } from '../../query-protocol/core/position.ts'
import type { Copy } from './copy.ts'
import { Gate, type StandingDemand } from './gate.ts'
import { LagWaits } from './lag-waits.ts'
import { LevelChecks } from './level-checks.ts'
import { LevelPeers } from './level-peers.ts'
import { Outage, type OutageDeps } from './outage/outage.ts'
import { ReadPositions, type ReadPositionsDeps } from './read-positions.ts'
import { ReplicaProgress } from './replica-progress.ts'
import { SilentReplicas } from './silent-replicas.ts'
import { SynchronousStandbys } from './synchronous-standbys.ts'
import { WriteReceipts } from './write-receipts.ts'

const CHECKS_MAX = 64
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
  readonly outage: Pick<OutageDeps, 'database' | 'way' | 'ownCopies' | 'census' | 'askMember'>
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
  readonly outage: Outage
  readonly #lagWaits: LagWaits
  readonly #levelPeers: LevelPeers
  /**
   * By peer: the check that the peer has caught up with the local replica. Reads that are forwarded
   * to that peer share the check.
   */
  readonly #checks = new RecentMap<string, SharedQuestion<string>>(CHECKS_MAX)
  /** Whether reads leave the local copy because it is slow or sick. Routing sets this. */
  isLocalInDoubt = (): boolean => false

  constructor(deps: FreshReadsDeps) {
    this.#deps = deps
    const { copies, self, isPrimaryUp, clock } = deps
    this.outage = new Outage({
      ...deps.outage,
      self,
      isSuperseded: (position) => this.positions.isSuperseded(position),
      lagsBehindLivePrimary: (peerId) => isPrimaryUp() && this.isBehind(peerId),
      clock,
    })
    this.positions = new ReadPositions({
      ...deps,
      onAnswered: () => this.outage.handleReached(),
      onLate: () => this.outage.prepare(),
    })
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
    this.gate = new Gate({ reads: this, copyAt: (peerId) => copies.copyAt(peerId), clock })
    this.standbys = new SynchronousStandbys({
      primary: () => {
        const copy = deps.primaryCopy?.()
        return copy?.engineKind === 'postgres' ? copy : null
      },
      nearestReplica: () => deps.nearestReplica?.() ?? null,
      clock,
    })
    this.receipts = new WriteReceipts({
      history: () => this.history,
      ask: () => this.lasting(this.positions.written()),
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
    const { copies } = this.#deps
    const copy = copies.copyAt(peerId)
    if (!copies.isReplicated || copy?.isPrimary === true) return ''
    // As when the source is down, the follower has the last data that anybody can give.
    if (level !== 'strong' && copy?.engine?.failover?.isSourceEmptied?.() === true) return ''
    const known = this.positions.known(peerId, level)
    return known === '' || copy?.hasPositions === true ? known : null
  }

  /**
   * Returns the log position that the copy at `peerId` must have for a read that arrived before
   * this call. Empty if the copy may answer as it is; null if it may not answer. Never rejects.
   */
  async requiredAt(peerId: string, level: ReadLevel): Promise<string | null> {
    const known = this.knownRequiredAt(peerId, level)
    if (known !== null || this.#deps.copies.copyAt(peerId)?.hasPositions !== true) return known
    if (level === 'latest') {
      const position = this.outage.isUnreached ? null : await this.positions.required(peerId, level)
      return position ?? (await this.#withoutPrimary(peerId))
    }
    return (
      (this.#sparesLocal(peerId, level) ? await this.#ifLevel(peerId) : null) ??
      (await this.#required(peerId, level))
    )
  }

  /** The same at the default level, after the primary has given this node no position. */
  async #withoutPrimary(peerId: string): Promise<string | null> {
    const { primary, isPrimaryUp } = this.#deps
    // Such a primary tells nobody a position, and answers the read itself.
    if (primary() === null && isPrimaryUp()) return null
    return await this.outage.requiredAt(peerId)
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
    if (level === 'eventual' || !this.#leavesLocalReplica(peerId, 'node')) return false
    if (this.positions.isPrimaryFar || this.outage.isUnreached) return false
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
    if (this.outage.isUnreached) return waitFor(this.requiredAt(peerId, level))
    this.positions.whenCommitted((position) => {
      if (position === null)
        waitFor(level === 'latest' ? this.#withoutPrimary(peerId) : this.requiredAt(peerId, level))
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
    this.#lagWaits.forget(peerId)
  }

  stop(): void {
    this.positions.stop()
    this.outage.stop()
    this.#lagWaits.stop()
    this.receipts.stop()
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

  /** Whether a copy that still counts as up has stopped answering, so that reads avoid it. */
  isFrozen(peerId: string): boolean {
    const isPrimary = this.outage.isDown && peerId === this.#deps.primary()?.peerId
    return isPrimary ? this.#deps.isPrimaryUp() : this.silence.isSilent(peerId)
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
