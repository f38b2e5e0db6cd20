/** Drives the primary's machine, and holds its writes and strong reads until they are confirmed. */
import { background } from '../../../base/background.ts'
import { errorMessage, MeshError } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { Changes } from '../../../base/time/changes.ts'
import { type Clock, waitAtMost } from '../../../base/time/clock.ts'
import { MachineTimer } from '../../../base/time/machine-timer.ts'
import type { RemoteEngine } from '../../../engines/processes/remote-engine.ts'
import { OUTCOME_WAIT_MS } from '../../../query-protocol/write-outcome.ts'
import type { CopyProblemView } from '../../views.ts'
import { handoverError, OtherFileFault } from '../follow-error.ts'
import type { Source } from '../source/source.ts'
import type { RecordRequest } from './core/known-record.ts'
import {
  LEASE_MS,
  type NamedNode,
  NO_POLICY,
  type Policy,
  type WriterRecord,
} from './core/record.ts'
import { byFitness } from './core/succession.ts'
import { type RoundOutcome, LeaseMachine } from './core/lease-machine.ts'
import { FaultWatch } from './fault-watch.ts'
import { FirstStart } from './first-start.ts'
import { ABOUT_VOTERS } from './options.ts'
import { Shipper } from './shipper.ts'
import { StoredRecord } from './stored-record.ts'
import { SyncLink } from './sync-link.ts'
import type { TakeoverMesh } from './types.ts'

/** Longer than a round may take, and than unlisting a follower after that. */
const WRITE_WAIT_MS = 40_000
/** A commit waits this long for a lease that has run out. */
const LAPSED_WAIT_MS = 5_000
/** A stopped commit gives up just before its client does, so that the client learns the cause. */
const STOPPED_WAIT_MS = OUTCOME_WAIT_MS - 250
const READ_WAIT_MS = 3_000
/** After its source has failed to give a state, a follower may need this long to ask again. */
const ASKS_AGAIN_MS = 5_000
const FAULT_CHECK_MS = 1_000
const COMMAND_WAIT_MS = 7_000

export interface WriterLeaseDeps {
  readonly database: string
  readonly source: Source
  readonly engine: () => RemoteEngine | null
  /** See `LeaseStart.policy`. */
  readonly policy: Policy | null
  /** Called when `hold` has changed. */
  readonly onChange: () => void
  readonly clock: Clock
  readonly log: Log
}

interface Running {
  readonly machine: LeaseMachine
  readonly timer: MachineTimer
  readonly stored: StoredRecord
  readonly mesh: TakeoverMesh
}

export class WriterLease {
  readonly #deps: WriterLeaseDeps
  readonly #closing = new AbortController()
  readonly #changes: Changes
  /** Null if the primary may have had a record at its start, and so may have been replaced. */
  readonly #first: FirstStart | null
  readonly #faults: FaultWatch
  #mesh: TakeoverMesh | null = null
  #commanded: Policy | null = null
  #starting: Promise<void> | null = null
  #running: Running | null = null
  #shipper: Shipper | null = null
  #candidates: readonly NamedNode[] = []
  #announced: string | null
  #listed: string | null = null
  #followerFailure = 'it is down'
  #releasing: Promise<unknown> | null = null
  #fault: MeshError | null = null
  #hasWritten = false

  constructor(deps: WriterLeaseDeps) {
    this.#deps = deps
    this.#changes = new Changes(deps.clock)
    const shared = { ...deps, signal: this.#closing.signal, onChange: () => this.#advance() }
    const isFirst = deps.source.history.isAgreed !== true
    this.#first = isFirst ? new FirstStart({ ...shared, policy: () => this.policy }) : null
    const hasSuccessor = (): boolean => this.policy.isAutomatic && this.#candidates.length > 0
    this.#faults = new FaultWatch({ ...shared, hasSuccessor })
    this.#announced = this.hold
  }

  get policy(): Policy {
    return this.#running?.machine.policy ?? this.#commanded ?? this.#deps.policy ?? NO_POLICY
  }

  get record(): WriterRecord | null {
    return this.#running?.machine.record ?? null
  }

  get deposedBy(): WriterRecord | null {
    return this.#running?.machine.deposedBy ?? null
  }

  get hasLease(): boolean {
    return this.#deps.clock.nowMs() < (this.#running?.machine.leaseUntilMs ?? -Infinity)
  }

  /** Whether a follower may have taken over by itself. A synchronous one waits for no lease. */
  get mayBeReplaced(): boolean {
    return this.policy.isAutomatic && !this.#isFree && (this.policy.isSynchronous || !this.hasLease)
  }

  /** Whether any write was let in. */
  get hasWritten(): boolean {
    return this.#hasWritten
  }

  /** Why this node cannot write, because of its file, its disk or its engine; null if it can. */
  get fault(): MeshError | null {
    return this.#fault
  }

  /** The error for all queries while the file is not the database that the mesh knows. */
  get wrongData(): MeshError | null {
    const { fault } = this.#deps.source
    return fault instanceof OtherFileFault ? fault : (this.#first?.nameTaken ?? null)
  }

  /** Why the copy must not present itself as the primary; null if it may. */
  get hold(): string | null {
    const { deposedBy } = this
    if (deposedBy !== null) return `${deposedBy.writer.name} has taken over its writes`
    const fault = this.wrongData ?? this.#fault
    if (fault !== null) return fault.message
    if (this.#first !== null) return this.#first.hold
    if (this.#running?.machine.hasClaimed === true) return null
    return 'coordination has not confirmed yet that it still has the writes'
  }

  /** Why the settings `failover` and `sync` are not in force; null if they are. */
  get unarmed(): string | null {
    return this.#first?.unarmed ?? null
  }

  /** Whether the record says that nobody takes over, so that this lease has no more use. */
  get isReleased(): boolean {
    return this.#running?.machine.isReleased === true
  }

  /** The error for a write that could not be acknowledged; null if it may begin. */
  get obstacle(): MeshError | null {
    const { database } = this.#deps
    const problem = this.writeProblem
    if (problem === null) return null
    const { reason, nextStep } = problem
    return new MeshError(
      'ERR_NOT_PRIMARY',
      `the primary of ${database} takes no writes: ${reason}`,
      {
        nextStep,
        details: { database, started: 'no' },
      },
    )
  }

  /** Why no write may begin; null if one may. */
  get writeProblem(): CopyProblemView | null {
    const { database, clock } = this.#deps
    const { unarmed, hold } = this
    const refuse = (reason: string, nextStep: string): CopyProblemView => ({ reason, nextStep })
    if (this.#isFree) return null
    const fault = this.wrongData ?? this.#faults.fault
    if (fault !== null) return refuse(fault.message, fault.nextStep)
    if (unarmed !== null)
      return refuse(hold ?? `it needs a synchronous follower, and ${unarmed}`, ABOUT_VOTERS)
    const obstacle =
      this.#running === null ? 'lease' : this.#running.machine.obstacle(clock.nowMs())
    if (obstacle === 'lease')
      return refuse(
        hold ?? 'its lease has run out, since no quorum answers',
        'Check the voters: rdb coordination:status.',
      )
    if (obstacle === null) return null
    return refuse(
      'it has no synchronous follower',
      `Start a follower. To write to one disk meanwhile, and lose those writes if it fails: rdb db:failover ${database} --without-follower continue.`,
    )
  }

  /** Connects the lease to the mesh. Further calls do nothing. */
  start(mesh: TakeoverMesh): void {
    this.#mesh ??= mesh
    this.#starting ??= this.#start(mesh)
    background(this.#starting)
  }

  /** Some agreed value has changed. */
  handleNews(): void {
    this.#running?.machine.handleNews(this.#deps.clock.nowMs())
    this.refresh()
  }

  /** Checks the file, the disk and the engine if the error of a statement may come from them. */
  handleError(error: unknown): void {
    if (this.#isFree || this.#isOver) return
    this.#faults.handleError(error)
    this.#advance()
  }

  /** Replaces the policy, whatever the settings of any node say. */
  command(policy: Policy): void {
    this.#commanded = policy
    this.#running?.machine.handlePolicy(policy)
    this.#advance()
  }

  /** Resolves when the record has the policy. @throws MeshError ERR_NO_COORDINATION */
  async untilAgreed(): Promise<void> {
    const isAgreed = (): boolean => this.#running?.machine.isPolicyAgreed === true
    await this.#changes.until(() => this.#isOver || isAgreed(), COMMAND_WAIT_MS)
    if (isAgreed() && !this.#isOver) return
    throw new MeshError(
      'ERR_NO_COORDINATION',
      `coordination has not confirmed the settings of ${this.#deps.database}: ${this.hold ?? this.unarmed ?? 'no quorum answers'}`,
      { nextStep: `They may still take effect. ${ABOUT_VOTERS}` },
    )
  }

  /** Goes on with the file in spite of `wrongData`. @throws MeshError */
  async acceptData(signal: AbortSignal): Promise<void> {
    const { database, source } = this.#deps
    if (source.fault instanceof OtherFileFault) {
      await this.#changes.until(() => this.#isOver, LEASE_MS, signal)
      signal.throwIfAborted()
      if (!this.#isOver) await source.acceptFile()
    } else if (this.#mesh !== null) await this.#first?.replaceNamesakes(this.#mesh, signal)
    await this.#changes.until(() => this.#isOver || this.hold === null, COMMAND_WAIT_MS, signal)
    if (this.hold === null) return
    throw handoverError(
      `this node does not have the writes of ${database}: ${this.hold}`,
      ABOUT_VOTERS,
    )
  }

  /** Call it when a member or the engine may have changed. */
  refresh(): void {
    const { identity } = this.#deps.source.history
    const mesh = this.#running?.mesh
    const allowed = mesh?.followers(identity).filter(({ peerId }) => mesh.mayTakeWrites(peerId))
    this.#candidates = allowed?.sort(byFitness) ?? []
    this.#advance()
  }

  /** Waits until a write may begin. @throws MeshError ERR_NOT_PRIMARY */
  async admit(withinMs: number, signal?: AbortSignal): Promise<void> {
    await this.#changes.until(() => this.#isOver || this.obstacle === null, withinMs, signal)
    const { obstacle } = this
    if (obstacle !== null) throw obstacle
    this.#hasWritten = true
  }

  /**
   * Waits until all commits so far may be acknowledged.
   * @param isInTransaction ends the wait as soon as the follower needs a checkpoint, because the
   * caller's open transaction may prevent that checkpoint
   * @param signal shortens the wait to the time for which a client awaits a stopped write
   * @throws MeshError ERR_QUERY_AMBIGUOUS
   */
  async confirmWrite(isInTransaction = false, signal?: AbortSignal): Promise<void> {
    const { database, source, clock } = this.#deps
    const untilMs = clock.nowMs() + WRITE_WAIT_MS
    await this.#checkFile()
    const isSafe = this.#want((machine, nowMs, round) => machine.mayAcknowledge(nowMs, round))
    let stoppedMs = Infinity
    const limitMs = (): number => {
      const leaseUntilMs = this.#running?.machine.leaseUntilMs ?? -Infinity
      const lapsedMs = Math.max(leaseUntilMs, untilMs - WRITE_WAIT_MS)
      return Math.min(untilMs, lapsedMs + LAPSED_WAIT_MS, stoppedMs + STOPPED_WAIT_MS)
    }
    const isInVain = (): boolean =>
      this.#isOver ||
      (isInTransaction && source.awaitsCheckpoint && this.#running?.machine.awaited !== null)
    while (!isSafe()) {
      const isStopped = signal?.aborted === true
      if (isStopped) stoppedMs = Math.min(stoppedMs, clock.nowMs())
      if (isInVain() || clock.nowMs() >= limitMs()) {
        const reason = this.hold ?? 'neither its follower nor its lease has confirmed that'
        throw new MeshError(
          'ERR_QUERY_AMBIGUOUS',
          `the primary of ${database} has committed the write, but ${reason}, so it may be lost`,
        )
      }
      await this.#changes.until(
        () => isInVain() || isSafe(),
        limitMs() - clock.nowMs(),
        isStopped ? undefined : signal,
      )
    }
  }

  /** Whether this is still the primary, and no takeover can lose what was committed so far. */
  async confirmRead(signal?: AbortSignal): Promise<boolean> {
    if (this.unarmed !== null) return this.hold === null
    await this.#checkFile()
    const isSafe = this.#want((machine, nowMs, round) => machine.isConfirmed(nowMs, round))
    await this.#changes.until(() => this.#isOver || isSafe(), READ_WAIT_MS, signal)
    return isSafe()
  }

  /** Whether a peer may have a state that was just taken: none gets ahead of the awaited one. */
  async mayPublish(peerId: string | undefined, signal: AbortSignal): Promise<boolean> {
    const awaited = this.#running?.machine.awaited ?? null
    return awaited === null || awaited.peerId === peerId || (await this.confirmRead(signal))
  }

  async close(): Promise<void> {
    this.#closing.abort()
    this.#running?.timer.stop()
    this.#shipper?.link.close()
    this.#changes.notify()
    await Promise.all([this.#starting, this.#releasing])
  }

  get #isOver(): boolean {
    return this.deposedBy !== null || this.#closing.signal.aborted
  }

  /** Whether no record lets anybody take over, and no setting holds writes back. */
  get #isFree(): boolean {
    if (this.unarmed !== null) return this.hold === null && !this.policy.blocksAlone
    return this.isReleased
  }

  /** Checks that the file was not replaced. With a synchronous follower, each round does that. */
  async #checkFile(): Promise<void> {
    if (!this.#isFree && this.#running?.machine.awaited === null)
      await this.#deps.source.checkHeaders()
  }

  /** Begins a round. Returns a test for its end. */
  #want(isDone: (machine: LeaseMachine, nowMs: number, round: number) => boolean): () => boolean {
    // Before the machine runs, its first round will do.
    const round = this.#running?.machine.wantRound() ?? 1
    this.#advance()
    return () =>
      this.#isFree ||
      (this.#running !== null && isDone(this.#running.machine, this.#deps.clock.nowMs(), round))
  }

  async #start(mesh: TakeoverMesh): Promise<void> {
    const { database, source, policy, clock } = this.#deps
    const { identity, epoch } = source.history
    const stored = new StoredRecord(database, identity, mesh)
    await this.#first?.run(mesh)
    if (this.#closing.signal.aborted) return
    const { peerId, name } = mesh.self
    const machine = new LeaseMachine({ self: { peerId, name }, epoch, policy })
    if (this.#commanded !== null) machine.handlePolicy(this.#commanded)
    const timer = new MachineTimer(clock, machine, () => this.refresh())
    this.#running = { machine, timer, stored, mesh }
    this.refresh()
  }

  #advance(): void {
    const running = this.#running
    if (this.#closing.signal.aborted) return
    if (running !== null) this.#drive(running)
    this.#announce()
    this.#changes.notify()
  }

  #drive(running: Running): void {
    const { machine, timer } = running
    if (!this.#isFree && !this.#isOver) this.#faults.refresh()
    this.#noteFault(machine)
    const effects = machine.next(this.#deps.clock.nowMs(), this.#candidates)
    if (this.#shipper !== null && this.#shipper.link.peerId !== machine.shipsTo) this.#unlink()
    for (const effect of effects)
      background(
        effect.kind === 'round' ? this.#ship(running, effect) : this.#askRecord(running, effect),
      )
    timer.rearm()
  }

  /** Gives up the writes until the fault has passed, or another node has taken over. */
  #noteFault(machine: LeaseMachine): void {
    const { database, clock, log } = this.#deps
    const fault = this.#isFree ? null : this.#faults.fault
    const isNews = (fault === null) !== (this.#fault === null)
    this.#fault = fault
    if (!isNews || this.#isOver) return
    machine.handleFault(fault !== null)
    machine.handleNews(clock.nowMs())
    if (fault === null) log.info({ database }, `This node can write ${database} again.`)
    else
      log.error({ database }, `${fault.message}. This node takes no more writes. ${fault.nextStep}`)
  }

  #announce(): void {
    if (this.hold === this.#announced) return
    this.#announced = this.hold
    this.#deps.onChange()
  }

  async #askRecord({ machine, stored }: Running, request: RecordRequest): Promise<void> {
    const { clock, source, engine } = this.#deps
    const answer = await stored.ask(request, this.#closing.signal)
    if (this.#closing.signal.aborted) return
    machine.handleRecord(clock.nowMs(), answer)
    this.refresh()
    if (machine.hasClaimed && machine.deposedBy === null) this.#logFollower(machine)
    // If this fails, the next start asks the record again.
    if (machine.isReleased)
      this.#releasing ??= Promise.allSettled([
        source.setAgreed(false),
        engine()?.commitSchemaAlone(false),
      ])
  }

  async #ship(
    { machine, mesh }: Running,
    { round, to }: { readonly round: number; readonly to: NamedNode },
  ): Promise<void> {
    const shipper = (this.#shipper ??= new Shipper({
      ...this.#deps,
      link: new SyncLink(to.peerId, mesh),
    }))
    let outcome: RoundOutcome = 'arrived'
    try {
      await shipper.ship()
    } catch (error) {
      if (this.#shipper === shipper) {
        this.#followerFailure = errorMessage(error)
        this.#unlink()
      }
      outcome = await this.#explainFailure()
    }
    machine.handleRound(this.#deps.clock.nowMs(), round, outcome)
    this.#advance()
  }

  /** Finds out whether a round has failed because of this node. */
  async #explainFailure(): Promise<RoundOutcome> {
    const { source, clock } = this.#deps
    if (!this.#isOver) await waitAtMost(clock, FAULT_CHECK_MS, source.check())
    const isOwn = this.#faults.fault !== null || clock.nowMs() - source.failedAtMs < ASKS_AGAIN_MS
    return isOwn ? 'delayed' : 'failed'
  }

  #unlink(): void {
    this.#shipper?.link.close()
    this.#shipper = null
  }

  #logFollower({ record, policy }: LeaseMachine): void {
    const { database, log } = this.#deps
    const before = this.#listed
    const listed = record?.follower?.name ?? null
    this.#listed = listed
    if (listed === before) return
    if (listed !== null) {
      this.#followerFailure = 'it is down'
      log.info({ database }, `${listed} is the synchronous follower of ${database}.`)
    } else if (policy.isSynchronous)
      log.warn(
        { database },
        `${before} is no longer the synchronous follower of ${database}: ${this.#followerFailure}. Until there is another, writes ${policy.blocksAlone ? 'wait' : 'go on'}, and nobody takes over by itself.`,
      )
  }
}
