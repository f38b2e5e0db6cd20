/**
 * Runs the sweeps (core/sweep.ts) of the log, and of the DuckDB databases whose primary is here.
 */
import { background } from '../../base/background.ts'
import { MachineTimer } from '../../base/time/machine-timer.ts'
import type { Calls } from './calls.ts'
import { LOG } from './core/registers.ts'
import { Sweep, type SweepEffect } from './core/sweep.ts'
import type { Shared } from './deps.ts'
import type { DuckDbDecisions } from './duckdb-decisions.ts'
import type { LogDecisions } from './log-decisions.ts'

interface SweepsDeps extends Shared {
  readonly calls: Calls
  readonly agreed: LogDecisions
  /** @throws MeshError unless this node has the primary */
  readonly localDecisions: (database: string) => DuckDbDecisions
}

interface Swept {
  readonly site: string
  readonly machine: Sweep
  readonly timer: MachineTimer
}

export class Sweeps {
  readonly #deps: SweepsDeps
  readonly #swept = new Map<string, Swept>()

  constructor(deps: SweepsDeps) {
    this.#deps = deps
    deps.signal.addEventListener('abort', () => {
      for (const { timer } of this.#swept.values()) timer.stop()
    })
  }

  handleUse(site: string): void {
    const { clock, signal } = this.#deps
    if (signal.aborted) return
    const { machine, timer } = this.#swept.get(site) ?? this.#add(site)
    machine.handleUse(clock.nowMs())
    timer.rearm()
  }

  #add(site: string): Swept {
    const machine = new Sweep()
    const timer = new MachineTimer(this.#deps.clock, machine, (nowMs) =>
      background(this.#perform(swept, machine.handleTimeout(nowMs))),
    )
    const swept: Swept = { site, machine, timer }
    this.#swept.set(site, swept)
    return swept
  }

  /** Performs the effects one after the other, and only then waits for the next sweep. */
  async #perform(swept: Swept, effects: SweepEffect[]): Promise<void> {
    const { site, machine, timer } = swept
    const { clock, signal, log } = this.#deps
    for (let effect = effects.pop(); effect !== undefined; effect = effects.pop()) {
      if (signal.aborted) return
      try {
        effects.push(...(await this.#ask(swept, effect)))
      } catch (error) {
        log.debug(
          { err: error, decider: site },
          'a sweep of decisions failed, and will be repeated',
        )
        if (effect.kind === 'read') machine.handleRead(clock.nowMs(), null)
      }
    }
    timer.rearm()
  }

  async #ask({ site, machine }: Swept, effect: SweepEffect): Promise<SweepEffect[]> {
    const { calls, agreed, localDecisions, databases, clock } = this.#deps
    if (effect.kind === 'ask')
      return machine.handlePresence(effect.register, await calls.presence(effect.register))
    if (effect.kind === 'list') {
      const listings = effect.databases.map((name) => calls.atPrimary(name, 'list', name))
      return machine.handleListings(effect.register, await Promise.all(listings))
    }
    // The next primary sweeps a database whose writes have moved.
    if (site !== LOG && databases.get(site).local?.role !== 'primary')
      return machine.handleRead(clock.nowMs(), [])
    const decisions = site === LOG ? agreed : localDecisions(site)
    if (effect.kind === 'remove') return await decisions.remove(effect.register).then(() => [])
    const { registers } = await decisions.read()
    return machine.handleRead(clock.nowMs(), registers)
  }
}
