/** Answers from the watch what has become of a server whose sessions are in doubt. */
import { codeOf } from '../error-fields.ts'
import type { ServerWatch } from '../server-watch.ts'
import type { DatabaseIdentity, LinkLoss } from './server-link.ts'

/** The SQLSTATE of a server that shuts down or starts. */
const CANNOT_CONNECT_NOW = '57P03'
/** `pg_stat_activity` would hide the waits of other roles. */
const LOCK_WAITS_QUERY = `SELECT pid FROM pg_catalog.pg_locks WHERE NOT granted`

type Watch = Pick<ServerWatch, 'state' | 'cause' | 'fate' | 'poll' | 'queryServer' | 'tryLogin'>

export class ServerLife {
  readonly #watch: () => Watch

  constructor(watch: () => Watch) {
    this.#watch = watch
  }

  get isStandby(): boolean {
    return this.#watch().state.role === 'replica'
  }

  get allowsLongReads(): boolean {
    return this.#watch().state.allowsLongReads === true
  }

  /** Returns null unless the server has shown its system identifier and the OID. */
  identify({ name, oid }: DatabaseIdentity): DatabaseIdentity | null {
    const system = this.#watch().state.history?.split('/')[0]
    return system === undefined || oid === '' ? null : { name: `${system}/${name}`, oid }
  }

  /** Identifies the server's current run; undefined if it does not report its start. */
  get run(): unknown {
    return this.#watch().state.report?.startedUs
  }

  readonly queryServer: Watch['queryServer'] = (text, values) =>
    this.#watch().queryServer(text, values)

  /** Returns the server's processes that wait for a lock; none if it does not answer. */
  async lockWaits(): Promise<ReadonlySet<number>> {
    return new Set((await this.queryServer(LOCK_WAITS_QUERY, []))?.map(([pid]) => Number(pid)))
  }

  /** Whether the server does not answer. One that refuses a login still serves its sessions. */
  get isSilent(): boolean {
    const { state, cause } = this.#watch()
    return !state.ready && !isFromServer(cause)
  }

  /**
   * Finds out why a connection has closed. When a process dies, the server warns all other sessions
   * before it ends them. So only the session of that process is not warned.
   */
  async lossOf(run: unknown, wasWarned: boolean): Promise<LinkLoss> {
    const { fate } = this.#watch()
    const hasStopped = await this.hasStopped(run)
    if (fate.hasCrashed && !wasWarned) return 'crashed'
    return hasStopped ? 'stopped' : 'failed'
  }

  /** Whether a process of the server has just died. */
  async hasCrashed(): Promise<boolean> {
    const watch = this.#watch()
    const { fate } = watch
    // A server that answers a login has dealt with the dead process, and has warned the watch.
    if (watch.state.ready) await watch.tryLogin()
    // The first poll may have begun earlier.
    for (let polls = 0; polls < 2 && watch.state.ready; polls++) await watch.poll()
    return fate.hasCrashed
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
