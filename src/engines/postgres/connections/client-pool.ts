/** A bounded pool of connections to one server. */
import type pg from 'pg'
import type { MeshError } from '../../../base/errors.ts'
import { background, guarded } from '../../../base/background.ts'
import type { Log } from '../../../base/log.ts'
import type { LinkState } from '../links/server-link.ts'
import { ServerSession } from '../wire/server-session.ts'
import type { ConnectionTarget, FoundServer } from './connection-target.ts'
import { clientConfig, MeshClient, roleConfig } from './mesh-client.ts'
import type { RoleLogin } from './role-login.ts'
import { cut, type RunClient } from './query-run.ts'
import { FullServerRetry } from './full-server-retry.ts'
import { cancelledError, closedError } from '../../engine-errors.ts'
import { connectionSlots } from './connection-slots.ts'
import type { Release, Semaphore } from '../../../base/semaphore.ts'

const IDLE_TIMEOUT_MS = 60_000
/** Above the node's concurrency limit: queries normally wait in admission, not here. */
const WAITING_MAX = 10_000
/** Timeout for the pool's own queries, such as the first on a new connection. */
const ANSWER_TIMEOUT_MS = 5_000
/** Asks for the process ID, and for the connections that the server allows this role. */
const FIRST_QUERY = `SELECT pg_backend_pid(), LEAST(
  current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int,
  (SELECT rolconnlimit FROM pg_catalog.pg_roles WHERE rolname = session_user AND rolconnlimit >= 0),
  (SELECT datconnlimit FROM pg_catalog.pg_database WHERE datname = current_database() AND datconnlimit >= 0))`

/**
 * `read`: a single read outside a transaction. `any`: anything that the `pg` client can do. `link`:
 * client sessions, which may leave settings and prepared statements for one another.
 */
export type PoolUse = 'read' | 'any' | 'link'

export interface PooledConnection extends RunClient {
  readonly client: pg.Client
  readonly session: ServerSession
  /** The connection has its own server session (no pooler), whose process is `backendPid`. */
  readonly isDirect: boolean
  /** The connection is logged in as a client's role. It has no slot, and ends at its release. */
  readonly isOfRole: boolean
  /** Interrupts the read that runs on the connection; null if there is none. */
  interrupt: (() => void) | null
  /** Settings that the server has reported, as they are now. */
  readonly reported: Map<string, string>
  /** State that client sessions have left; null if none has used it since the last reset. */
  linkState: LinkState | null
}

interface Connection extends PooledConnection {
  idleSinceMs: number
  isClosed: boolean
  /** Releases the slot of the connection's latest user. */
  releaseSlot: Release | null
}

/** Connections that need no reset for a use. */
const FITS: Readonly<Record<PoolUse, (connection: Connection) => boolean>> = {
  read: ({ linkState }) => linkState === null,
  any: ({ linkState, session }) => linkState === null && !session.isSetForReads,
  link: ({ linkState, session }) => linkState !== null || !session.isUsed,
}

export class ClientPool {
  readonly #target: ConnectionTarget
  /** The server that connections lead to. It may change if the URL has several hosts. */
  #found: FoundServer | null = null
  readonly #log: Log
  readonly #slots: Semaphore
  readonly #retry = new FullServerRetry()
  /** Idle connections as a stack: the most recently used is taken first. */
  readonly #idle: Connection[] = []
  readonly #open = new Set<Connection>()
  readonly #connecting = new Set<pg.Client>()
  readonly #ending = new Set<Promise<void>>()
  #timer: NodeJS.Timeout | null = null
  /** Runs before a caller has to wait for a connection, and may release an unused one. */
  reclaim: (() => void) | null = null
  /** Connections that the server allows in all, as the latest connection was told. */
  serverConnectionsMax = 0

  constructor(target: ConnectionTarget, log: Log) {
    this.#target = target
    this.#log = log
    this.#slots = connectionSlots({
      slots: target.connectionsMax,
      waitingMax: WAITING_MAX,
      reclaim: () => this.reclaim?.(),
    })
  }

  get running(): number {
    return this.#slots.taken
  }

  get waiting(): number {
    return this.#slots.waiting
  }

  /** @throws MeshError ERR_OVERLOADED, ERR_QUERY_CANCELLED, ERR_NOT_SERVING; the server's error */
  async acquire(signal: AbortSignal, use: PoolUse = 'any'): Promise<PooledConnection> {
    const releaseSlot = await this.#slots.acquire(signal)
    let connection: Connection | undefined
    try {
      connection =
        this.#takeIdle(use) ??
        (await this.#retry.connect(
          signal,
          async () => this.#takeIdle(use) ?? (await this.#connect(signal)),
        ))
      await this.#prepare(connection, use, signal)
      connection.releaseSlot = releaseSlot
      return connection
    } catch (error) {
      if (connection !== undefined) this.#end(connection)
      releaseSlot()
      throw error
    }
  }

  /**
   * Opens a connection as a client's role, outside the pool. The caller limits their number.
   * @throws MeshError if the login is refused; the network's error
   */
  connectAs(role: RoleLogin, signal: AbortSignal): Promise<PooledConnection> {
    return this.#connect(signal, role)
  }

  /**
   * Handles the loss of the server: fails running reads and waiting callers, so that other copies
   * can take them. A running write may still get its response.
   */
  handleServerLost(reason: MeshError): void {
    this.#slots.refuseWaiting(reason)
    for (const client of this.#connecting) cut(client)
    for (const { client, interrupt } of this.#open) if (interrupt !== null) cut(client)
  }

  /** Takes an idle connection, preferring one that needs no reset. */
  #takeIdle(use: PoolUse): Connection | undefined {
    const { found } = this.#target.choice
    if (found !== this.#found) {
      this.#found = found
      this.#endIdle((connection) => !this.#leadsToServer(connection))
    }
    const fitting = this.#idle.findLastIndex(FITS[use])
    if (fitting < 0 || fitting === this.#idle.length - 1) return this.#idle.pop()
    return this.#idle.splice(fitting, 1)[0]
  }

  #leadsToServer({ client }: Connection): boolean {
    return !(client instanceof MeshClient) || client.leadsTo(this.#target.choice.found)
  }

  async #connect(signal: AbortSignal, role?: RoleLogin): Promise<Connection> {
    const target = this.#target
    const client = new MeshClient(
      role === undefined ? clientConfig(target) : roleConfig(target, role),
    )
    // The running query gets the error, too. Without a listener the process would crash.
    client.on('error', (error: Error) => {
      this.#log.debug({ err: error }, `A connection ended: ${error.message}`)
    })
    let pid: number
    const reported = reportedOn(client)
    this.#connecting.add(client)
    try {
      await (role === undefined ? client.connectChecked() : client.connectAs(role))
      const [row] = await this.ask<[string, string]>(client, FIRST_QUERY, signal)
      if (role === undefined) this.serverConnectionsMax = Number(row?.[1] ?? 0)
      pid = Number(row?.[0])
    } catch (error) {
      cut(client)
      throw error
    } finally {
      this.#connecting.delete(client)
    }
    // A pooler reports a process ID of its own.
    const isDirect = pid === client.processID
    client.isPooled = !isDirect
    const connection: Connection = {
      client,
      session: new ServerSession(client, isDirect),
      backendPid: pid,
      isDirect,
      isOfRole: role !== undefined,
      interrupt: null,
      reported,
      linkState: null,
      idleSinceMs: 0,
      isClosed: false,
      releaseSlot: null,
    }
    this.#open.add(connection)
    client.on('end', () => {
      connection.isClosed = true
      this.#open.delete(connection)
      const index = this.#idle.indexOf(connection)
      if (index >= 0) this.#idle.splice(index, 1)
    })
    return connection
  }

  /** Resets session state that the next user must not see. */
  async #prepare(connection: Connection, use: PoolUse, signal: AbortSignal): Promise<void> {
    const { session, linkState } = connection
    if (use === 'link' ? linkState === null && session.isUsed : linkState !== null)
      await this.#discardAll(connection, signal)
    else if (use === 'any' && session.isSetForReads) await this.#reset(connection, signal)
  }

  async #discardAll(connection: PooledConnection, signal: AbortSignal): Promise<void> {
    const { client, session } = connection
    await this.ask(client, 'DISCARD ALL', signal)
    if (client instanceof MeshClient && client.isPooled)
      await this.ask(client, `SET DateStyle = '${client.dateStyle}'`, signal)
    session.handleDiscarded()
    connection.linkState = null
  }

  /** Removes at once all that a session has left on the connection, and then releases it. */
  discard(on: PooledConnection): void {
    const released = this.#discardAll(on, new AbortController().signal).then(
      () => this.release(on, 'clean'),
      () => this.release(on, 'broken'), // The state ends with the connection.
    )
    background(released, () => cut(on.client))
  }

  /** Frees the slot of a connection that stays in use, so that another can be opened. */
  detach(on: PooledConnection): void {
    ;(on as Connection).releaseSlot?.()
  }

  async #reset({ client, session }: Connection, signal: AbortSignal): Promise<void> {
    await this.ask(
      client,
      'SET default_transaction_read_only = DEFAULT; SET statement_timeout = DEFAULT',
      signal,
    )
    session.handleReset()
  }

  /**
   * Runs a query on an acquired connection. Cuts the connection on a timeout or an abort, so that
   * neither the caller nor `close` waits for a silent server.
   */
  async ask<Row extends unknown[]>(
    client: pg.ClientBase,
    text: string,
    signal: AbortSignal,
  ): Promise<readonly Row[]> {
    const { promise: silence, reject } = Promise.withResolvers<never>()
    const giveUp = (error: Error): void => {
      cut(client)
      reject(error)
    }
    const timer = setTimeout(() => {
      giveUp(new Error(`no answer within ${ANSWER_TIMEOUT_MS} ms`))
    }, ANSWER_TIMEOUT_MS)
    const onAbort = (): void => {
      giveUp(cancelledError())
    }
    if (signal.aborted) onAbort()
    signal.addEventListener('abort', onAbort, { once: true })
    const asking = client.query<Row>({ text, rowMode: 'array' })
    const results = await Promise.race([asking, silence]).finally(() => {
      clearTimeout(timer)
      signal.removeEventListener('abort', onAbort)
    })
    // Several statements have a result each.
    return [results].flat().at(-1)?.rows ?? []
  }

  /** Returns a connection to the pool. `isDiscarded`: its session was reset by DISCARD ALL. */
  release(on: RunClient, state: 'clean' | 'broken', isDiscarded = false): void {
    const connection = on as Connection
    if (isDiscarded) connection.session.handleDiscarded()
    const isReusable = state === 'clean' && !connection.isOfRole && !connection.isClosed
    if (!isReusable || !this.#leadsToServer(connection)) this.#end(connection)
    else {
      connection.idleSinceMs = performance.now()
      this.#idle.push(connection)
      this.#timer ??= setInterval(
        guarded(() => {
          const sinceMs = performance.now() - IDLE_TIMEOUT_MS
          this.#endIdle(({ idleSinceMs }) => idleSinceMs <= sinceMs)
        }),
        IDLE_TIMEOUT_MS / 2,
      ).unref()
    }
    this.#retry.handleFree()
    connection.releaseSlot?.()
  }

  #endIdle(isOver: (connection: Connection) => boolean): void {
    for (const connection of this.#idle.filter(isOver)) {
      this.#idle.splice(this.#idle.indexOf(connection), 1)
      this.#end(connection)
    }
    if (this.#idle.length > 0 || this.#timer === null) return
    clearInterval(this.#timer)
    this.#timer = null
  }

  #end({ client }: Connection): void {
    const ending = client
      .end()
      .catch((error: unknown) => {
        this.#log.debug({ err: error }, 'A connection could not be ended.')
      })
      .finally(() => this.#ending.delete(ending))
    this.#ending.add(ending)
  }

  /** Ends the reads. Resolves when every connection has come back and is closed. */
  async close(): Promise<void> {
    for (const connection of this.#open) connection.interrupt?.()
    await this.#slots.close(closedError)
    this.#endIdle(() => true)
    await Promise.all(this.#ending)
  }
}

/** Follows the settings that the server reports (`ParameterStatus`). */
function reportedOn(client: pg.Client): Map<string, string> {
  const reported = new Map<string, string>()
  const { connection } = client as pg.Client & { readonly connection: pg.Connection }
  connection.on(
    'parameterStatus',
    (status: { readonly parameterName: string; readonly parameterValue: string }) => {
      reported.set(status.parameterName, status.parameterValue)
    },
  )
  return reported
}
