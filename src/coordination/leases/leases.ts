/** Leases for programs on this node: `node.leases`. */
import { randomBytes } from 'node:crypto'
import { anySignal } from '../../base/any-signal.ts'
import { LeaseKeeper, type LeaseEffect } from './core/lease-keeper.ts'
import { background } from '../../base/background.ts'
import {
  LEASE_NAME_CHARACTERS_MAX,
  LEASE_PURPOSE_CHARACTERS_MAX,
  LEASE_TTL_MS,
} from './core/limits.ts'
import { writeDuration } from '../../base/options/core/quantity.ts'
import { MeshError } from '../../base/errors.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import type { ClaimState, Coordination, LeaseHolder, LeaseView } from '../coordination.ts'
import type { Fencing } from '../fencing/fencing.ts'
import type { Log } from '../../base/log.ts'
import { MachineTimer } from '../../base/time/machine-timer.ts'

/** Maximum claims of one node. */
const CLAIMS_MAX = 10_000
/** Time that a quorum has to say whether a lease is free, also when `waitMs` is shorter. */
const ANSWER_MS = 1_000

export interface LeaseOptions {
  /**
   * Time without a renewal after which another node may get the lease. Default 10,000, at least
   * 1,000.
   */
  readonly ttlMs?: number
  /** Maximum wait for earlier holders; 0 to get the lease only if it is free. Default: no limit. */
  readonly waitMs?: number
  /** Short text that operators see, such as a command. */
  readonly purpose?: string
  /** Aborts the wait. */
  readonly signal?: AbortSignal
}

/** A lease that this node holds. It is renewed until it is released or lost. */
export interface Lease {
  readonly name: string
  /** Fencing token, higher than that of every earlier holder. Give it to the guarded resource. */
  readonly token: number
  /** Aborts with ERR_LEASE_LOST a moment before another node may get the lease. */
  readonly signal: AbortSignal
  /** Returns the milliseconds for which the lease holds without another renewal. */
  remainingMs(): number
  /** Passes the lease to the next waiter. Never rejects: without a quorum the lease expires. */
  release(): Promise<void>
  /**
   * Stops renewing the lease, which then ends after its ttl without aborting `signal`. Use it if
   * the work may continue for a while.
   */
  abandon(): void
}

export interface LeaseService {
  /**
   * Waits in the queue for the lease and then holds it.
   * @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID; ERR_LEASE_BUSY if another node holds
   * it after `waitMs`; ERR_NO_COORDINATION if no quorum answers; ERR_TOKENS_BEHIND if the
   * fencing token might have been given before
   */
  acquire(name: string, options?: LeaseOptions): Promise<Lease>
  /**
   * Returns all leases of the mesh.
   * @throws MeshError ERR_NO_COORDINATION
   */
  list(): Promise<readonly LeaseView[]>
}

interface OwnClaim {
  /**
   * Resolves to the log index or revision of the claim; null if the claim ended before its turn.
   */
  readonly held: PromiseWithResolvers<number | null>
  readonly lost: AbortController
  readonly name: string
}

interface LeasesDeps {
  readonly agreement: Coordination
  /** Checks and records the tokens. Without it, they are those of `agreement`. */
  readonly fencing?: Pick<Fencing, 'beforeClaim' | 'withTokens'>
  readonly holder: () => Omit<LeaseHolder, 'purpose'>
  readonly clock: Clock
  readonly log: Log
  /** Called when this node acquired a lease, or lost one that it could not renew. */
  readonly onLease?: (type: 'lease-acquired' | 'lease-lost', name: string, purpose: string) => void
}

export class Leases implements LeaseService {
  readonly #counts = { acquired: 0, lost: 0 }
  readonly #deps: LeasesDeps
  readonly #keeper = new LeaseKeeper()
  readonly #claims = new Map<string, OwnClaim>()
  readonly #timer: MachineTimer
  readonly #stopped = new AbortController()
  #isStopping = false
  readonly #unsubscribe: () => void

  constructor(deps: LeasesDeps) {
    this.#deps = deps
    this.#timer = new MachineTimer(deps.clock, this.#keeper, (nowMs) =>
      this.#perform(this.#keeper.handleTimeout(nowMs)),
    )
    this.#unsubscribe = deps.agreement.observe({
      handleClaimsChanged: () =>
        this.#perform(this.#keeper.handleClaimsChanged(deps.clock.nowMs())),
    })
  }

  counters() {
    const held = [...this.#claims.keys()].filter((id) => this.#keeper.heldUntilMs(id) !== null)
    return {
      leasesHeld: held.length,
      leasesAcquired: this.#counts.acquired,
      leasesLost: this.#counts.lost,
    }
  }

  async list(): Promise<readonly LeaseView[]> {
    const { agreement, fencing } = this.#deps
    const { signal } = this.#stopped
    const leases = await agreement.leases(signal)
    return (await fencing?.withTokens(leases, signal)) ?? leases
  }

  async acquire(name: string, options: LeaseOptions = {}): Promise<Lease> {
    checkName(name)
    checkOptionNames(options)
    const { ttlMs = LEASE_TTL_MS.default, waitMs = null, purpose = '' } = options
    checkTimes(ttlMs, waitMs)
    // A program may try to reacquire a lease that it lost because the node is stopping.
    if (this.#isStopping) throw stoppedError()
    const { clock, onLease } = this.#deps
    const stopWaiting = new AbortController()
    const ended = [this.#stopped.signal, ...(options.signal === undefined ? [] : [options.signal])]
    const signal = anySignal([...ended, stopWaiting.signal])
    const timers: Timer[] = []
    const untilMs = clock.nowMs() + (waitMs ?? 0)
    const limitWait = (msMin: number): void => {
      // Without a wait, the state of the claim decides at once.
      if (waitMs === null || waitMs === 0) return
      const leftMs = Math.max(msMin, untilMs - clock.nowMs())
      timers.push(clock.setTimer(leftMs, () => stopWaiting.abort(busy(name, waitMs))))
    }
    limitWait(ANSWER_MS)
    const onAnswer = (): void => limitWait(0)
    try {
      for (;;) {
        const lease = await this.#claim({ name, ttlMs, waitMs, purpose, onAnswer, ended }, signal)
        if (lease === null) continue
        this.#counts.acquired++
        onLease?.('lease-acquired', name, purpose)
        return lease
      }
    } finally {
      for (const timer of timers) timer.cancel()
    }
  }

  /**
   * Returns null if the claim dropped out of the queue, because no quorum answered for too long.
   */
  async #claim(
    {
      name,
      ttlMs,
      waitMs,
      purpose,
      onAnswer,
      ended,
    }: Required<Omit<LeaseOptions, 'signal' | 'waitMs'>> & {
      readonly name: string
      readonly waitMs: number | null
      /** Called when a quorum has answered the claim. */
      readonly onAnswer: () => void
      /** The signals that still count when the wait is over and the claim holds the lease. */
      readonly ended: readonly AbortSignal[]
    },
    signal: AbortSignal,
  ): Promise<Lease | null> {
    const { agreement, fencing, holder, clock } = this.#deps
    const grant = fencing === undefined ? null : await fencing.beforeClaim()
    if (this.#isStopping) throw stoppedError()
    if (this.#claims.size >= CLAIMS_MAX)
      throw new MeshError('ERR_OVERLOADED', `this node has ${CLAIMS_MAX} leases already`)
    const id = randomBytes(16).toString('hex')
    const held = Promise.withResolvers<number | null>()
    // The promise may reject before anyone awaits it.
    held.promise.catch(() => undefined)
    const own: OwnClaim = { name, held, lost: new AbortController() }
    const giveUp = (): void => held.reject(signal.reason as Error)
    signal.addEventListener('abort', giveUp, { once: true })
    this.#claims.set(id, own)
    try {
      const sentMs = clock.nowMs()
      const by = { ...holder(), purpose: purpose.slice(0, LEASE_PURPOSE_CHARACTERS_MAX) }
      const state = await agreement.claim({ id, lease: name, ttlMs, holder: by }, signal)
      if (state.kind === 'waiting' && waitMs === 0) throw busy(name, waitMs)
      this.#perform(this.#keeper.add(clock.nowMs(), { id, ttlMs, sentMs }, state))
      onAnswer()
      const position = await held.promise
      if (position === null) return null
      const token = await grant?.(position, anySignal([...ended, own.lost.signal]))
      own.lost.signal.throwIfAborted()
      return this.#lease(id, own, token ?? position)
    } catch (error) {
      const isConfirmed = this.#keeper.isConfirmed(clock.nowMs(), id)
      background(this.#release(id))
      // The wait is over, but it is unknown whether another node holds the lease.
      if (waitMs !== null && waitMs > 0 && isBusy(error) && !isConfirmed)
        throw unanswered(name, waitMs)
      throw error
    } finally {
      signal.removeEventListener('abort', giveUp)
    }
  }

  /** Releases all leases, so that the next waiters need not wait for them to expire. */
  async stop(): Promise<void> {
    this.#isStopping = true
    this.#unsubscribe()
    const claims = [...this.#claims]
    for (const [, { lost, name }] of claims) lost.abort(lostError(name, 'the node stops'))
    await Promise.all(claims.map(([id]) => this.#release(id)))
    this.#timer.stop()
    this.#stopped.abort(stoppedError())
  }

  #lease(id: string, { name, lost }: OwnClaim, token: number): Lease {
    const { clock } = this.#deps
    let isReleased = false
    return {
      name,
      token,
      signal: lost.signal,
      remainingMs: () => Math.max(0, (this.#keeper.heldUntilMs(id) ?? 0) - clock.nowMs()),
      release: async () => {
        if (isReleased) return
        isReleased = true
        await this.#release(id)
      },
      abandon: () => this.#forget(id),
    }
  }

  #forget(id: string): void {
    this.#claims.delete(id)
    this.#keeper.remove(id)
    this.#timer.rearm()
  }

  /** Releases a claim. Without a quorum it ends by itself, after its `ttlMs`. */
  async #release(id: string): Promise<void> {
    const { agreement, log } = this.#deps
    this.#forget(id)
    try {
      await agreement.release(id, anySignal([this.#stopped.signal, AbortSignal.timeout(5_000)]))
    } catch (error) {
      log.debug({ err: error }, 'a lease could not be released, and ends by itself')
    }
  }

  #perform(effects: readonly LeaseEffect[]): void {
    for (const effect of effects) {
      if (effect.kind === 'renew') {
        background(this.#renew(effect.claimIds))
        continue
      }
      const claim = this.#claims.get(effect.claimId)
      if (claim === undefined) continue
      if (effect.kind === 'held') claim.held.resolve(effect.token)
      else this.#lose(effect.claimId, claim, effect.wasHeld)
    }
    this.#timer.rearm()
  }

  #lose(id: string, claim: OwnClaim, wasHeld: boolean): void {
    this.#claims.delete(id)
    claim.held.resolve(null)
    if (!wasHeld) return
    this.#counts.lost++
    this.#deps.onLease?.('lease-lost', claim.name, '')
    claim.lost.abort(lostError(claim.name, 'it could not be renewed in time'))
  }

  async #renew(claimIds: readonly string[]): Promise<void> {
    const { agreement, clock, log } = this.#deps
    const sentMs = clock.nowMs()
    let states: readonly ClaimState[]
    try {
      states = await agreement.renew(claimIds, this.#stopped.signal)
    } catch (error) {
      log.debug({ err: error }, 'leases could not be renewed')
      if (!this.#stopped.signal.aborted) this.#perform(this.#keeper.handleFailure(clock.nowMs()))
      return
    }
    this.#perform(this.#keeper.handleStates(clock.nowMs(), sentMs, claimIds, states))
  }
}

function checkName(name: string): void {
  if (name === '' || name.length > LEASE_NAME_CHARACTERS_MAX || /\p{Cc}/u.test(name))
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `${JSON.stringify(name.slice(0, 80))} cannot name a lease`,
      {
        nextStep: `Use 1 to ${LEASE_NAME_CHARACTERS_MAX} characters without control characters.`,
      },
    )
}

function checkOptionNames(options: LeaseOptions): void {
  const known: ReadonlyArray<keyof LeaseOptions> = ['ttlMs', 'waitMs', 'purpose', 'signal']
  const unknown = Object.keys(options).find((key) => !known.some((name) => name === key))
  if (unknown !== undefined)
    throw new MeshError('ERR_OPTION_UNKNOWN', `${unknown} is not an option of a lease`, {
      nextStep: `Use only these: ${known.join(', ')}.`,
    })
}

function checkTimes(ttlMs: number, waitMs: number | null): void {
  const { min, max } = LEASE_TTL_MS
  if (!(ttlMs >= min && ttlMs <= max))
    throw new MeshError('ERR_OPTION_INVALID', `a lease cannot last ${ttlMs} ms`, {
      nextStep: `Choose ttlMs between ${min} and ${max}.`,
    })
  if (waitMs !== null && !(waitMs >= 0 && waitMs < 2 ** 31))
    throw new MeshError('ERR_OPTION_INVALID', `the wait for a lease cannot be ${waitMs} ms`, {
      nextStep: 'Choose waitMs between 0 and 2147483647, or leave it out.',
    })
}

function busy(name: string, waitMs: number): MeshError {
  return new MeshError(
    'ERR_LEASE_BUSY',
    waitMs === 0
      ? `the lease ${name} is not free`
      : `the lease ${name} did not become free within ${writeDuration(waitMs)}`,
  )
}

function isBusy(error: unknown): boolean {
  return error instanceof MeshError && error.code === 'ERR_LEASE_BUSY'
}

function unanswered(name: string, waitMs: number): MeshError {
  return new MeshError(
    'ERR_NO_COORDINATION',
    `the lease ${name} could not be acquired within ${writeDuration(waitMs)}, because no quorum answers`,
    { nextStep: 'See what is down: rdb coordination:status' },
  )
}

function stoppedError(): MeshError {
  return new MeshError('ERR_NODE_STOPPED', 'the node has stopped')
}

function lostError(name: string, reason: string): MeshError {
  return new MeshError('ERR_LEASE_LOST', `the lease ${name} ended: ${reason}`, {
    details: { lease: name },
  })
}
