/** Drives the primary's machine, and holds its writes and strong reads until they are confirmed. */
import { background } from '../../../base/background.ts'
import { errorMessage, MeshError } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { Changes } from '../../../base/time/changes.ts'
import { type Clock, pause, waitAtMost } from '../../../base/time/clock.ts'
import { MachineTimer } from '../../../base/time/machine-timer.ts'
import type { Source } from '../source/source.ts'
import type { RecordRequest } from './core/known-record.ts'
import { type NamedNode, NO_POLICY, type Policy, type WriterRecord } from './core/record.ts'
import { byFitness } from './core/succession.ts'
import { type RoundOutcome, LeaseMachine } from './core/lease-machine.ts'
import { ABOUT_VOTERS, refusalOf } from './options.ts'
import { Shipper } from './shipper.ts'
import { StoredRecord } from './stored-record.ts'
import { SyncLink } from './sync-link.ts'
import type { TakeoverMesh } from './types.ts'

const ARMING_POLL_MS = 500
/** Most obstacles pass sooner, as while the nodes start. */
const LOGGED_AFTER_MS = 5_000
/** Longer than a round may take, and than unlisting a follower after that. */
const WRITE_WAIT_MS = 40_000
/** A commit waits this long for a lease that has run out. */
const LAPSED_WAIT_MS = 5_000
const READ_WAIT_MS = 3_000
/** After its source has failed to give a state, a follower may need this long to ask again. */
const ASKS_AGAIN_MS = 5_000
const FAULT_CHECK_MS = 1_000

export interface WriterLeaseDeps {
  readonly database: string
  readonly source: Source
  /** Null keeps the policy of the record. */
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
  /** Whether the primary had no record at its start, so that nobody can have replaced it. */
  readonly #isFirst: boolean
  #starting: Promise<void> | null = null
  #running: Running | null = null
  #shipper: Shipper | null = null
  #candidates: readonly NamedNode[] = []
  #unarmed = 'this node has just started'
  #announced: string | null
  #listed: string | null = null
  #followerFailure = 'it is down'
  #isReleasing = false
  #isFaulty = false
  #hasWritten = false

  constructor(deps: WriterLeaseDeps) {
    this.#deps = deps
    this.#changes = new Changes(deps.clock)
    this.#isFirst = deps.source.history.isAgreed !== true
    this.#announced = this.hold
  }

  get policy(): Policy {
    return this.#running?.machine.policy ?? this.#deps.policy ?? NO_POLICY
  }

  get record(): WriterRecord | null {
    return this.#running?.machine.record ?? null
  }

  get deposedBy(): WriterRecord | null {
    return this.#running?.machine.deposedBy ?? null
  }

  /** Whether any write was let in. */
  get hasWritten(): boolean {
    return this.#hasWritten
  }

  /** Why the copy must not present itself as the primary; null if it may. */
  get hold(): string | null {
    const { deposedBy } = this
    if (deposedBy !== null) return `${deposedBy.writer.name} has taken over its writes`
    if (this.#isFaulty) return this.#deps.source.fault?.message ?? 'its file is being checked'
    if (this.#isFirst || this.#running?.machine.hasClaimed === true) return null
    return 'coordination has not confirmed yet that it still has the writes'
  }

  /** Why the settings `failover` and `sync` are not in force; null if they are. */
  get unarmed(): string | null {
    return this.#deps.source.history.isAgreed === true || !this.#isFirst ? null : this.#unarmed
  }

  /** The error for a write that could not be acknowledged; null if it may begin. */
  get obstacle(): MeshError | null {
    const { database, clock } = this.#deps
    const { unarmed, hold } = this
    const refuse = (reason: string, nextStep: string): MeshError =>
      new MeshError('ERR_NOT_PRIMARY', `the primary of ${database} takes no writes: ${reason}`, {
        nextStep,
        details: { database, started: 'no' },
      })
    if (this.#isFree) return null
    if (unarmed !== null)
      return refuse(`it needs a synchronous follower, and ${unarmed}`, ABOUT_VOTERS)
    const obstacle =
      this.#running === null ? 'lease' : this.#running.machine.obstacle(clock.nowMs())
    const { fault } = this.#deps.source
    if (fault !== null) return refuse(fault.message, fault.nextStep)
    if (obstacle === 'lease')
      return refuse(hold ?? 'its lease has run out, since no quorum answers', ABOUT_VOTERS)
    if (obstacle === null) return null
    return refuse(
      'it has no synchronous follower',
      `Start a follower, or serve ${database} with withoutFollower=continue.`,
    )
  }

  /** Connects the lease to the mesh. Further calls do nothing. */
  start(mesh: TakeoverMesh): void {
    this.#starting ??= this.#start(mesh)
    background(this.#starting)
  }

  /** Some agreed value has changed. */
  handleNews(): void {
    this.#running?.machine.handleNews(this.#deps.clock.nowMs())
    this.refresh()
  }

  /** Call it when a member may have changed. */
  refresh(): void {
    const { identity } = this.#deps.source.history
    const mesh = this.#running?.mesh
    const allowed = mesh?.followers(identity).filter(({ peerId }) => mesh.mayTakeWrites(peerId))
    this.#candidates = allowed?.sort(byFitness) ?? []
    this.#advance()
  }

  /** Waits until a write may begin. @throws MeshError ERR_NOT_PRIMARY */
  async admit(withinMs: number): Promise<void> {
    await this.#changes.until(() => this.#isOver || this.obstacle === null, withinMs)
    const { obstacle } = this
    if (obstacle !== null) throw obstacle
    this.#hasWritten = true
  }

  /** Waits until all commits so far may be acknowledged. @throws MeshError ERR_QUERY_AMBIGUOUS */
  async confirmWrite(): Promise<void> {
    const { database, clock } = this.#deps
    const untilMs = clock.nowMs() + WRITE_WAIT_MS
    const isSafe = this.#want((machine, nowMs, round) => machine.mayAcknowledge(nowMs, round))
    const limitMs = (): number => {
      const leaseUntilMs = this.#running?.machine.leaseUntilMs ?? -Infinity
      return Math.min(untilMs, Math.max(leaseUntilMs, untilMs - WRITE_WAIT_MS) + LAPSED_WAIT_MS)
    }
    while (!isSafe()) {
      if (this.#isOver || clock.nowMs() >= limitMs()) {
        const reason = this.hold ?? 'neither its follower nor its lease has confirmed that'
        throw new MeshError(
          'ERR_QUERY_AMBIGUOUS',
          `the primary of ${database} has committed the write, but ${reason}, so it may be lost`,
        )
      }
      await this.#changes.until(() => this.#isOver || isSafe(), limitMs() - clock.nowMs())
    }
  }

  /** Whether this is still the primary, and no takeover can lose what was committed so far. */
  async confirmRead(signal?: AbortSignal): Promise<boolean> {
    if (this.unarmed !== null) return true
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
    await this.#starting
  }

  get #isOver(): boolean {
    return this.deposedBy !== null || this.#closing.signal.aborted
  }

  /** Whether no record lets anybody take over, and no setting holds writes back. */
  get #isFree(): boolean {
    if (this.unarmed !== null) return !this.policy.blocksAlone
    return this.#running?.machine.isReleased === true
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
    if (this.#isFirst) await this.#arm(mesh, stored)
    if (this.#closing.signal.aborted) return
    const { peerId, name } = mesh.self
    const machine = new LeaseMachine({ self: { peerId, name }, epoch, policy })
    const timer = new MachineTimer(clock, machine, () => this.refresh())
    this.#running = { machine, timer, stored, mesh }
    this.refresh()
  }

  /** Waits for coordination, then notes on disk that a record may exist. */
  async #arm(mesh: TakeoverMesh, stored: StoredRecord): Promise<void> {
    const { database, source, clock, log } = this.#deps
    const { signal } = this.#closing
    const loggedAtMs = clock.nowMs() + LOGGED_AFTER_MS
    let logged = ''
    for (; !signal.aborted; await pause(clock, ARMING_POLL_MS, signal)) {
      try {
        const lack = this.policy.isAutomatic ? mesh.lackOfVoters() : null
        if (lack !== null) throw new Error(lack)
        await stored.ask({ kind: 'read' }, signal)
        signal.throwIfAborted()
        if (stored.failure !== null) throw stored.failure
        await source.setAgreed(true)
        return
      } catch (error) {
        this.#unarmed = errorMessage(error)
      }
      if (clock.nowMs() < loggedAtMs || logged === this.#unarmed) continue
      logged = this.#unarmed
      log.warn({ database }, `${refusalOf(this.policy, database, logged)}. ${ABOUT_VOTERS}`)
    }
  }

  #advance(): void {
    const running = this.#running
    if (running === null || this.#closing.signal.aborted) return
    const { machine, timer } = running
    if (this.#deps.source.fault !== null && !this.#isFaulty && !this.#isFree)
      background(this.#standAside(machine))
    const effects = machine.next(this.#deps.clock.nowMs(), this.#candidates)
    if (this.#shipper !== null && this.#shipper.link.peerId !== machine.shipsTo) this.#unlink()
    for (const effect of effects)
      background(
        effect.kind === 'round' ? this.#ship(running, effect) : this.#askRecord(running, effect),
      )
    timer.rearm()
    this.#changes.notify()
  }

  /** Gives up the writes until the file is sound again, or another node has taken over. */
  async #standAside(machine: LeaseMachine): Promise<void> {
    const { database, source, clock, log } = this.#deps
    const { message, nextStep } = source.fault ?? {}
    log.error({ database }, `${message}. This node takes no more writes. ${nextStep}`)
    this.#setFaulty(machine, true)
    while (!this.#isOver && source.fault !== null) {
      await pause(clock, FAULT_CHECK_MS, this.#closing.signal)
      if (!this.#isOver) await source.check()
    }
    if (this.#isOver) return
    log.info({ database }, `The file of ${database} is sound again.`)
    this.#setFaulty(machine, false)
    this.handleNews()
  }

  #setFaulty(machine: LeaseMachine, isFaulty: boolean): void {
    this.#isFaulty = isFaulty
    machine.handleFault(isFaulty)
    this.#announce()
  }

  #announce(): void {
    if (this.hold === this.#announced) return
    this.#announced = this.hold
    this.#deps.onChange()
  }

  async #askRecord({ machine, stored }: Running, request: RecordRequest): Promise<void> {
    const { clock, source } = this.#deps
    const answer = await stored.ask(request, this.#closing.signal)
    if (this.#closing.signal.aborted) return
    machine.handleRecord(clock.nowMs(), answer)
    this.refresh()
    if (machine.hasClaimed && machine.deposedBy === null) this.#logFollower(machine)
    this.#announce()
    if (!machine.isReleased || this.#isReleasing) return
    this.#isReleasing = true
    // If this fails, the next start asks the record again.
    await Promise.allSettled([source.setAgreed(false)])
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
    return clock.nowMs() - source.failedAtMs < ASKS_AGAIN_MS ? 'delayed' : 'failed'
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
