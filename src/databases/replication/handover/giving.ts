/**
 * The source's side of a handover (core/handover.ts). It fills the slots of a follower from its own
 * file beforehand, so that it serves reads without a break and fetches nothing. With a faulty file
 * or a full disk it does without, and fetches the database from the taker.
 */
import type { NamedNode } from '../takeover/core/record.ts'
import { randomBytes } from 'node:crypto'
import { background } from '../../../base/background.ts'
import { errorMessage } from '../../../base/errors.ts'
import { isDiskFull } from '../../../base/files/full-disk.ts'
import { pause, type Timer, waitAtMost } from '../../../base/time/clock.ts'
import { MachineTimer } from '../../../base/time/machine-timer.ts'
import { Giver, grantedHistory } from '../core/handover.ts'
import { relationTo } from '../core/lineage.ts'
import type { StateVersion } from '../core/state.ts'
import { handoverError } from '../follow-error.ts'
import type { Follower } from '../follower/follower.ts'
import type { Source } from '../source/source.ts'
import type { Answer } from '../wire/handover.ts'
import { statOf } from './primary-file.ts'
import { FAULTY, leaveFaultyFile, leaveFile, seedFollower } from './leaving.ts'
import { HOLD_MS, RETRY_MS, type SideDeps } from './side.ts'
import { type Grant, grantOf, readSavedRole } from './saved-role.ts'

/** Running writes and advisory locks must end within this time. */
const DRAIN_MS = 5_000
/** Further time after each eviction: for the rollbacks, and for writes that began meanwhile. */
const EVICTED_MS = 1_000
const DRAIN_POLL_MS = 5
/** The slots are deleted when the taker has not asked for this long. */
const PREPARED_MS = 600_000
const TRY_AGAIN = 'Run the command again in a moment.'

interface Preparation {
  follower: Promise<Follower>
  seeded: Promise<unknown>
  isOver: boolean
  /** Whether the slots could not be filled. */
  isEmpty: boolean
  /** The taker's state, if it lacks writes that only a faulty file has. */
  forcedAt?: StateVersion | undefined
}

export class Giving {
  readonly #deps: SideDeps
  readonly #machine: Giver
  readonly #timer: MachineTimer
  #prepared: Preparation | null = null
  #expiry: Timer | null = null
  #discarding: Promise<void> = Promise.resolve()
  #granting: Promise<unknown> = Promise.resolve()

  constructor(deps: SideDeps) {
    this.#deps = deps
    this.#machine = new Giver(grantOf(deps.replica.savedRole))
    this.#timer = new MachineTimer(deps.clock, this.#machine, (nowMs) => {
      this.#machine.handleTimeout(nowMs)
      this.#settle()
    })
  }

  /** @throws MeshError ERR_HANDOVER */
  async prepare(held?: StateVersion): Promise<Answer> {
    const { replica, clock } = this.#deps
    this.#source()
    await replica.untilSettled()
    const source = this.#source()
    this.#expiry?.cancel()
    this.#expiry = clock.setTimer(PREPARED_MS, () => this.#settle())
    const prepared = (this.#prepared ??= this.#begin(source))
    await waitAtMost(clock, HOLD_MS, prepared.seeded)
    if (!prepared.isOver) return { type: 'working' }
    await prepared.seeded
    return { type: 'prepared', stamp: await this.#lastVersion(source, held) }
  }

  /** @throws MeshError ERR_HANDOVER */
  async pause({ peerId }: NamedNode, held?: StateVersion): Promise<Answer> {
    const { replica, database, self, clock } = this.#deps
    const source = this.#source()
    const prepared = this.#prepared
    this.#machine.handlePromoted()
    const id = randomBytes(16).toString('hex')
    if (prepared?.isOver !== true || !this.#machine.pause(clock.nowMs(), { id, peerId }))
      throw handoverError(`${self.name} is busy with another handover of ${database}`, TRY_AGAIN)
    this.#timer.rearm()
    try {
      await this.#drain(id)
      // An old reader may prevent it. The log then travels with the file.
      if (!prepared.isEmpty) await replica.engine?.checkpointIfOpen()
      source.handleChange()
      const stamp = prepared.isEmpty
        ? await this.#lastVersion(source, held)
        : await seedFollower(source, await prepared.follower)
      prepared.forcedAt = stamp === held ? held : undefined
      if (stamp !== null && this.#machine.handleDrained(id)) return { type: 'paused', id, stamp }
      throw handoverError(`${self.name} did not get the last state of ${database}`, TRY_AGAIN)
    } catch (error) {
      if (this.#machine.pausedFor === id) this.cancel(peerId)
      throw error
    }
  }

  async commit(peer: NamedNode, id: string): Promise<Answer> {
    const verdict = this.#machine.handleCommit({ id, peerId: peer.peerId })
    if (verdict === 'save') {
      const granting = this.#deps.replica.exclusively(null, () => this.#grant(peer, id))
      this.#granting = Promise.allSettled([granting])
      await granting
      return await this.commit(peer, id)
    }
    const grant = grantOf(this.#deps.replica.savedRole)
    if (verdict === 'granted' && grant?.id === id)
      return { type: 'granted', history: grant.history }
    // A grant that is no longer recorded was undone by a takeover.
    return { type: verdict === 'wait' ? 'working' : 'refused' }
  }

  cancel(peerId: string): void {
    this.#machine.handleCancel(peerId)
    this.#settle()
  }

  async close(): Promise<void> {
    this.#timer.stop()
    await this.#granting
    await this.abandon()
  }

  /** Gives up the prepared slots, whose folder the copy needs when it is taken over. */
  async abandon(): Promise<void> {
    this.#discard()
    await this.#discarding
  }

  /** @throws MeshError ERR_HANDOVER */
  #source(): Source {
    const { replica, database, self, signal } = this.#deps
    const { source } = replica
    if (source !== null && replica.role === 'primary' && !signal.aborted) return source
    throw handoverError(
      `${self.name} does not take the writes of ${database}`,
      `See rdb db:nodes ${database} for its primary.`,
    )
  }

  #begin(source: Source): Preparation {
    const { replica } = this.#deps
    const follower = this.#discarding.then(() => replica.openFollower())
    const prepared: Preparation = { follower, seeded: follower, isOver: false, isEmpty: false }
    const seed = async (): Promise<void> => {
      await source.check()
      await seedFollower(source, await follower)
      await (await follower).seedSpare()
      await seedFollower(source, await follower)
    }
    prepared.seeded = seed().catch(async (error: unknown) => {
      if (this.#prepared !== prepared || (source.fault === null && !isDiskFull(error))) throw error
      prepared.isEmpty = true
      prepared.follower = follower.then((own) => own.remove()).then(() => replica.openFollower())
      await prepared.follower
    })
    // The next question gets the error.
    background(Promise.allSettled([prepared.seeded]).then(() => (prepared.isOver = true)))
    return prepared
  }

  /**
   * Returns the state that the taker must have.
   * @param held the taker's state, if it may go on from that
   * @throws MeshError ERR_HANDOVER if a faulty file has writes that no state has
   */
  async #lastVersion(source: Source, held: StateVersion | undefined): Promise<StateVersion> {
    const [latest] = await Promise.allSettled([source.latest()])
    if (latest.status === 'fulfilled') return latest.value.stamp
    const { fault, state, history } = source
    if (fault === null) throw latest.reason
    if (held !== undefined && relationTo(held, history) === 'follows') return held
    if (state !== null && !source.hasWrittenAfter(state.stamp)) return state.stamp
    throw handoverError(
      `${fault.message}, and may have writes that no follower has`,
      `To give those up, run rdb db:promote ${this.#deps.database} --force at the follower with the least lag.`,
    )
  }

  /** Locks go first, because their holders may have to write before they release them. */
  async #drain(id: string): Promise<void> {
    const { replica, database, self, clock, signal, log } = this.#deps
    const { gate } = replica
    let untilMs = clock.nowMs() + DRAIN_MS
    const isPaused = (): boolean => this.#machine.pausedFor === id && !signal.aborted
    const untilNone = async (count: () => number): Promise<void> => {
      while (count() > 0 && clock.nowMs() < untilMs && isPaused()) await pause(clock, DRAIN_POLL_MS)
    }
    for (const [kind, count, what] of [
      ['locks', () => gate.locks, 'sessions still held advisory locks or temporary tables'],
      ['writes', () => gate.running + gate.unconfirmed, 'writes or transactions still ran'],
    ] as const) {
      if (this.#machine.pausedFor === id) gate.closedFor = kind
      await untilNone(count)
      if (count() > 0 && gate.mayEvict && isPaused()) {
        log.warn({ database }, `Ending what holds up the handover of ${database}: ${what}.`)
        gate.evict(kind, `${self.name} is stopping, and hands the writes of ${database} over`)
        untilMs = clock.nowMs() + EVICTED_MS
        await untilNone(count)
      }
      if (count() > 0)
        throw handoverError(
          `${what} on ${database} at ${self.name} after ${DRAIN_MS / 1000} s`,
          'Let them end, and run the command again.',
        )
    }
  }

  async #grant(peer: NamedNode, id: string): Promise<void> {
    const { replica, database, log } = this.#deps
    let ready: { source: Source; follower: Follower; grant: Grant }
    try {
      const source = this.#source()
      const follower = await this.#prepared?.follower
      if (follower === undefined) throw new Error('the writes are paused without a preparation')
      const history = grantedHistory(source.history, id, this.#prepared?.forcedAt?.sequence)
      const look = source.fault === null ? await statOf(source.path) : FAULTY
      ready = { source, follower, grant: { ...peer, id, history, look } }
    } catch (error) {
      this.#refuse(error)
      return
    }
    const { source, follower, grant } = ready
    if (!(await this.#record(grant))) return
    this.#prepared = null
    const isFaulty = grant.look === FAULTY
    replica.becomeFollower(
      follower,
      isFaulty ? leaveFaultyFile(replica, source) : leaveFile(replica, source, grant),
    )
    this.#machine.handleSaved(true)
    this.#settle()
    const note = replica.note === null ? '' : ` ${replica.note}`
    log.info({ database }, `The writes of ${database} are handed over to ${peer.name}.${note}`)
  }

  /** A record that may be on disk rules out further writes, so it is repeated until it is safe. */
  async #record(grant: Grant): Promise<boolean> {
    const { replica, folder, clock, signal } = this.#deps
    for (;;) {
      try {
        await replica.saveRole({ part: 'follower', grant, offer: null })
        return true
      } catch (error) {
        const [found] = await Promise.allSettled([readSavedRole(folder)])
        if (found.status === 'fulfilled' && grantOf(found.value)?.id !== grant.id) {
          this.#refuse(error)
          return false
        }
      }
      await pause(clock, RETRY_MS, signal)
      if (signal.aborted) return false
    }
  }

  #refuse(error: unknown): void {
    const { database, log } = this.#deps
    log.warn({ database }, `The writes of ${database} stay here: ${errorMessage(error)}`)
    this.#machine.handleSaved(false)
    this.#settle()
  }

  /** Lets the writes go on, unless they are still paused. */
  #settle(): void {
    this.#timer.rearm()
    if (this.#machine.pausedFor !== null) return
    this.#deps.replica.gate.closedFor = null
    this.#discard()
  }

  #discard(): void {
    const { database, log } = this.#deps
    const prepared = this.#prepared
    this.#prepared = null
    this.#expiry?.cancel()
    if (prepared === null) return
    // A grant that may be on disk needs the slots at the next start.
    const isKept = this.#machine.pausedFor !== null
    this.#discarding = prepared.follower
      .then((follower) => (isKept ? follower.close() : follower.remove()))
      .catch((error: unknown) => {
        log.warn({ database }, `Spare files of ${database} are left: ${errorMessage(error)}`)
      })
  }
}
