/**
 * Restarts this node: runs the upgrade command if requested, checks that the node would start
 * again, announces its return to the members, and stops it. The program that runs the node then
 * starts it again as before. If a step before the stop fails, the node keeps running.
 */
import { runShellCommand } from '../../base/process/shell-command.ts'
import type { NodeReport } from './core/restart-machine.ts'
import { errorMessage, MeshError } from '../../base/errors.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { FlagChange } from '../config/start-flags.ts'
import type { Log } from '../../base/log.ts'

/** Maximum duration of an upgrade command. */
export const UPGRADE_MS_MAX = 900_000
const outputLinesShown = 8

/** The part of the running program that can start the node again. */
export interface Restarter {
  /** Returns the upgrade command, read again from the configuration file. */
  upgradeCommand(): string | null
  /**
   * Checks the next start, and uses `change` for it if the check passes.
   * @throws MeshError that says why the node would not start again
   */
  check(isUpgraded: boolean, change?: FlagChange): Promise<void>
  /** Called when the node has stopped and is to start again. */
  handleStopped(): void
}

export interface OwnRestartDeps {
  readonly startedWallMs: number
  readonly dataDir: string
  /** Starts the node again; null when the node runs inside another program. */
  readonly restarter: Restarter | null
  /** Returns the databases that do not answer. */
  readonly unready: () => readonly string[]
  /** Moves the writes of DuckDB databases to their followers, where it can. */
  readonly lendWrites: (isRolling: boolean) => Promise<void>
  /** Announces to the members that the node will return. */
  readonly announce: () => Promise<void>
  readonly clock: Clock
  readonly log: Log
}

interface Attempt {
  /** Id of the rolling restart; null for `rdb restart`. */
  readonly plan: string | null
  isOver: boolean
  problem: string | null
}

export class OwnRestart {
  readonly counters = { restarts: 0, refused: 0 }
  readonly #deps: OwnRestartDeps
  #attempt: Attempt | null = null
  #stop: (reason: string) => Promise<void> = () => Promise.resolve()

  constructor(deps: OwnRestartDeps) {
    this.#deps = deps
  }

  /** Sets the function that stops the node for a restart. It resolves once the stop has begun. */
  onStop(stop: (reason: string) => Promise<void>): void {
    this.#stop = stop
  }

  /** Start time of this process, which identifies it. */
  get run(): number {
    return this.#deps.startedWallMs
  }

  /** True from the order to restart until the process ends. */
  get isBusy(): boolean {
    return this.#attempt?.isOver === false
  }

  /** Returns the report of this node for the rolling restart `plan`. */
  report(plan: string, isUpgrade: boolean): NodeReport {
    const attempt = this.#attempt
    return {
      run: this.run,
      phase: this.isBusy ? 'busy' : 'serving',
      problem:
        this.inability(isUpgrade) ??
        this.#configurationProblem() ??
        (attempt?.plan === plan ? attempt.problem : null),
      unready: this.#deps.unready(),
    }
  }

  /** Returns why this node cannot restart itself; null if it can. */
  inability(isUpgrade: boolean): string | null {
    const { restarter } = this.#deps
    if (restarter === null) return 'it runs inside a program, which has to restart it'
    return isUpgrade && this.#configurationProblem() === null && restarter.upgradeCommand() === null
      ? 'its configuration has no upgradeCommand'
      : null
  }

  /** Returns the error of the configuration file, which is read again for the upgrade command. */
  #configurationProblem(): string | null {
    try {
      this.#deps.restarter?.upgradeCommand()
      return null
    } catch (error) {
      return `its configuration has an error: ${errorMessage(error)}`
    }
  }

  /**
   * Resolves when the node begins to stop.
   * @throws MeshError ERR_CANNOT_RESTART, ERR_UPGRADE_FAILED, or the error that would prevent the
   * start; the node then keeps running
   */
  async begin({
    plan,
    isUpgrade,
    reason,
    change,
  }: {
    readonly plan: string | null
    readonly isUpgrade: boolean
    readonly reason: string
    readonly change?: FlagChange | undefined
  }): Promise<void> {
    const { restarter, lendWrites, announce, log } = this.#deps
    const inability = this.inability(isUpgrade)
    if (restarter === null || inability !== null)
      throw new MeshError('ERR_CANNOT_RESTART', `this node cannot restart: ${inability ?? ''}`)
    if (this.isBusy)
      throw new MeshError('ERR_CANNOT_RESTART', 'this node is about to restart already', {
        nextStep: 'Wait until it is back: rdb status shows how long it has been up.',
      })
    const attempt: Attempt = { plan, isOver: false, problem: null }
    this.#attempt = attempt
    try {
      if (isUpgrade) await this.#upgrade(restarter)
      await restarter.check(isUpgrade, change)
      await lendWrites(plan !== null)
      await announce()
      await this.#stop(reason)
    } catch (error) {
      attempt.isOver = true
      attempt.problem = errorMessage(error)
      this.counters.refused++
      log.error({ err: error }, `This node does not restart: ${attempt.problem}`)
      throw error
    }
    // The node stays busy until its process has ended.
    this.counters.restarts++
  }

  /** @throws MeshError ERR_UPGRADE_FAILED */
  async #upgrade(restarter: Restarter): Promise<void> {
    const { dataDir, clock, log } = this.#deps
    const command = restarter.upgradeCommand() ?? ''
    log.info({ command }, 'running the upgrade command')
    const startedMs = clock.nowMs()
    const { problem, output } = await runShellCommand(command, {
      timeoutMs: UPGRADE_MS_MAX,
      cwd: dataDir,
    })
    const end = output.split('\n').slice(-outputLinesShown).join('\n')
    if (problem === null) {
      const seconds = Math.round((clock.nowMs() - startedMs) / 1000)
      log.info({ output: end }, `the upgrade command succeeded after ${seconds} s`)
      return
    }
    throw new MeshError(
      'ERR_UPGRADE_FAILED',
      `the upgrade command failed (${problem})${end === '' ? '' : `:\n${end}`}`,
    )
  }
}
