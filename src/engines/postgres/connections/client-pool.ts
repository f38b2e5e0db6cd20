/**
 * A bounded pool of connections to one server. A connection serves only callers with its login. At
 * the limit, an idle one of another login is closed to make room.
 */
import type pg from 'pg'
import type { MeshError } from '../../../base/errors.ts'
import { background, guarded } from '../../../base/background.ts'
import type { Log } from '../../../base/log.ts'
import type { LinkState } from '../links/server-link.ts'
import { ServerSession } from '../wire/server-session.ts'
import type { ConnectionTarget, FoundServer } from './connection-target.ts'
import { clientConfig, MeshClient, roleConfig, sessionConfig } from './mesh-client.ts'
import { type RoleLogin, verdictOf } from './role-login.ts'
import { HAS_FORMATS } from './session-check.ts'
import { cut, type RunClient } from './query-run.ts'
import { FullServerRetry, isFull } from './full-server-retry.ts'
import { cancelledError, closedError } from '../../engine-errors.ts'
import { connectionSlots } from './connection-slots.ts'
import type { Release, Semaphore } from '../../../base/semaphore.ts'

const IDLE_TIMEOUT_MS = 60_000
/** Above the node's concurrency limit: queries normally wait in admission, not here. */
const WAITING_MAX = 10_000
/** Timeout for the pool's own queries, such as the first on a new connection. */
const ANSWER_TIMEOUT_MS = 5_000
/** Asks for the process ID, the connections that the server allows this role, and the formats. */
const FIRST_QUERY = `SELECT pg_backend_pid(), LEAST(
  current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int,
  (SELECT rolconnlimit FROM pg_catalog.pg_roles WHERE rolname = session_user AND rolconnlimit >= 0),
  (SELECT datconnlimit FROM pg_catalog.pg_database WHERE datname = current_database() AND datconnlimit >= 0)),
  ${HAS_FORMATS}`
/** The server's function that refuses a role at its CONNECTION LIMIT. */
const ROLE_LIMIT_ROUTINE = 'InitializeSessionUserId'
/** The `login` of the node's own role. */
export const NODE_LOGIN = ''

/** A client session, which may leave settings and prepared statements for the next. */
export interface SessionUse {
  /** `NODE_LOGIN`, or `loginOf(role)`. */
  readonly login: string
  readonly role: RoleLogin | undefined
  readonly askedMs: number
  /** Identifies the defaults that a login gets now. */
  readonly defaults: string
  /** The connection must have had no other user. */
  readonly needsUnused: boolean
  /** False if the session's connection comes on top of the pool's size. */
  readonly takesSlot: boolean
  /** Frees a connection that a session does not use, because the server refuses another. */
  readonly makeRoom: () => void
}

/** `read`: a single read outside a transaction. `any`: anything that the `pg` client can do. */
export type PoolUse = 'read' | 'any' | SessionUse

export interface PooledConnection extends RunClient {
  readonly client: pg.Client
  readonly session: ServerSession
  /** The connection has its own server session (no pooler), whose process is `backendPid`. */
  readonly isDirect: boolean
  /** The connection is logged in as a client's role. */
  readonly isOfRole: boolean
  readonly login: string
  /** The `defaults` at its login; null if they are not known. */
  readonly defaults: string | null
  /** Interrupts the read that runs on the connection; null if there is none. */
  interrupt: (() => void) | null
  /** Settings that the server has reported, as they are now. */
  readonly reported: Map<string, string>
  /** State that client sessions have left; null if none has used it since the last reset. */
  linkState: LinkState | null
}

interface Connection extends PooledConnection {
  /** Its login has set the node's formats, without which it serves only sessions. */
  readonly hasFormats: boolean
  readonly loginMs: number
  isUsed: boolean
  isDetached: boolean
  idleSinceMs: number
  isClosed: boolean
  /** Releases the slot of the connection's latest user. */
  releaseSlot: Release | null
}

/** Whether the connection needs no reset for a use. */
function fits({ linkState, session }: Connection, use: PoolUse): boolean {
  if (typeof use === 'object') return linkState !== null || !session.isUsed
  return linkState === null && (use === 'read' || !session.isSetForReads)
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
  /** Logins under way that check a client's secret. */
  readonly #checking = new Map<string, Promise<void>>()
  readonly #ending = new Set<Promise<void>>()
  #timer: NodeJS.Timeout | null = null
  /** Runs before a caller has to wait for a connection, and may release an unused one. */
  reclaim: (() => void) | null = null
  /** Connections that the server allows in all, as the latest connection was told. */
  serverConnectionsMax = 0
  /** Whether the latest connection has found no pooler in front of the server. */
  isDirect = true
  /** Returns the connections that sessions may have on top of the pool's size. */
  growth: () => number = () => 0
  /** Returns the `defaults` of a login, if they were read a moment ago. */
  knownDefaults: () => string | null = () => null
  /** The `defaults` that equal the node's formats, so that sessions can share its connections. */
  #alikeDefaults: string | null = null
  #detached = 0
  #isClosed = false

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

  /** Connections that are open or being opened, without the detached ones. */
  get size(): number {
    return this.#open.size + this.#connecting.size - this.#detached
  }

  /** Whether sessions may have connections on top of the pool's size. Those of roles always do. */
  get grows(): boolean {
    return this.hasRoles || (this.#target.grows === true && this.isDirect)
  }

  get hasRoles(): boolean {
    return this.#target.roles === 'server'
  }

  /** @throws MeshError ERR_OVERLOADED, ERR_QUERY_CANCELLED, ERR_NOT_SERVING; the server's error */
  async acquire(signal: AbortSignal, use: PoolUse = 'any'): Promise<PooledConnection> {
    const session = typeof use === 'object' ? use : null
    const releaseSlot = session?.takesSlot === false ? null : await this.#slots.acquire(signal)
    let connection: Connection | undefined
    try {
      connection =
        this.#takeIdle(use) ?? (await this.#retry.connect(signal, () => this.#find(use, signal)))
      await this.#prepare(connection, use, signal)
      connection.releaseSlot = releaseSlot
      connection.isUsed ||= session === null
    } catch (error) {
      if (connection !== undefined) this.#end(connection)
      releaseSlot?.()
      throw session?.role !== undefined && isFull(error) ? verdictOf(error) : error
    }
    if (session === null || !signal.aborted) return connection
    this.release(connection, 'clean')
    throw cancelledError()
  }

  /** Clients that enter with the same secret wait for one another, since one login checks many. */
  async #find(use: PoolUse, signal: AbortSignal): Promise<Connection> {
    if (typeof use !== 'object')
      return this.#takeIdle(use) ?? (await this.#connectFor(null, signal))
    const { login } = use
    while (this.#checking.has(login) && !this.#isAccepted(use)) await this.#checking.get(login)
    if (signal.aborted) throw cancelledError()
    if (this.#isAccepted(use)) return this.#takeIdle(use) ?? (await this.#connectFor(use, signal))
    const checked = Promise.withResolvers<void>()
    this.#checking.set(login, checked.promise)
    try {
      return await this.#connectFor(use, signal)
    } finally {
      this.#checking.delete(login)
      checked.resolve()
    }
  }

  async #connectFor(session: SessionUse | null, signal: AbortSignal): Promise<Connection> {
    if (this.#isClosed) throw closedError()
    const login = session?.login ?? NODE_LOGIN
    // A role's new login replaces an earlier one.
    const replaced = this.#idle.find((idle) => idle.isOfRole && idle.login === login)
    if (replaced !== undefined) this.#endIdle((idle) => idle === replaced)
    this.#shrinkTo(this.#target.connectionsMax + this.growth() - 1)
    try {
      return await this.#connect(signal, session)
    } catch (error) {
      if (!isFull(error)) throw error
      const isRoleFull = (error as pg.DatabaseError).routine === ROLE_LIMIT_ROUTINE
      if (isRoleFull && login !== NODE_LOGIN) {
        if (![...this.#open].some((open) => open.login === login)) throw verdictOf(error)
      } else this.#shrinkTo(this.size - 1)
      ;(session?.makeRoom ?? this.reclaim)?.()
      throw error
    }
  }

  /** Closes idle connections beyond the limit, and those beyond the size that are idle for long. */
  shrink(idleMs: number): void {
    const { connectionsMax } = this.#target
    this.#shrinkTo(connectionsMax + this.growth())
    this.#shrinkTo(connectionsMax, performance.now() - idleMs)
  }

  #shrinkTo(size: number, idleSinceMs = Infinity): void {
    if (this.size > size)
      this.#endIdle((idle) => this.size > size && idle.idleSinceMs <= idleSinceMs)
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
    let serves = ({ hasFormats }: Connection): boolean => hasFormats
    if (typeof use === 'object') {
      if (!this.#isAccepted(use)) return undefined
      const isStale = ({ defaults }: Connection): boolean => defaults !== use.defaults
      this.#endIdle((idle) => isStale(idle) && !idle.hasFormats)
      serves = (idle) =>
        idle.login === use.login &&
        !isStale(idle) &&
        !(use.needsUnused && idle.isUsed) &&
        (!idle.hasFormats || use.defaults === this.#alikeDefaults)
    }
    let at = this.#idle.findLastIndex((idle) => serves(idle) && fits(idle, use))
    if (at < 0) at = this.#idle.findLastIndex(serves)
    if (at < 0) return undefined
    return at === this.#idle.length - 1 ? this.#idle.pop() : this.#idle.splice(at, 1)[0]
  }

  /** Whether the server has accepted the session's login since the client has asked to enter. */
  #isAccepted({ role, login, askedMs }: SessionUse): boolean {
    if (role === undefined || role.isAccepted === true) return true
    return [...this.#open].some((open) => open.login === login && open.loginMs >= askedMs)
  }

  #leadsToServer({ client }: Connection): boolean {
    return !(client instanceof MeshClient) || client.leadsTo(this.#target.choice.found)
  }

  async #connect(signal: AbortSignal, use: SessionUse | null): Promise<Connection> {
    const target = this.#target
    const role = use?.role
    const defaults = use?.defaults ?? this.knownDefaults()
    const hasFormats = use === null || (role === undefined && defaults === this.#alikeDefaults)
    const loginMs = performance.now()
    const client = new MeshClient(
      role === undefined
        ? (hasFormats ? clientConfig : sessionConfig)(target)
        : roleConfig(target, role),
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
      // Finish connecting even if the session gives up, so that its retry reuses the connection.
      const limit = use === null ? signal : new AbortController().signal
      const [row] = await this.ask<[string, string, string]>(client, FIRST_QUERY, limit)
      if (role === undefined) this.serverConnectionsMax = Number(row?.[1] ?? 0)
      if (role === undefined && !hasFormats && row?.[2] === 't') this.#alikeDefaults = defaults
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
    this.isDirect = isDirect
    const connection: Connection = {
      client,
      session: new ServerSession(client, isDirect),
      backendPid: pid,
      isDirect,
      isOfRole: role !== undefined,
      login: use?.login ?? NODE_LOGIN,
      defaults,
      hasFormats,
      loginMs,
      isUsed: false,
      isDetached: false,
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
      this.#forget(connection)
      const index = this.#idle.indexOf(connection)
      if (index >= 0) this.#idle.splice(index, 1)
    })
    return connection
  }

  /** Resets session state that the next user must not see. */
  async #prepare(connection: Connection, use: PoolUse, signal: AbortSignal): Promise<void> {
    const { session, linkState } = connection
    if (typeof use === 'object' ? linkState === null && session.isUsed : linkState !== null)
      await this.#discardAll(connection, signal)
    else if (use === 'any' && session.isSetForReads) await this.#reset(connection, signal)
  }

  async #discardAll(connection: PooledConnection, signal: AbortSignal): Promise<void> {
    const { client, session, hasFormats } = connection as Connection
    await this.ask(client, 'DISCARD ALL', signal)
    if (hasFormats && client instanceof MeshClient && client.isPooled)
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
    const connection = on as Connection
    this.#setDetached(connection, this.#open.has(connection))
    connection.releaseSlot?.()
  }

  #setDetached(connection: Connection, isDetached: boolean): void {
    this.#detached += Number(isDetached) - Number(connection.isDetached)
    connection.isDetached = isDetached
  }

  #forget(connection: Connection): void {
    this.#setDetached(connection, false)
    this.#open.delete(connection)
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
    this.#setDetached(connection, false)
    const isReusable = state === 'clean' && !connection.isClosed && !this.#isClosed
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
    for (const connection of [...this.#idle]) {
      if (!isOver(connection)) continue
      this.#idle.splice(this.#idle.indexOf(connection), 1)
      this.#end(connection)
    }
    if (this.#idle.length > 0 || this.#timer === null) return
    clearInterval(this.#timer)
    this.#timer = null
  }

  #end(connection: Connection): void {
    this.#forget(connection)
    const ending = connection.client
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
    this.#isClosed = true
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
