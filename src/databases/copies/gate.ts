/**
 * Checks that a copy is fresh enough for a read. A statement is sent to a copy only with a permit.
 * This file issues permits after the check; exemptions.ts issues them where no check is needed.
 * Routing only chooses the copy, so an outdated route can delay a read but never change its result.
 */
import { background } from '../../base/background.ts'
import { assert } from '../../base/core/assert.ts'
import type { ReadLevel } from '../../base/core/consistency.ts'
import { pause, type Clock } from '../../base/time/clock.ts'
import type { Finish } from '../../base/time/shared-question.ts'
import { isSameTimeline } from '../../query-protocol/core/position.ts'
import { CopyAges } from './copy-ages.ts'
import type { Copy } from './copy.ts'
import { permitAtPrimary } from './exemptions.ts'
import { DelegatedPermit, Permit, type Demand } from './permit.ts'
import type { ReadPositions } from './read-positions.ts'
import type { ReplicaProgress } from './replica-progress.ts'
import type { SilentReplicas } from './silent-replicas.ts'

export type { DelegatedPermit, Demand, Permit }

/** Longest wait of a read that cannot leave its replica, and the pause between two checks. */
const CATCH_UP_MS = 10_000
const CATCH_UP_POLL_MS = 50

/**
 * What a session's reads must see at a copy, plus a flag that may be cached until the database's
 * copies or settings change (the next route epoch).
 */
export interface StandingDemand extends Demand {
  /** Whether each read has to wait for the primary's position. */
  readonly asksPrimary: boolean
}

/** Each place that sends a statement to a copy calls this first. */
export function assertPermit(permit: Permit | null, peerId: string): asserts permit is Permit {
  assert(permit?.isFor(peerId) === true, 'no statement reaches a copy without a permit')
}

export function isDelegated(permit: Permit | null): permit is DelegatedPermit {
  return permit instanceof DelegatedPermit
}

/** The gate's source of the copies' positions. fresh-reads.ts implements it. */
export interface CopyPositions {
  readonly positions: Pick<ReadPositions, 'isSuperseded'>
  readonly progress: Pick<ReplicaProgress, 'hasReached'>
  readonly silence: SilentReplicas
  readonly history: string
  mayDelegate(peerId: string, level: ReadLevel): boolean
  asksPrimary(peerId: string, level: ReadLevel): boolean
  knownRequiredAt(peerId: string, level: ReadLevel): string | null
  requiredAt(peerId: string, level: ReadLevel): Promise<string | null>
  whenReached(demand: StandingDemand, finish: Finish<string>): void
  reaches(peerId: string, position: string): Promise<boolean>
  isTooFarBehind(peerId: string, position: string): Promise<boolean>
}

export interface GateDeps {
  readonly reads: CopyPositions
  readonly copyAt: (peerId: string) => Copy | null
  readonly clock: Clock
}

export interface Patience {
  readonly withinMs?: number
  readonly signal: AbortSignal
}

export class Gate {
  readonly #deps: GateDeps
  readonly #reads: CopyPositions
  readonly #ages: CopyAges
  #epoch = 0

  constructor(deps: GateDeps) {
    this.#deps = deps
    this.#reads = deps.reads
    this.#ages = new CopyAges({ ...deps, silence: deps.reads.silence })
  }

  /**
   * Invalidates the results of earlier checks. Call it when a copy may have restarted, because the
   * copy then replays its log from an earlier position.
   */
  handleEpoch(): void {
    this.#epoch++
    this.#ages.forget()
  }

  standing(demand: Demand): StandingDemand {
    return { ...demand, asksPrimary: this.#reads.asksPrimary(demand.peerId, demand.level) }
  }

  /**
   * Returns a permit if the copy is already known to be fresh enough, without asking any server;
   * otherwise null. `last` is the session's previous permit.
   */
  atOnce(demand: Demand & Partial<StandingDemand>, last: Permit | null = null): Permit | null {
    const { peerId, level, asksPrimary } = demand
    const required = asksPrimary === true ? null : this.#reads.knownRequiredAt(peerId, level)
    if (required === null || !this.#reads.progress.hasReached(peerId, required)) return null
    return this.#ifRestIsKnown(demand, required, last)
  }

  /**
   * Returns a permit for a read that the peer holds back until its replica is level with the
   * primary (level-checks.ts). Null if this node has to check the read itself.
   */
  toDelegate({ peerId, level, maxStalenessMs, after }: Demand): DelegatedPermit | null {
    const { history } = this.#reads
    if (after !== '' || maxStalenessMs !== null || history === '') return null
    return this.#reads.mayDelegate(peerId, level) ? new DelegatedPermit(peerId, history) : null
  }

  /**
   * Calls `finish` with a permit if the copy is fresh enough now or after a short wait; otherwise
   * with null.
   */
  soon(demand: StandingDemand, last: Permit | null, finish: (permit: Permit | null) => void): void {
    this.#reads.whenReached(demand, (required) => {
      if (required === null) return finish(null)
      const permit = this.#ifRestIsKnown(demand, required, last)
      if (permit !== null) return finish(permit)
      background(this.#askRest(demand, required, last).then(finish), () => finish(null))
    })
  }

  /**
   * Waits until the copy is fresh enough, for a read that cannot move to a different copy. Returns
   * null after a timeout or an abort.
   */
  async until(
    demand: Demand,
    { withinMs = CATCH_UP_MS, signal }: Patience,
    last: Permit | null = null,
  ): Promise<Permit | null> {
    const [{ clock, copyAt }, { peerId, level }, reads] = [this.#deps, demand, this.#reads]
    const arrivedMs = clock.nowMs()
    const untilMs = arrivedMs + Math.min(withinMs, CATCH_UP_MS)
    let required: string | null = null
    while (!signal.aborted) {
      if (required === null || reads.positions.isSuperseded(required))
        required = await reads.requiredAt(peerId, level)
      if (required !== null && (await reads.reaches(peerId, required))) {
        const permit = await this.#askRest(demand, required, last, arrivedMs)
        if (permit !== null) return permit
      }
      // The copy may have been promoted meanwhile.
      const ofPrimary = permitAtPrimary(peerId, copyAt(peerId)?.isPrimary === true)
      if (ofPrimary !== null) return ofPrimary
      if (clock.nowMs() + CATCH_UP_POLL_MS >= untilMs) break
      await pause(clock, CATCH_UP_POLL_MS, signal)
    }
    return null
  }

  /**
   * Like `toCarry`, but synchronous. Returns null unless it is already known that the read's
   * consistency level requires no position and that the copy meets the staleness limit.
   */
  toCarryAtOnce(demand: Demand): Permit | null {
    if (this.#reads.knownRequiredAt(demand.peerId, demand.level) !== '') return null
    const ageMs = this.#knownAgeMs(demand)
    return ageMs === undefined ? null : this.#issue(demand, '', ageMs)
  }

  /**
   * Returns a permit for a request that carries `Permit.position` to the copy, so that the copy
   * itself waits for that position. Otherwise returns why the copy may not answer.
   * @param mayLeave whether a different copy could answer; if so, a lagging copy is refused
   */
  async toCarry(demand: Demand, mayLeave: boolean): Promise<Permit | 'behind' | 'too-old'> {
    const [{ peerId, level, after }, reads] = [demand, this.#reads]
    const required = await reads.requiredAt(peerId, level)
    if (required === null) return 'behind'
    if (required !== '') {
      // Only the primary can tell whether a session's write on another timeline has survived.
      if (after !== '' && !isSameTimeline(after, required)) return 'behind'
      if (mayLeave && (await reads.isTooFarBehind(peerId, required))) return 'behind'
    }
    const ageMs = await this.#askAgeMs(demand)
    return ageMs === undefined ? 'too-old' : this.#issue(demand, required, ageMs)
  }

  #ifRestIsKnown(demand: Demand, required: string, last: Permit | null): Permit | null {
    if (demand.after !== '' && !this.#hasAfter(demand, last)) return null
    const ageMs = demand.maxStalenessMs === null ? null : this.#knownAgeMs(demand)
    return ageMs === undefined ? null : this.#issue(demand, required, ageMs)
  }

  async #askRest(
    demand: Demand,
    required: string,
    last: Permit | null,
    arrivedMs?: number,
  ): Promise<Permit | null> {
    const { peerId, after } = demand
    if (!this.#hasAfter(demand, last) && !(await this.#reads.reaches(peerId, after))) return null
    const ageMs = await this.#askAgeMs(demand, arrivedMs)
    return ageMs === undefined ? null : this.#issue(demand, required, ageMs)
  }

  #hasAfter({ peerId, after }: Demand, last: Permit | null): boolean {
    const checks = last?.isFor(peerId) === true ? last.basis : 'none'
    if (typeof checks !== 'string' && checks.epoch === this.#epoch && checks.demand.after === after)
      return true
    return this.#reads.progress.hasReached(peerId, after)
  }

  /**
   * Returns a bound on the copy's staleness, without asking a server. Null if the read needs no
   * such bound; undefined if the copy is not known to be within `maxStalenessMs`.
   */
  #knownAgeMs({ peerId, level, maxStalenessMs }: Demand): number | null | undefined {
    if (maxStalenessMs === null || level === 'strong') return null
    return this.#ages.knownWithin(peerId, maxStalenessMs)
  }

  async #askAgeMs(demand: Demand, arrivedMs?: number): Promise<number | null | undefined> {
    const known = this.#knownAgeMs(demand)
    if (known !== undefined) return known
    return await this.#ages.findWithin(demand.peerId, demand.maxStalenessMs as number, arrivedMs)
  }

  #issue(demand: Demand, required: string, ageMs: number | null): Permit {
    return new Permit(demand.peerId, { demand, required, ageMs, epoch: this.#epoch })
  }
}
