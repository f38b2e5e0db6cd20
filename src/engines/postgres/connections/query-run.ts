/**
 * Runs one write on a pooled connection. It is committed in a round trip of its own, so that a
 * failure before that is known to have changed nothing. The connection is released exactly once,
 * and is closed if something may still run on it.
 */
import type pg from 'pg'
import type { Access } from '../../engine.ts'
import { background, guarded } from '../../../base/background.ts'
import type { BoundParameters } from '../parameters.ts'
import { POSITION_QUERY, type PositionReader } from '../server-positions.ts'
import { asText, clearingAtEnd, clearSession } from './mesh-client.ts'
import { Portal, type RowsRead } from './portal.ts'
import { cancelledError } from '../../engine-errors.ts'
import { limitOf } from '../wire/server-session.ts'
import { sqlString } from '../../../sql/quoting.ts'
import { replicated } from './replicated.ts'

export interface RunClient {
  /** False behind a pooler, where the session may be another one for each transaction. */
  readonly isDirect?: boolean
  readonly client: pg.ClientBase
  readonly backendPid: number
}

export interface QueryRunDeps {
  readonly on: RunClient
  readonly signal: AbortSignal
  /** The server's `statement_timeout`; null: its own setting. */
  readonly timeoutMs: number | null
  /** Reads the position of a write; absent if the caller does not want it. */
  readonly positionIn?: PositionReader | undefined
  /** Asks the server to cancel the connection's running statement. */
  readonly cancel: (backendPid: number) => Promise<boolean>
  readonly release: (state: 'clean' | 'broken') => void
}

/** Time for the server to answer a cancellation, or to clear a connection for its next user. */
export const GRACE_MS = 5_000
const TIMEOUTS = ['statement_timeout', 'idle_in_transaction_session_timeout']

/** A statement on a connection, by itself or within a transaction. */
export type StatementRun = Pick<
  QueryRun,
  'access' | 'open' | 'read' | 'runAlone' | 'commit' | 'end'
>

export class QueryRun {
  readonly access: Access = 'write'
  readonly #deps: QueryRunDeps
  #portal: Portal | null = null
  #position: string | null = null
  #inTransaction = false
  #isBroken = false
  #pending: Promise<unknown> | null = null
  #ending: Promise<void> | null = null
  #mayBeCommitted = false
  /** Resolves when the connection closes. */
  readonly #lost: Promise<void>
  readonly #onLost: () => void
  /** The write is done and will be committed; only its rows are still being read. */
  #commitsOnEnd = false
  readonly #onAbort = guarded((): void => {
    if (this.#pending === null || this.#commitsOnEnd) background(this.end())
    else background(this.#interrupt())
  })

  constructor(deps: QueryRunDeps) {
    this.#deps = deps
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#lost = promise
    this.#onLost = () => {
      this.#isBroken = true
      resolve()
    }
    deps.on.client.on('end', this.#onLost)
    deps.signal.addEventListener('abort', this.#onAbort, { once: true })
  }

  get signal(): AbortSignal {
    return this.#deps.signal
  }

  /** Whether the server may have committed the write. */
  get mayBeCommitted(): boolean {
    return this.#mayBeCommitted || this.#commitsOnEnd
  }

  /** Position of the write after its commit; null if it is unknown or unwanted. */
  get position(): string | null {
    return this.#position
  }

  async #call<T>(work: () => Promise<T>): Promise<T> {
    if (this.#deps.signal.aborted || this.#ending !== null) throw cancelledError()
    const pending = Promise.race([work(), this.#untilLost()])
    this.#pending = pending
    try {
      return await pending
    } finally {
      this.#pending = null
    }
  }

  /** Rejects after the connection has ended, and after the error that the server sent with it. */
  async #untilLost(): Promise<never> {
    await this.#lost
    await new Promise((resolve) => {
      setImmediate(resolve)
    })
    throw new Error('the connection ended')
  }

  /** Prepares for `read`, which sends the statement together with its BEGIN. */
  open(sql: string, bound: BoundParameters): void {
    const { timeoutMs, on } = this.#deps
    const limits =
      timeoutMs === null ? [] : TIMEOUTS.map((name) => `SET LOCAL ${name} = ${limitOf(timeoutMs)}`)
    this.#inTransaction = true
    this.#portal = new Portal(on.client, sql, bound, ['BEGIN', ...limits])
  }

  /** From now on the write is committed, whether or not its reader takes all rows. */
  commitOnEnd(): void {
    this.#commitsOnEnd = true
  }

  /** Ends the run and rolls back its write. */
  async rollback(): Promise<void> {
    this.#commitsOnEnd = false
    await this.end()
  }

  /** Reads up to `rowsMax` more rows. */
  read(rowsMax: number): Promise<RowsRead> {
    return this.#call(() => (this.#portal as Portal).read(rowsMax))
  }

  /** Runs a write without rows outside a transaction, because some are not allowed inside one. */
  async runAlone(sql: string, values: unknown[]): Promise<void> {
    const {
      timeoutMs,
      on: { client, isDirect },
    } = this.#deps
    // Behind a pooler the setting would affect other clients; the node enforces the deadline.
    if (timeoutMs !== null && isDirect !== false)
      await this.#call(() => client.query(`SET statement_timeout = ${limitOf(timeoutMs)}`))
    await this.#call(() => {
      this.#mayBeCommitted = true
      return replicated(client, () => client.query(singleStatement(sql, values)))
    })
  }

  /**
   * Commits a write. Call it after the last row.
   * @throws the server's error, after which a write has not happened
   */
  async commit(): Promise<void> {
    const {
      positionIn,
      on: { client },
    } = this.#deps
    if (this.#inTransaction) {
      this.#mayBeCommitted = true
      this.#position = (
        await this.#call(() => replicated(client, () => commitOn(client, positionIn)))
      ).position
      this.#inTransaction = false
    } else if (positionIn !== undefined)
      // The write has taken effect, even if this query fails.
      this.#position = await this.#call(() => client.query(textQuery(POSITION_QUERY))).then(
        ({ rows: [row = []] }) => positionIn(row),
        () => null,
      )
  }

  /** Cancels the statement at the server, and cuts the connection if it does not stop in time. */
  async #interrupt(): Promise<void> {
    this.#isBroken = true
    const pending = this.#pending
    await this.#inGrace(async () => {
      if (!(await this.#deps.cancel(this.#deps.on.backendPid))) cut(this.#deps.on.client)
      await pending
    })
  }

  #inGrace(work: () => Promise<void>): Promise<boolean> {
    return succeedsInGrace(work, this.#lost, () => cut(this.#deps.on.client))
  }

  /**
   * Resolves when the connection is released. Rolls back unless `commit` or `commitOnEnd` was
   * called. Idempotent; never rejects.
   */
  end(): Promise<void> {
    return (this.#ending ??= this.#end())
  }

  async #end(): Promise<void> {
    const {
      signal,
      release,
      on: { client },
    } = this.#deps
    signal.removeEventListener('abort', this.#onAbort)
    const commitsOnEnd = this.#commitsOnEnd
    if (this.#pending !== null && !commitsOnEnd) await this.#interrupt()
    const isClean =
      !this.#isBroken &&
      (await this.#inGrace(async () => {
        await this.#pending?.catch(() => undefined)
        if (this.#inTransaction)
          await client.query((commitsOnEnd ? 'COMMIT' : 'ROLLBACK') + clearingAtEnd(client))
        // A function may have left settings, locks or temporary tables.
        await clearSession(client)
      }))
    client.removeListener('end', this.#onLost)
    release(isClean && !this.#isBroken ? 'clean' : 'broken')
  }
}

/** Commits, and reads the position in the same round trip. */
export async function commitOn(
  client: pg.ClientBase,
  positionIn: PositionReader | undefined,
): Promise<{ readonly command: string; readonly position: string | null }> {
  const commit = `COMMIT${clearingAtEnd(client)}`
  const query = positionIn === undefined ? commit : textQuery(`${commit}; ${POSITION_QUERY}`)
  // For several statements `pg` returns several results.
  const results = [await client.query<Array<string | null>>(query)].flat()
  const position = positionIn?.(results.at(-1)?.rows[0] ?? []) ?? null
  return { command: results[0]?.command ?? '', position }
}

/** Commits a prepared transaction, which must be the only statement of its message. */
export async function commitPreparedOn(
  client: pg.ClientBase,
  name: string,
  positionIn: PositionReader | undefined,
): ReturnType<typeof commitOn> {
  const { command } = await replicated(client, () =>
    client.query(`COMMIT PREPARED ${sqlString(name)}`),
  )
  if (positionIn === undefined) return { command, position: null }
  const { rows } = await client.query<Array<string | null>>(textQuery(POSITION_QUERY))
  return { command, position: positionIn(rows[0] ?? []) }
}

function textQuery(text: string): pg.QueryArrayConfig {
  return { text, rowMode: 'array', types: asText }
}

/** Asks for the extended protocol, because the simple one would take several statements. */
export function singleStatement(
  sql: string,
  values: unknown[],
): pg.QueryArrayConfig & { queryMode: 'extended' } {
  return { ...textQuery(sql), values, queryMode: 'extended' }
}

/** Returns whether the work succeeded within the grace period, and before the connection closed. */
export async function succeedsInGrace(
  work: () => Promise<void>,
  lost: Promise<void>,
  onTooLate?: () => void,
): Promise<boolean> {
  const { promise: tooLate, resolve } = Promise.withResolvers<boolean>()
  const timer = setTimeout(
    guarded(() => {
      onTooLate?.()
      resolve(false)
    }),
    GRACE_MS,
  )
  // A failure needs no report: the caller drops the connection.
  const isDone = await Promise.race([
    work().then(
      () => true,
      () => false,
    ),
    tooLate,
    lost.then(() => false),
  ])
  clearTimeout(timer)
  return isDone
}

/** Destroys the client's socket, which fails its running query. */
export function cut(client: pg.ClientBase): void {
  ;(
    client as pg.ClientBase & { readonly connection?: { readonly stream: { destroy(): void } } }
  ).connection?.stream.destroy()
}
