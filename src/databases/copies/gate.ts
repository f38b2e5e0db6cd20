/**
 * The gate in front of all copies of a database. A statement is sent only with a permit, which
 * this file gives after a check, and exemptions.ts without one. Routes choose a copy, so a route
 * that is out of date costs a read some time, but never its answer.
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
import { Permit, type Demand } from './permit.ts'
import type { ReadPositions } from './read-positions.ts'
import type { ReplicaProgress } from './replica-progress.ts'
import type { SilentReplicas } from './silent-replicas.ts'

export type { Demand, Permit }

/** Longest wait of a read that cannot leave its replica, and the pause between two checks. */
const CATCH_UP_MS = 10_000
const CATCH_UP_POLL_MS = 50

/** A demand of a session, with what holds for it until the database's next epoch. */
export interface StandingDemand extends Demand {
  /** Whether each read has to wait for the primary's position. */
  readonly asksPrimary: boolean
}

/** Each place that sends a statement to a copy calls this first. */
export function assertPermit(permit: Permit | null, peerId: string): asserts permit is Permit {
  assert(permit?.isFor(peerId) === true, 'no statement reaches a copy without a permit')
}

/** The gate's source of the copies' positions. fresh-reads.ts implements it. */
export interface CopyPositions {
  readonly positions: Pick<ReadPositions, 'isSuperseded'>
  readonly progress: Pick<ReplicaProgress, 'hasReached'>
  readonly silence: SilentReplicas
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

  /** A copy may have restarted, and then replays a part of its log again. */
  handleEpoch(): void {
    this.#epoch++
    this.#ages.forget()
  }

  standing(demand: Demand): StandingDemand {
    return { ...demand, asksPrimary: this.#reads.asksPrimary(demand.peerId, demand.level) }
  }

  /** Returns a permit if that needs no question. `last` is the session's previous one. */
  atOnce(demand: Demand & Partial<StandingDemand>, last: Permit | null = null): Permit | null {
    const { peerId, level, asksPrimary } = demand
    const required = asksPrimary === true ? null : this.#reads.knownRequiredAt(peerId, level)
    if (required === null || !this.#reads.progress.hasReached(peerId, required)) return null
    return this.#ifRestIsKnown(demand, required, last)
  }

  /** Calls back later, with a permit if the copy fits now or within a moment. */
  soon(demand: StandingDemand, last: Permit | null, finish: (permit: Permit | null) => void): void {
    this.#reads.whenReached(demand, (required) => {
      if (required === null) return finish(null)
      const permit = this.#ifRestIsKnown(demand, required, last)
      if (permit !== null) return finish(permit)
      background(this.#askRest(demand, required, last).then(finish), () => finish(null))
    })
  }

  /** Waits for a permit, for a read that cannot leave its copy. Null if none comes in time. */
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
   * Returns a permit for a request that takes `Permit.position` along, so that the copy itself
   * waits for it. Null if a server must be asked first, which `toCarry` does.
   */
  toCarryAtOnce(demand: Demand): Permit | null {
    if (this.#reads.knownRequiredAt(demand.peerId, demand.level) !== '') return null
    const ageMs = this.#knownAgeMs(demand)
    return ageMs === undefined ? null : this.#issue(demand, '', ageMs)
  }

  /** `mayLeave`: another copy may answer, so none is waited for that is known to lag. */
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

  /** Null if the age does not matter; undefined if the copy is not known to be young enough. */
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
