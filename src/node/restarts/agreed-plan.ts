/** Reads and changes the agreed plan of the rolling restart, and follows its changes. */
import { anySignal } from '../../base/any-signal.ts'
import { currentNode, type RestartPlan } from './core/plan.ts'
import { MeshError } from '../../base/errors.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import type { Coordination } from '../../coordination/coordination.ts'
import type { Log } from '../../base/log.ts'
import {
  decodeRestartPlan,
  encodeRestartPlan,
  isGenuine,
  RESTART_KEY,
} from './wire/restart-plan.ts'

const readTimeoutMs = 5_000
const readAgainMs = { first: 1_000, max: 60_000 }

export interface AgreedPlanDeps {
  readonly agreement: Coordination
  /** Called when the plan or its state has changed. */
  readonly handleChanged: (plan: RestartPlan | null, before: RestartPlan | null) => void
  readonly clock: Clock
  readonly log: Log
}

export class AgreedPlan {
  readonly #deps: AgreedPlanDeps
  readonly #stopped = new AbortController()
  readonly #unsubscribe: () => void
  #plan: RestartPlan | null = null
  /** Version of the agreed value; 0 while there is none. */
  #version = 0
  #leader: string | null = null
  #reading: Promise<void> | null = null
  /** True if the value changed during the last read. */
  #isOutdated = false
  #retry: Timer | null = null
  #readAgainMs = readAgainMs.first

  constructor(deps: AgreedPlanDeps) {
    this.#deps = deps
    this.#unsubscribe = deps.agreement.observe({
      handleValuesChanged: () => this.#follow(),
      handleLeaderChanged: (peerId) => {
        this.#leader = peerId
      },
    })
  }

  /** The last known plan, which may have ended. */
  get plan(): RestartPlan | null {
    return this.#plan
  }

  /** PeerId of the leader of the coordination group, if it is known. */
  get leader(): string | null {
    return this.#leader
  }

  /**
   * Reads the plan from a quorum.
   * @throws MeshError ERR_NO_COORDINATION
   */
  async read(): Promise<RestartPlan | null> {
    const { agreement } = this.#deps
    const signal = anySignal([this.#stopped.signal, AbortSignal.timeout(readTimeoutMs)])
    const values = await agreement.values(RESTART_KEY, signal)
    const { value, version } = values.find(({ key }) => key === RESTART_KEY) ?? {
      value: null,
      version: 0,
    }
    // Reads may end in a different order than they began.
    if (version >= this.#version)
      this.#set(value === null ? null : decodeRestartPlan(value), version)
    return this.#plan
  }

  /**
   * Replaces the plan, if `before` is still the current one (compare and swap).
   * @throws MeshError ERR_VALUE_CHANGED, ERR_NO_COORDINATION, ERR_OVERLOADED
   */
  async change(plan: RestartPlan, before: RestartPlan | null): Promise<void> {
    if (before !== this.#plan)
      throw new MeshError('ERR_VALUE_CHANGED', 'the rolling restart has changed in the meantime', {
        nextStep: 'See it with rdb restart --status.',
      })
    const version = await this.#deps.agreement.change(
      { key: RESTART_KEY, value: encodeRestartPlan(plan), ifVersion: this.#version },
      anySignal([this.#stopped.signal, AbortSignal.timeout(readTimeoutMs)]),
    )
    this.#set(plan, version)
  }

  /**
   * Returns the agreed plan if it lets this process restart at this point, and its author has
   * signed it.
   * @throws MeshError ERR_NO_COORDINATION
   */
  async orderFor(
    id: string,
    self: { readonly peerId: string; readonly run: number },
  ): Promise<RestartPlan | null> {
    const plan = await this.read()
    if (plan?.id !== id || !isGenuine(plan)) return null
    const node = currentNode(plan)
    // An order older than this process was already carried out, or was meant for another process.
    const isDue =
      node?.peerId === self.peerId &&
      node.state === 'restarting' &&
      node.run === self.run &&
      plan.startedWallMs >= self.run
    return isDue ? plan : null
  }

  stop(): void {
    this.#unsubscribe()
    this.#retry?.cancel()
    this.#stopped.abort(new MeshError('ERR_NODE_STOPPED', 'the node has stopped'))
  }

  #set(plan: RestartPlan | null, version: number): void {
    if (version === this.#version) return
    const before = this.#plan
    this.#plan = plan
    this.#version = version
    this.#deps.handleChanged(plan, before)
  }

  #follow(): void {
    this.#isOutdated = true
    this.#reading ??= this.#readAll().finally(() => {
      this.#reading = null
    })
  }

  async #readAll(): Promise<void> {
    const { clock, log } = this.#deps
    this.#retry?.cancel()
    while (this.#isOutdated && !this.#stopped.signal.aborted) {
      this.#isOutdated = false
      try {
        await this.read()
        this.#readAgainMs = readAgainMs.first
      } catch (error) {
        if (this.#stopped.signal.aborted) return
        log.debug({ err: error }, 'the plan of the rolling restart could not be read')
        this.#retry = clock.setTimer(this.#readAgainMs, () => this.#follow())
        this.#readAgainMs = Math.min(readAgainMs.max, 2 * this.#readAgainMs)
        return
      }
    }
  }
}
