/** The follower's side of a handover: performs the steps of core/handover.ts. */
import type { NamedNode } from '../takeover/core/record.ts'
import { background } from '../../../base/background.ts'
import { errorMessage, MeshError } from '../../../base/errors.ts'
import { pause, waitAtMost } from '../../../base/time/clock.ts'
import { chooseSource } from '../core/choose-peers.ts'
import { firstStep, nextStep, type TakerOutcome, type TakerStep } from '../core/handover.ts'
import type { History } from '../core/lineage.ts'
import type { StateVersion, State } from '../core/state.ts'
import { handoverError } from '../follow-error.ts'
import type { Follower } from '../follower/follower.ts'
import type { Replica } from '../replica.ts'
import type { Peers } from '../types.ts'
import type { Answer, Question } from '../wire/handover.ts'
import { PrimaryFile } from './primary-file.ts'
import { HOLD_MS, RETRY_MS, type SideDeps } from './side.ts'
import { grantOf, type Offer, offerOf } from './saved-role.ts'

export interface TakingDeps extends SideDeps {
  readonly peers: Peers
  readonly isStopping: () => boolean
  /** @throws MeshError */
  readonly ask: (peer: NamedNode, question: Question, signal: AbortSignal) => Promise<Answer>
}

/** Time for reaching a state of the giver, before and during the pause. */
const CATCH_UP_MS = 30_000
const LAST_STATE_MS = 5_000
const BUILD_ROUNDS = 3
/** A step that is repeated for this long is reported. It goes on all the same. */
const STUCK_MS = 10_000

interface Attempt {
  readonly giver: NamedNode
  readonly follower: Follower
  /** Whether writes may be lost that only a faulty file of the giver has. */
  readonly isForced?: boolean
  file?: PrimaryFile
  hasAskedToPause?: true
  paused?: { readonly id: string; readonly stamp: StateVersion }
  history?: History
  /** Why the handover is called off, or does not advance. */
  failure?: MeshError
  isOver?: true
}

export class Taking {
  readonly #deps: TakingDeps
  #attempt: Attempt | null = null
  /** Set while this copy takes over from a primary that cannot hand its writes over. */
  #takeover: { readonly untilMs: number } | null = null
  #running: Promise<void> = Promise.resolve()

  constructor(deps: TakingDeps) {
    this.#deps = deps
  }

  /** Completes or undoes the handover that the last run of this node has left open. */
  resume(): void {
    const { savedRole, follower } = this.#deps.replica
    const offer = offerOf(savedRole)
    if (offer !== null && follower !== null && this.#attempt === null)
      this.#begin({ giver: offer, follower }, true)
  }

  /**
   * Makes this copy the primary. Returns false if that takes longer: then repeat the call.
   * @throws MeshError ERR_HANDOVER, and what the giver answers
   */
  async take(isRepeat: boolean, isForced = false): Promise<boolean> {
    const { replica, clock } = this.#deps
    if (!isRepeat) this.#takeover = null
    const isBusy = this.#attempt !== null && this.#attempt.isOver !== true
    if (!isBusy && replica.role === 'primary') return true
    if (!isBusy && replica.successor?.mayReplaceWriter === true)
      this.#beginTakeover(replica.successor)
    if (!isBusy && this.#takeover !== null) return await this.#untilTakenOver(this.#takeover)
    const attempt =
      this.#attempt !== null && (isBusy || isRepeat)
        ? this.#attempt
        : this.#begin({ ...this.#check(), isForced })
    await waitAtMost(clock, HOLD_MS, this.#running)
    if (attempt.failure !== undefined) throw attempt.failure
    return attempt.isOver === true
  }

  /** Resolves when the giver's writes no longer wait for this copy. */
  async untilUnpaused(): Promise<void> {
    if (this.#attempt?.hasAskedToPause === true) await this.#running
  }

  /** @throws MeshError ERR_HANDOVER */
  #refuseIfStopping(): void {
    const { isStopping, self } = this.#deps
    if (isStopping()) throw handoverError(`${self.name} is stopping`, 'Choose another follower.')
  }

  async close(): Promise<void> {
    await this.#running
  }

  #beginTakeover(successor: NonNullable<Replica['successor']>): void {
    this.#takeover ??= { untilMs: this.#deps.clock.nowMs() + CATCH_UP_MS }
    successor.force(true)
  }

  /** Returns false if it takes longer. @throws MeshError ERR_HANDOVER */
  async #untilTakenOver({ untilMs }: { readonly untilMs: number }): Promise<boolean> {
    const { replica, database, self, clock, signal } = this.#deps
    await pause(clock, RETRY_MS, signal)
    const isDone = replica.role === 'primary'
    if (!isDone && clock.nowMs() < untilMs) return false
    this.#takeover = null
    if (isDone) return true
    replica.successor?.force(false)
    throw handoverError(
      `the takeover of ${database} at ${self.name} has not finished`,
      'Look at rdb coordination:status and the log of this node, and run the command again.',
    )
  }

  /** @throws MeshError ERR_HANDOVER; ERR_DATABASE_UNKNOWN for data files */
  #check(): Attempt {
    const { replica, database, self, peers } = this.#deps
    const follower = replica.follower
    if (replica.engine?.isReadOnly === true)
      throw new MeshError(
        'ERR_DATABASE_UNKNOWN',
        `${database} consists of data files, which take no writes, so there are none to move`,
        { nextStep: 'Change the files at their source. Its followers get them from there.' },
      )
    if (follower === null)
      throw handoverError(
        `${self.name} serves ${database} from a file of its own, and does not follow the primary`,
        `Run the command at a follower. rdb db:follow ${database} makes one.`,
      )
    const giver = chooseSource(peers.copies(), peers.sourceInUse())
    if (giver?.isUp !== true)
      throw handoverError(
        `${giver?.name ?? 'the node'} with the primary of ${database} is down or has stepped aside, and only a running primary can hand its writes over`,
        `Start or repair that node: it may have writes that no follower has. If it had failover=auto or sync=1, rdb db:promote ${database} --force takes over without it.`,
      )
    if (!giver.takesWrites)
      throw handoverError(
        `${giver.name} only reads ${database}, so there are no writes to move`,
        `Serve it with role=primary at ${giver.name} first.`,
      )
    const obstacle = follower.isRefusing ? follower.problem : replica.unready
    if (obstacle === null) return { giver, follower }
    throw handoverError(
      `${self.name} cannot take the writes: ${obstacle.message}`,
      `Run the command again when rdb db:nodes ${database} shows that this copy follows.`,
    )
  }

  #begin(attempt: Attempt, hasOffer = false): Attempt {
    this.#attempt = attempt
    this.#running = this.#run(attempt, firstStep(hasOffer))
    background(this.#running)
    return attempt
  }

  async #run(attempt: Attempt, first: TakerStep): Promise<void> {
    const { replica, database, clock, signal, log } = this.#deps
    let step: TakerStep | null = first
    let sinceMs = clock.nowMs()
    let reason: unknown = null
    while (step !== null && !signal.aborted) {
      // A takeover may promote the follower at any step.
      if (replica.follower !== attempt.follower) {
        attempt.isOver = true
        return
      }
      let failure: unknown = null
      const outcome = await this.#perform(step, attempt).catch((error: unknown) => {
        failure = error
        return 'failed' as const
      })
      const next: TakerStep | null = nextStep(step, outcome)
      if (next === step) {
        if (attempt.failure === undefined && clock.nowMs() - sinceMs >= STUCK_MS) {
          attempt.failure = stuckError(database, attempt.giver, failure)
          log.warn({ database }, `${attempt.failure.message}. ${attempt.failure.nextStep}`)
        }
        await pause(clock, RETRY_MS, signal)
        continue
      }
      if (outcome !== 'done') reason ??= failure ?? refusedError(attempt.giver)
      delete attempt.failure
      sinceMs = clock.nowMs()
      step = next
    }
    attempt.isOver = true
    if (step !== null)
      attempt.failure = stuckError(database, attempt.giver, 'this node stops serving it')
    else if (reason !== null) {
      attempt.failure = calledOffError(database, attempt.giver, reason)
      log.warn({ database }, `${attempt.failure.message}. ${attempt.failure.nextStep}`)
    }
  }

  async #perform(step: TakerStep, attempt: Attempt): Promise<TakerOutcome> {
    const { replica } = this.#deps
    switch (step) {
      case 'prepare':
        await this.#prepare(attempt)
        break
      case 'pause': {
        this.#refuseIfStopping()
        attempt.hasAskedToPause = true
        const answer = await this.#ask(attempt, { ask: 'pause' })
        if (answer.type !== 'paused') throw unexpected(answer)
        attempt.paused = answer
        break
      }
      case 'offer':
        await this.#offer(attempt)
        // This is the last moment to withdraw: the giver has not been asked to commit.
        this.#refuseIfStopping()
        break
      case 'commit': {
        const answer = await this.#ask(attempt, { ask: 'commit', id: this.#recorded().id })
        if (answer.type === 'refused') return 'refused'
        if (answer.type !== 'granted') throw unexpected(answer)
        attempt.history = answer.history
        break
      }
      case 'install':
        await replica.exclusively(attempt.follower, () => this.#install(attempt))
        break
      case 'withdraw': {
        const offer = offerOf(replica.savedRole)
        if (offer !== null) await this.#fileOf(attempt, offer)
        await replica.exclusively(attempt.follower, () => this.#record(null))
        break
      }
      case 'cancel':
        await Promise.all([this.#ask(attempt, { ask: 'cancel' }), attempt.file?.removeWork()])
    }
    return 'done'
  }

  async #prepare(attempt: Attempt): Promise<void> {
    await this.#deps.replica.untilSettled()
    // The giver begins now, and so works at the same time.
    let answer = await this.#ask(attempt, { ask: 'prepare' })
    await this.#build(attempt, null, 0)
    while (answer.type === 'working') answer = await this.#ask(attempt, { ask: 'prepare' })
    if (answer.type !== 'prepared') throw unexpected(answer)
    await this.#build(attempt, answer.stamp, CATCH_UP_MS)
  }

  async #offer(attempt: Attempt): Promise<void> {
    const { paused, giver } = attempt
    if (paused === undefined) throw new Error('the writes are not paused')
    const { id, stamp } = paused
    const built = await this.#build(attempt, stamp, LAST_STATE_MS)
    if (built === null) throw new Error('this copy changed while it was read')
    const { state, inode } = built
    const { description, digest } = state
    const { peerId, name } = giver
    const offer = { id, peerId, name, stamp, description, digest, inode }
    await this.#deps.replica.exclusively(attempt.follower, () => this.#record(offer))
  }

  /** Syncs a work file with a state from `least` on. Returns null if the states came too fast. */
  async #build(
    attempt: Attempt,
    least: StateVersion | null,
    withinMs: number,
  ): Promise<{ readonly state: State; readonly inode: string } | null> {
    const { database, self, signal } = this.#deps
    const { follower } = attempt
    const reached = (): State | null => {
      const state = follower.store.served?.state
      if (state === undefined || least === null) return state ?? null
      return state.stamp.run === least.run && state.stamp.sequence >= least.sequence ? state : null
    }
    for (let round = 0; round < BUILD_ROUNDS; round++) {
      await follower.until(() => reached() !== null, withinMs, signal)
      const state = reached()
      if (state === null)
        throw (
          follower.problem ??
          handoverError(
            `the copy at ${self.name} did not catch up within ${withinMs / 1000} s`,
            `Run the command again when rdb db:nodes ${database} shows little lag.`,
          )
        )
      const file = await this.#fileOf(attempt, state)
      const isWhole = await file.build(state, follower.store, signal)
      const inode = await file.sync()
      if (isWhole) return { state, inode }
    }
    return null
  }

  async #install(attempt: Attempt): Promise<void> {
    const { replica, database, signal, log } = this.#deps
    const { follower, history, giver } = attempt
    if (history === undefined) throw new Error('the writes are not granted')
    const offer = this.#recorded()
    const { description } = offer
    const file = await this.#fileOf(attempt, offer)
    if (!(await file.isPlaced(offer.inode))) {
      if (!(await file.hasWork(offer.digest, signal))) {
        const built = await this.#build(attempt, offer.stamp, LAST_STATE_MS)
        if (built === null) throw new Error('this copy changed while it was read')
        await this.#record({ ...offer, digest: built.state.digest, inode: built.inode })
      }
      await file.placeFor(replica)
    }
    await file.install(replica, { follower, description, history })
    const note = replica.note === null ? '' : ` ${replica.note}`
    log.info({ database }, `The writes of ${database} are taken over from ${giver.name}.${note}`)
  }

  async #fileOf(
    attempt: Attempt,
    { description }: Pick<State, 'description'>,
  ): Promise<PrimaryFile> {
    attempt.file ??= await PrimaryFile.at(
      this.#deps.replica.primaryPathOf(description),
      description,
    )
    return attempt.file
  }

  #recorded(): Offer {
    const offer = offerOf(this.#deps.replica.savedRole)
    if (offer === null) throw new Error('no offer is recorded')
    return offer
  }

  #record(offer: Offer | null): Promise<void> {
    const { replica } = this.#deps
    const grant = grantOf(replica.savedRole)
    const isPlain = grant === null && offer === null
    return replica.saveRole(isPlain ? null : { part: 'follower', grant, offer })
  }

  #ask(
    { giver, follower, isForced }: Attempt,
    question: { ask: 'prepare' | 'pause' | 'cancel' } | { ask: 'commit'; id: string },
  ): Promise<Answer> {
    const { ask, database, signal } = this.#deps
    const held = isForced === true && follower.served !== null ? { held: follower.served } : {}
    return ask(giver, { ...question, ...held, database }, signal)
  }
}

function unexpected({ type }: Answer): MeshError {
  return new MeshError('ERR_PROTOCOL', `the primary has answered ${type}`)
}

function refusedError({ name }: NamedNode): MeshError {
  return handoverError(
    `${name} has resumed its writes before this copy was ready`,
    `Look at the log of ${name}, and run the command again.`,
  )
}

function calledOffError(database: string, { name }: NamedNode, reason: unknown): MeshError {
  const message = `the writes of ${database} stay at ${name}: ${errorMessage(reason)}`
  const nextStep =
    reason instanceof MeshError
      ? reason.nextStep
      : 'Check the disks of both nodes: each needs room for further copies of the file.'
  const isForbidden = reason instanceof MeshError && reason.code === 'ERR_FORBIDDEN'
  return new MeshError(isForbidden ? 'ERR_FORBIDDEN' : 'ERR_HANDOVER', message, { nextStep })
}

function stuckError(database: string, { name }: NamedNode, reason: unknown): MeshError {
  return handoverError(
    `the handover of ${database} from ${name} is not finished: ${errorMessage(reason)}`,
    'Keep both nodes running, and check their disks. It then completes or is undone by itself.',
  )
}
