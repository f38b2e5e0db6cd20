/**
 * Carries out the agreed rolling restart while this node holds its lease. During a restart, every
 * node queues for the lease, so another one continues when this node restarts or fails.
 */
import { anySignal } from '../../base/any-signal.ts'
import type { RestartPlan } from './core/plan.ts'
import { background, reportUnexpected } from '../../base/background.ts'
import { type NodeReport, type RestartEffect, RestartMachine } from './core/restart-machine.ts'
import { MeshError } from '../../base/errors.ts'
import { type Clock, pause } from '../../base/time/clock.ts'
import type { Log } from '../../base/log.ts'
import { RESTART_KEY } from './wire/restart-plan.ts'
import { MachineTimer } from '../../base/time/machine-timer.ts'
import type { AgreedPlan } from './agreed-plan.ts'

const storeAgainMs = 500
/** Pause after a failed claim of the lease, for example because no quorum answers. */
const claimAgainMs = 1_000

interface HeldLease {
  /** Aborts when the lease is lost. */
  readonly signal: AbortSignal
  release(): Promise<void>
}

export interface ConductorDeps {
  readonly plan: Pick<AgreedPlan, 'plan' | 'change' | 'read'>
  readonly leases: {
    acquire(
      name: string,
      options: { readonly purpose: string; readonly signal: AbortSignal },
    ): Promise<HeldLease>
  }
  /** Asks a node, possibly this one, for its report. Resolves to null without an answer. */
  readonly look: (peerId: string, plan: RestartPlan) => Promise<NodeReport | null>
  readonly restart: (peerId: string, plan: RestartPlan) => void
  readonly isAlive: (peerId: string) => boolean
  /** Whether the member is an application node that has gone. */
  readonly hasDeparted?: (peerId: string) => boolean
  readonly clock: Clock
  readonly log: Log
}

export class Conductor {
  readonly #deps: ConductorDeps
  #stopped: AbortController | null = null
  #done: Promise<void> = Promise.resolve()
  #machine: RestartMachine | null = null
  /** The plan that this node is storing. */
  #storing: RestartPlan | null = null
  /** Wakes a machine whose plan has ended. */
  #wake: () => void = () => undefined

  constructor(deps: ConductorDeps) {
    this.#deps = deps
  }

  /** Starts, wakes or stops the conductor. Call it after each change of the plan. */
  handlePlan(plan: RestartPlan | null): void {
    const isRunning = plan?.outcome === 'running'
    if (!isRunning) background(this.stop())
    else if (this.#stopped === null) {
      const stopped = new AbortController()
      this.#stopped = stopped
      this.#done = this.#run(stopped.signal).catch(reportUnexpected)
    } else if (plan !== this.#storing && plan !== this.#machine?.plan) this.#wake()
  }

  handleStartFailure(peerId: string, text: string): void {
    this.#machine?.handleStartFailure(this.#deps.clock.nowMs(), peerId, text)
  }

  /** Releases the lease, so that the next node in the queue continues. */
  async stop(): Promise<void> {
    this.#stopped?.abort()
    this.#stopped = null
    await this.#done
  }

  async #run(stopped: AbortSignal): Promise<void> {
    const { leases, clock, log } = this.#deps
    while (!stopped.aborted) {
      let lease: HeldLease
      try {
        lease = await leases.acquire(RESTART_KEY, { purpose: 'rolling restart', signal: stopped })
      } catch (error) {
        if (!stopped.aborted) log.debug({ err: error }, 'no claim for the rolling restart yet')
        await pause(clock, claimAgainMs, stopped)
        continue
      }
      try {
        await this.#conduct(anySignal([stopped, lease.signal]))
      } finally {
        await lease.release()
      }
    }
  }

  /** Runs a machine, and another one whenever a different node has changed the plan. */
  async #conduct(ended: AbortSignal): Promise<void> {
    const { plan: agreed, clock, log } = this.#deps
    while (!ended.aborted) {
      const plan = await agreed.read().catch((error: unknown) => {
        log.debug({ err: error }, 'the plan of the rolling restart could not be read')
        return null
      })
      if (plan?.outcome !== 'running') {
        await pause(clock, claimAgainMs, ended)
        continue
      }
      const nowMs = clock.nowMs()
      const machine = new RestartMachine({ plan, nowMs, wallOffsetMs: clock.wallMs() - nowMs })
      const timer = new MachineTimer(clock, machine, (dueMs) =>
        this.#perform(machine, timer, machine.handleTimeout(dueMs)),
      )
      this.#machine = machine
      timer.rearm()
      await this.#untilWoken(ended)
      timer.stop()
      this.#machine = null
    }
  }

  #perform(machine: RestartMachine, timer: MachineTimer, effects: readonly RestartEffect[]): void {
    if (this.#machine !== machine) return
    const { look, restart, isAlive, hasDeparted = () => false, clock } = this.#deps
    for (const effect of effects) {
      if (effect.kind === 'restart') restart(effect.peerId, machine.plan)
      else if (effect.kind === 'store') background(this.#store(machine, timer, effect.plan))
      else
        background(
          look(effect.peerId, machine.plan).then((report) => {
            const othersDown = machine.plan.nodes
              .filter(
                ({ peerId }) =>
                  peerId !== effect.peerId && !isAlive(peerId) && !hasDeparted(peerId),
              )
              .map(({ name }) => name)
            const finding = {
              report,
              isAlive: isAlive(effect.peerId),
              hasDeparted: hasDeparted(effect.peerId),
              othersDown,
            }
            this.#perform(
              machine,
              timer,
              machine.handleReport(clock.nowMs(), effect.peerId, finding),
            )
          }),
        )
    }
    timer.rearm()
  }

  /** Repeats the change until the plan is agreed, or another node has changed it. */
  async #store(machine: RestartMachine, timer: MachineTimer, plan: RestartPlan): Promise<void> {
    const { plan: agreed, clock, log } = this.#deps
    while (this.#machine === machine) {
      try {
        this.#storing = plan
        await agreed.change(plan, machine.plan)
        this.#perform(machine, timer, machine.handleStored(clock.nowMs()))
        return
      } catch (error) {
        if (error instanceof MeshError && error.code === 'ERR_VALUE_CHANGED') return this.#wake()
        log.debug({ err: error }, 'the plan of the rolling restart could not be changed')
        await pause(clock, storeAgainMs)
      }
    }
  }

  async #untilWoken(ended: AbortSignal): Promise<void> {
    if (ended.aborted) return
    await new Promise<void>((resolve) => {
      this.#wake = resolve
      ended.addEventListener('abort', () => resolve(), { once: true })
    })
  }
}
