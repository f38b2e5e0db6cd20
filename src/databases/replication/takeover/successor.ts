/** Drives a follower's machine of takeover, and answers its primary and the other followers. */
import { background } from '../../../base/background.ts'
import { errorMessage } from '../../../base/errors.ts'
import { pause } from '../../../base/time/clock.ts'
import { MachineTimer } from '../../../base/time/machine-timer.ts'
import { withDeadline } from '../../../base/time/with-deadline.ts'
import type { StateVersion } from '../core/state.ts'
import type { Follower } from '../follower/follower.ts'
import { grantOf } from '../handover/saved-role.ts'
import type { Replica } from '../replica.ts'
import type { Frame } from '../wire/messages.ts'
import type { RecordRequest } from './core/known-record.ts'
import { isInForce, type WriterRecord } from './core/record.ts'
import { byFreshness, type Rival, yieldOf } from './core/succession.ts'
import { type SuccessorEffect, SuccessorMachine } from './core/successor-machine.ts'
import { inquire } from './inquiry.ts'
import { keepAside } from './keep-aside.ts'
import { promote } from './promote.ts'
import { Receiver } from './receiver.ts'
import { deposedIn } from './step-down.ts'
import { StoredRecord } from './stored-record.ts'
import { ANSWER_MS, askOnce } from './sync-link.ts'
import type { TakeoverMesh } from './types.ts'
import type { Answer, Question } from './wire.ts'

const RETRY_MS = 1_000

export interface SuccessorDeps {
  readonly replica: Replica
  readonly follower: Follower
  readonly identity: string
  readonly mesh: TakeoverMesh
}

export class Successor {
  readonly follower: Follower
  readonly identity: string
  readonly #deps: SuccessorDeps
  readonly #closing = new AbortController()
  readonly #machine: SuccessorMachine
  readonly #timer: MachineTimer
  readonly #stored: StoredRecord
  readonly #receiver: Receiver
  /** The promotion, or the copying of unmerged commits. */
  #work: Promise<void> | null = null
  #loggedFailure = ''
  #sparing: Promise<void> | null = null
  #isPromoting = false

  constructor(deps: SuccessorDeps) {
    const { replica, follower, identity, mesh } = deps
    const { peerId, name } = mesh.self
    this.follower = follower
    this.identity = identity
    this.#deps = deps
    this.#machine = new SuccessorMachine(mesh.clock.nowMs(), { peerId, name })
    this.#timer = new MachineTimer(mesh.clock, this.#machine, () => this.refresh())
    this.#stored = new StoredRecord(replica.database, identity, mesh)
    this.#receiver = new Receiver(replica.folder, follower)
  }

  get record(): WriterRecord | null {
    return this.#machine.record
  }

  get isForced(): boolean {
    return this.#machine.isForced
  }

  /** Whether the writer's node is up but gives no writes away, and this copy has all of them. */
  get mayReplaceWriter(): boolean {
    const { record, follower } = this
    const { mesh } = this.#deps
    if (record?.follower?.peerId !== mesh.self.peerId || follower.served?.epoch !== record.epoch)
      return false
    return mesh.statusOf(record.writer.peerId) === 'absent'
  }

  /** Begins or calls off a takeover that an operator has ordered. */
  force(isWanted: boolean): void {
    if (isWanted) this.#machine.force(this.#deps.mesh.clock.nowMs())
    else this.#machine.cancelForce()
    this.refresh()
  }

  /** Some agreed value has changed. */
  handleNews(): void {
    this.#machine.handleNews(this.#deps.mesh.clock.nowMs())
    this.refresh()
  }

  /** Call it when a member or the copy may have changed. */
  refresh(): void {
    if (this.#closing.signal.aborted) return
    const { follower, mesh } = this.#deps
    const { record } = this
    follower.isSynchronous = record?.follower?.peerId === mesh.self.peerId
    const held = this.#held
    const watched = this.#watched
    const writer = watched === undefined ? 'up' : mesh.statusOf(watched)
    // Without a known staleness, a follower does not take over by itself.
    const stalenessMs = follower.mayTakeOver === false ? null : follower.stalenessMs
    const observed = { held, writer, stalenessMs, isRefusing: follower.isRefusing }
    // A primary that has given up its lease would not notice a challenge.
    if (record !== null && !isInForce(record.policy)) this.#machine.cancelForce()
    for (const effect of this.#machine.next(mesh.clock.nowMs(), observed))
      background(this.#perform(effect))
    this.#timer.rearm()
    if (this.#work !== null || record === null) return
    if (this.#machine.isGranted(held)) this.#begin(this.#promote(record))
    else if (this.#isPromoting) this.#begin(this.#followAgain())
    else if (held !== null && held.epoch < record.epoch && follower.judgedEpoch < record.epoch)
      this.#begin(this.#yield(record, held))
  }

  /** @throws Error with the reason for a refusal */
  async answer(
    peerId: string,
    { message, bytes }: Frame<Exclude<Question, { type: 'reach' }>>,
  ): Promise<Answer> {
    if (message.type === 'poll') {
      const rival = this.#asRival()
      if (rival === null) throw new Error('it cannot take over')
      return { type: 'rival', ...rival }
    }
    const { mesh } = this.#deps
    const isWriter = peerId === (this.record?.writer.peerId ?? mesh.sourceInUse())
    if (!isWriter && peerId !== mesh.sourceInUse()) throw new Error('it follows another primary')
    if (this.follower.isRefusing) this.refresh()
    this.#checkFence()
    if (isWriter) this.#machine.handleHeard(mesh.clock.nowMs())
    if (!this.follower.store.hasSpare) await this.#makeSpare()
    const answer = await this.#receiver.receive(message, bytes)
    this.#checkFence()
    // The synchronous follower keeps its engine open, so that a takeover need not start one.
    this.#deps.replica.warmUp()
    return answer
  }

  /** Whether it has confirmed commits that its served state lacks, or cannot rule that out. */
  async hasUnservedCommits(): Promise<boolean> {
    const state = this.follower.store.served?.state
    if (state === undefined) return true
    const [tail] = await Promise.allSettled([this.#receiver.logAfter(state)])
    return tail.status === 'rejected' || tail.value.length > 0
  }

  async close(): Promise<void> {
    this.#closing.abort()
    this.#timer.stop()
    await this.#work
    await this.#receiver.close()
  }

  /** The served state, with the mark that its confirmed commits have. */
  get #held(): StateVersion | null {
    const { served } = this.follower
    if (served?.identity !== this.identity || served.mark === null) return null
    const logBytes = this.#receiver.place?.logBytes ?? served.mark.logBytes
    return { ...served, mark: { ...served.mark, logBytes } }
  }

  /** The PeerId of the writer, or of the taker to which this node has handed over as the writer. */
  get #watched(): string | undefined {
    const { replica, mesh } = this.#deps
    const writer = this.record?.writer.peerId
    if (writer !== mesh.self.peerId) return writer
    const grant = grantOf(replica.savedRole)
    // Otherwise the taker writes without asking the record.
    return grant?.history.isAgreed === true ? grant.peerId : undefined
  }

  /** A takeover would have to copy the whole file first, so no round is confirmed without it. */
  async #makeSpare(): Promise<void> {
    const { follower, mesh } = this.#deps
    this.#sparing ??= follower.seedSpare().finally(() => {
      this.#sparing = null
    })
    const timeoutError = (): Error => new Error('it is still making its spare copy')
    const sparing = this.#sparing
    await withDeadline({ clock: mesh.clock, timeoutMs: ANSWER_MS / 2, timeoutError }, () => sparing)
  }

  #checkFence(): void {
    if (this.#closing.signal.aborted) throw new Error('it has stopped following')
    if (this.#isPromoting || this.#machine.isFenced(this.follower.served))
      throw new Error('it is taking over the writes')
  }

  #perform(effect: SuccessorEffect): Promise<void> {
    if (effect.kind === 'poll') return this.#poll()
    return effect.kind === 'inquire' ? this.#inquire(effect.writer) : this.#askRecord(effect)
  }

  async #inquire(writer: string): Promise<void> {
    const { replica, mesh } = this.#deps
    const findings = await inquire({ type: 'reach', database: replica.database, writer }, mesh)
    // The primary can neither renew its lease nor unlist this follower through a leader that it
    // does not reach.
    const mayYield = findings !== 'unreached' && this.#machine.isStillSilent
    this.#machine.handleFindings(findings, mayYield && mesh.yieldLead())
    this.refresh()
  }

  async #askRecord(request: RecordRequest): Promise<void> {
    const { mesh } = this.#deps
    const answer = await this.#stored.ask(request, this.#closing.signal)
    this.#machine.handleRecord(mesh.clock.nowMs(), answer)
    this.refresh()
  }

  #asRival(): Rival | null {
    const { record, follower } = this
    const held = this.#held
    if (record === null || held === null || follower.stalenessMs === null) return null
    if (follower.mayTakeOver === false) return null
    const { epoch, sequence } = held
    return { ...this.#deps.mesh.contender(record.writer.peerId), epoch, sequence }
  }

  async #poll(): Promise<void> {
    const { replica, identity, mesh } = this.#deps
    const asked = mesh.followers(identity).map(async ({ peerId }) => {
      const question = { type: 'poll', database: replica.database } as const
      return { ...(await askOnce(peerId, mesh, question)), peerId }
    })
    // A follower that does not answer cannot take over either.
    const rivals = (await Promise.allSettled(asked)).flatMap((one) =>
      one.status === 'fulfilled' && one.value.type === 'rival' ? [one.value] : [],
    )
    const own = this.#asRival()
    const better = rivals.filter((rival) => own === null || byFreshness(rival, own) < 0)
    this.#machine.handlePoll(mesh.clock.nowMs(), better.length)
    this.refresh()
  }

  /** Work that fails is begun again by the next refresh. */
  #begin(work: Promise<void>): void {
    const { replica, mesh } = this.#deps
    const { database } = replica
    this.#work = work
      .catch(async (error: unknown) => {
        const failure = errorMessage(error)
        if (failure !== this.#loggedFailure && !replica.closing.aborted)
          mesh.log.warn(
            { database, err: error },
            `The takeover of ${database} does not advance here: ${failure}. Check the disk. It is tried again each second.`,
          )
        this.#loggedFailure = failure
        await pause(mesh.clock, RETRY_MS, this.#closing.signal)
      })
      .finally(() => {
        this.#work = null
        this.refresh()
      })
    background(this.#work)
  }

  async #promote(record: WriterRecord): Promise<void> {
    const { replica, follower, mesh } = this.#deps
    const { database } = replica
    const switchPoint = record.cuts.at(-1)
    if (switchPoint === undefined) throw new Error('the record names no takeover')
    this.#isPromoting = true
    await promote({ replica, follower, receiver: this.#receiver, switchPoint })
    this.#closing.abort()
    if (replica.source === null) return
    const note = replica.note === null ? '' : ` ${replica.note}`
    mesh.log.warn(
      { database, epoch: record.epoch },
      `This node has taken over the writes of ${database}, in epoch ${record.epoch}.${note}`,
    )
  }

  /** Another follower was forced to take over while this one could not finish. */
  async #followAgain(): Promise<void> {
    const { replica, follower } = this.#deps
    await replica.exclusively(follower, async () => {
      await follower.close()
      replica.becomeFollower(await replica.openFollower(), (closeEngine) => closeEngine())
    })
    this.#closing.abort()
  }

  /** Lets the copy follow a primary that has taken over, after saving what that one lacks. */
  async #yield(record: WriterRecord, held: StateVersion): Promise<void> {
    const { replica, follower, mesh } = this.#deps
    const verdict = yieldOf(record, held, deposedIn(replica))
    if (verdict?.keepsAside === true) await keepAside(replica, follower, mesh.log)
    if (verdict !== null) follower.yieldTo(record.epoch, verdict.isAhead)
    follower.judgedEpoch = record.epoch
  }
}
