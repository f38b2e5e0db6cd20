/** Answers from the watch what has become of a server whose sessions are in doubt. */
import { codeOf } from '../error-fields.ts'
import type { ServerWatch } from '../server-watch.ts'

/** The SQLSTATE of a server that shuts down or starts. */
const CANNOT_CONNECT_NOW = '57P03'

export class ServerLife {
  readonly #watch: () => Pick<ServerWatch, 'state' | 'cause' | 'poll'>

  constructor(watch: () => Pick<ServerWatch, 'state' | 'cause' | 'poll'>) {
    this.#watch = watch
  }

  get isStandby(): boolean {
    return this.#watch().state.role === 'replica'
  }

  /** Identifies the server's current run; undefined if it does not report its start. */
  get run(): unknown {
    return this.#watch().state.report?.startedUs
  }

  /** Whether the server does not answer. One that refuses a login still serves its sessions. */
  get isSilent(): boolean {
    const { state, cause } = this.#watch()
    return !state.ready && !(cause instanceof Error && 'severity' in cause)
  }

  /**
   * Whether the server has stopped since `run` was read. A shutdown and `pg_terminate_backend` end
   * a session with the same error, so only the server can tell them apart.
   */
  async hasStopped(run: unknown): Promise<boolean> {
    const watch = this.#watch()
    // The first poll may have begun earlier, or may find that its own connection was terminated.
    await watch.poll()
    await watch.poll()
    if (watch.state.ready) return this.run !== run
    return this.isSilent || codeOf(watch.cause) === CANNOT_CONNECT_NOW
  }
}
