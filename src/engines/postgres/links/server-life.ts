/** Answers from the watch what has become of a server whose sessions are in doubt. */
import { notStarted } from '../../../base/errors.ts'
import { codeOf } from '../error-fields.ts'
import type { ServerWatch } from '../server-watch.ts'

/** The SQLSTATE of a server that shuts down or starts. */
const CANNOT_CONNECT_NOW = '57P03'
const LIMIT_QUERY = `SELECT current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int,
  (SELECT datconnlimit FROM pg_catalog.pg_database WHERE datname = current_database() AND datconnlimit >= 0)`
/** Logins share an answer about the limit for this long, so that they cannot flood the watch. */
const LIMIT_VALID_MS = 1_000

type Watch = Pick<ServerWatch, 'state' | 'cause' | 'poll' | 'query' | 'tryLogin'>

export class ServerLife {
  readonly #watch: () => Watch
  #limit: { readonly askedMs: number; readonly answer: ReturnType<Watch['query']> } | null = null

  constructor(watch: () => Watch) {
    this.#watch = watch
  }

  get isStandby(): boolean {
    return this.#watch().state.role === 'replica'
  }

  /** Identifies the server's current run; undefined if it does not report its start. */
  get run(): unknown {
    return this.#watch().state.report?.startedUs
  }

  /** Connections that the server allows the database, whatever their roles. @throws MeshError */
  async connectionsMax(): Promise<number> {
    const nowMs = performance.now()
    if (this.#limit === null || nowMs - this.#limit.askedMs > LIMIT_VALID_MS)
      this.#limit = { askedMs: nowMs, answer: this.#watch().query(LIMIT_QUERY, []) }
    const row = (await this.#limit.answer)?.[0]
    if (row !== undefined) return Math.min(Number(row[0]), Number(row[1] ?? Infinity))
    this.#limit = null
    throw notStarted('ERR_NOT_SERVING', 'the database server does not answer')
  }

  /** Whether the server does not answer. One that refuses a login still serves its sessions. */
  get isSilent(): boolean {
    const { state, cause } = this.#watch()
    return !state.ready && !isFromServer(cause)
  }

  /**
   * Whether the server has stopped since `run` was read. A shutdown and `pg_terminate_backend` end
   * a session with the same error, so only the server can tell them apart.
   */
  async hasStopped(run: unknown): Promise<boolean> {
    const watch = this.#watch()
    // A server that shuts down ends its sessions one after another, so the watch's own may still
    // answer. But it takes no login once it has begun.
    const refusal = await watch.tryLogin()
    await watch.poll()
    if (refusal !== null && isStopping(refusal)) return true
    // The first poll may have begun earlier, or may find that its own connection was terminated.
    await watch.poll()
    return watch.state.ready ? this.run !== run : isStopping(watch.cause)
  }
}

function isFromServer(error: unknown): boolean {
  return error instanceof Error && 'severity' in error
}

function isStopping(error: unknown): boolean {
  return !isFromServer(error) || codeOf(error) === CANNOT_CONNECT_NOW
}
