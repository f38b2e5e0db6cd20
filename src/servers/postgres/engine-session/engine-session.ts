/**
 * A session on databases without a PostgreSQL server: the mesh answers each statement by whichever
 * copy is nearest and healthy. `SessionMachine` decides, this drives it.
 */
import type { ClientSession, SessionNeeds } from '../session.ts'
import { SessionSettings } from '../settings/session-settings.ts'
import { MeshWork } from './mesh/mesh-work.ts'
import { type SessionEffect, SessionMachine } from './machine/session-machine.ts'
import type { Work } from './machine/work.ts'

/** The client is not read any further while so many bytes of its messages wait. */
const QUEUED_BYTES_MAX = 1 << 20

export class EngineSession implements ClientSession {
  readonly #needs: SessionNeeds
  readonly #settings: SessionSettings
  readonly #machine: SessionMachine
  readonly #work: MeshWork
  /** Resolves when the client has read what was waiting for it; null while it keeps up. */
  #drained: PromiseWithResolvers<void> | null = null
  #isPaused = false
  #isClosed = false
  #onIdle: (() => void) | null = null

  constructor(needs: SessionNeeds) {
    this.#needs = needs
    const { login, inspection } = needs
    this.#settings = new SessionSettings({
      login,
      node: inspection.name,
      standing: () => {
        const engine = inspection.engineOf(login.database)
        const isReadOnly = engine?.isReadOnly === true || needs.rights?.writes === false
        return { isReadOnly, isStandby: engine?.role === 'replica' }
      },
    })
    this.#machine = new SessionMachine(this.#settings)
    this.#work = new MeshWork(needs, this.#settings)
  }

  begin(): Promise<Readonly<Record<string, string>>> {
    return Promise.resolve(Object.fromEntries(this.#settings.takeReports()))
  }

  receive(messages: Buffer): void {
    this.#perform(this.#machine.handleMessages(messages))
  }

  handleDrained(): void {
    this.#drained?.resolve()
    this.#drained = null
    this.#pace()
  }

  cancel(): void {
    this.#work.cancel()
  }

  async drain(signal: AbortSignal): Promise<void> {
    if (this.#machine.isIdle || this.#isClosed) return
    await new Promise<void>((resolve) => {
      this.#onIdle = resolve
      signal.addEventListener('abort', () => resolve(), { once: true })
    })
  }

  close(): void {
    this.#isClosed = true
    this.#work.close()
    this.handleDrained()
    this.#onIdle?.()
  }

  #perform(effects: readonly SessionEffect[]): void {
    for (const effect of effects) {
      if (effect.kind === 'work') void this.#run(effect.work)
      else if (effect.kind === 'end') this.#needs.output.end()
      else if (effect.kind === 'log-bug')
        this.#needs.inspection.log.error(
          { err: effect.error },
          'a statement of a PostgreSQL client failed because of a bug in this program',
        )
      else if (!this.#needs.output.write(effect.bytes)) this.#drained ??= Promise.withResolvers()
    }
    this.#pace()
    if (this.#machine.isIdle) this.#onIdle?.()
  }

  async #run(work: Work): Promise<void> {
    // A client that reads slowly slows down what is made for it.
    if (this.#drained !== null) await this.#drained.promise
    let next: () => SessionEffect[]
    try {
      const result = await this.#work.perform(work)
      next = () => this.#machine.handleResult(result)
    } catch (error) {
      next = () => this.#machine.handleFailure(error)
    }
    if (!this.#isClosed) this.#perform(next())
  }

  /** Reads the client while it reads its answers and its messages do not pile up. */
  #pace(): void {
    const mustPause = this.#drained !== null || this.#machine.queuedBytes > QUEUED_BYTES_MAX
    if (mustPause === this.#isPaused || this.#isClosed) return
    this.#isPaused = mustPause
    this.#needs.output.setReading(!mustPause)
  }
}
