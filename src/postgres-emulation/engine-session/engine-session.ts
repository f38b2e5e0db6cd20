/**
 * A session on a database without a PostgreSQL server: each statement runs on the nearest healthy
 * copy. This class drives the pure `SessionMachine`.
 */
import { background, reportUnexpected } from '../../base/background.ts'
import { waitAtMost } from '../../base/time/clock.ts'
import { OUTCOME_WAIT_MS } from '../../query-protocol/write-outcome.ts'
import { UNEXPECTED } from '../../postgres-protocol/unexpected.ts'
import { ServerMessages } from '../../postgres-protocol/wire/server-messages.ts'
import type { Activity, ClientSession } from '../../postgres-protocol/session.ts'
import type { EmulationDeps } from '../inspection.ts'
import { SessionSettings } from '../../postgres-protocol/settings/session-settings.ts'
import { MeshWork } from './mesh/mesh-work.ts'
import { type SessionEffect, SessionMachine } from './machine/session-machine.ts'
import type { Work } from './machine/work.ts'

/** Reading from the client pauses while more than this many bytes of its messages are queued. */
const QUEUED_BYTES_MAX = 1 << 20

export class EngineSession implements ClientSession {
  readonly #deps: EmulationDeps
  readonly #settings: SessionSettings
  readonly #machine: SessionMachine
  readonly #work: MeshWork
  /** Resolves when the client has read the buffered output; null while it keeps up. */
  #drained: PromiseWithResolvers<void> | null = null
  /** The latest work that may commit, or fetch the rows of a commit. */
  #working: Promise<void> | null = null
  #isWorking = false
  #isPaused = false
  #isClosed = false
  #onIdle: (() => void) | null = null
  readonly #fail = (): void => this.#deps.output.end(new ServerMessages().error(UNEXPECTED).take())

  constructor(deps: EmulationDeps) {
    this.#deps = deps
    const { login, inspection } = deps
    this.#settings = new SessionSettings({
      login,
      node: inspection.name,
      position: () => this.#work.position,
      copyAccess: () => {
        const engine = inspection.engineOf(login.database)
        const isReadOnly = engine?.isReadOnly === true || deps.rights?.writes === false
        return { isReadOnly, isStandby: engine?.role === 'replica' }
      },
    })
    this.#machine = new SessionMachine(this.#settings)
    this.#work = new MeshWork(deps, this.#settings, () => this.#isWorking)
  }

  get activity(): Activity {
    if (!this.#machine.isQuiet) return { state: 'active' }
    return { state: this.#machine.isIdle ? 'idle' : 'idle in transaction' }
  }

  begin(): Promise<Readonly<Record<string, string>>> {
    return Promise.resolve(Object.fromEntries(this.#settings.takeReports()))
  }

  receive(messages: Buffer): void {
    this.#work.handleActivity()
    this.#perform(this.#machine.handleMessages(messages))
  }

  handleDrained(): void {
    this.#drained?.resolve()
    this.#drained = null
    this.#pace()
  }

  cancel(): void {
    // Between statements there is nothing to cancel, and a cursor of the last one must stay open.
    if (!this.#machine.isQuiet) this.#work.cancel()
  }

  async drain(signal: AbortSignal): Promise<void> {
    if (this.#machine.isIdle || this.#isClosed) return
    await new Promise<void>((resolve) => {
      this.#onIdle = resolve
      signal.addEventListener('abort', () => resolve(), { once: true })
    })
    // The node stops a running write now. Its client must get the outcome before the farewell.
    await waitAtMost(this.#deps.inspection.clock, 2 * OUTCOME_WAIT_MS, this.#untilAnswered())
  }

  async #untilAnswered(): Promise<void> {
    while (this.#working !== null && this.#drained === null) {
      const working = this.#working
      this.#working = null
      await Promise.allSettled([working])
    }
  }

  close(): void {
    this.#isClosed = true
    this.#work.close()
    this.handleDrained()
    this.#onIdle?.()
  }

  #perform(effects: readonly SessionEffect[]): void {
    for (const effect of effects) {
      if (effect.kind === 'work') {
        const working = this.#run(effect.work)
        if (effect.work.kind !== 'lock') this.#working = working
        background(working, this.#fail)
      } else if (effect.kind === 'end') this.#deps.output.end()
      else if (effect.kind === 'log-bug') reportUnexpected(effect.error)
      else if (!this.#deps.output.write(effect.bytes)) this.#drained ??= Promise.withResolvers()
    }
    this.#pace()
    if (this.#machine.isIdle) this.#onIdle?.()
  }

  async #run(work: Work): Promise<void> {
    // Backpressure: start no work while the client is behind with reading.
    if (this.#drained !== null) await this.#drained.promise
    let next: () => SessionEffect[]
    this.#isWorking = true
    try {
      const result = await this.#work.perform(work)
      next = () => this.#machine.handleResult(result)
    } catch (error) {
      next = () => this.#machine.handleFailure(error)
    }
    this.#isWorking = false
    if (!this.#isClosed) this.#perform(next())
  }

  /** Pauses reading while the client is behind with its responses or its messages pile up. */
  #pace(): void {
    const mustPause = this.#drained !== null || this.#machine.queuedBytes > QUEUED_BYTES_MAX
    if (mustPause === this.#isPaused || this.#isClosed) return
    this.#isPaused = mustPause
    this.#deps.output.setReading(!mustPause)
  }
}
