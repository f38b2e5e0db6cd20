/**
 * The connections to one database. The server's budget decides whose turn it is; the pool knows
 * which connection suits a caller, and opens new ones.
 */
import type pg from 'pg'
import { background, guarded } from '../../../base/background.ts'
import { MeshError, notStarted } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { waitAtMost } from '../../../base/time/clock.ts'
import { systemClock } from '../../../base/time/system-clock.ts'
import { cancelledError, closedError } from '../../engine-errors.ts'
import type { ConnectionTarget, WatchedServer } from '../connections/connection-target.ts'
import {
  clientConfig,
  MeshClient,
  roleConfig,
  sessionConfig,
  userOf,
} from '../connections/mesh-client.ts'
import { cut, type RunClient } from '../connections/query-run.ts'
import { isFull, isRoleRefusal, verdictOf } from '../connections/role-login.ts'
import { READ_ONLY_DEFAULT } from '../defaults/setting-classes.ts'
import { AcceptedLogins, type RoleUse } from './accepted-logins.ts'
import type { Group, Limit, Slot, Waiter } from './core/connection-queue.ts'
import { IdleConnections } from './idle-connections.ts'
import { PoolLimits } from './pool-limits.ts'
import {
  abandon,
  ask,
  discardAll,
  logIn,
  logOut,
  type PooledConnection,
} from './pooled-connection.ts'
import { type BudgetMember, SERVER, ServerBudget } from './server-budget.ts'

/** The life of an idle connection in a pool that has grown, and in any other. */
const GROWN_IDLE_MS = 10_000
const IDLE_MS = 60_000
/** Above the node's concurrency limit: queries normally wait in admission, not here. */
const WAITING_MAX = 10_000
/**
 * How long a caller tries a server that refuses it as full: while the node has connections that may
 * become free; while others have them all; and the same at the limit of a role or database.
 */
const FULL_MS = { shared: 30_000, server: 10_000, limit: 2_000 } as const
/** A server counts as full for this long after a refusal. Callers that wait try more often. */
const REFUSAL_REMEMBERED_MS = 1_000
/**
 * A firewall may refuse or drop new connections while open ones work. After a login has failed so,
 * or has taken `lateMs`, callers take turns on the open connections. The next login is tried
 * `pauseMs` after a failure. A caller that has waited `patienceMs` gets the outcome of its login.
 */
const BLOCKED = { lateMs: 1_000, pauseMs: 1_000, patienceMs: 10_000 } as const

/** Logins in a row that may reach other servers behind the watched one's address. */
const STRAY_LOGINS_MAX = 16

export interface SessionUse {
  /** Absent if the session runs as the role of the URL. */
  readonly role: RoleUse | undefined
  /** Identifies the defaults that a login gets now. */
  readonly defaults: () => string
  /** The connection must have had no other user. */
  readonly needsUnused: boolean
  readonly hadTurn?: boolean | undefined
}

/** `any`: a query or a transaction of the mesh. */
export type PoolUse = 'any' | SessionUse

interface Grant {
  readonly slot: Slot
  /** The connections that close to make room for it. */
  readonly closing: ReadonlyArray<Promise<void> | undefined>
}

export class ClientPool implements BudgetMember {
  readonly #target: ConnectionTarget
  readonly #log: Log
  readonly budget: ServerBudget
  readonly limits: PoolLimits
  readonly asked: number
  readonly #logins = new AcceptedLogins()
  /** Each ends the count of a role's connection in `#logins`. */
  readonly #holds = new Map<PooledConnection, (nowMs: number) => void>()
  readonly #open = new Map<Slot, PooledConnection>()
  readonly #idle = new IdleConnections()
  readonly #connecting = new Set<pg.Client>()
  readonly #closing = new Map<PooledConnection, Promise<void>>()
  /** Ends the wait of each caller. */
  readonly #waits = new Map<(error: MeshError) => void, PoolUse>()
  #timer: NodeJS.Timeout | undefined
  #hasWarned = false
  /** When the server last refused a connection as full; null if it has given one since. */
  #refusedMs: number | null = null
  /** See `BLOCKED`. Infinity while a login is late. */
  #blockedUntilMs = -Infinity
  #serverLostMs = -Infinity
  sessions: BudgetMember['sessions'] = null
  /** Returns the `defaults` of a login, if they were read a moment ago. */
  knownDefaults: () => string | null = () => null
  /** The `defaults` that equal the node's formats, so that sessions can share its connections. */
  #alike: Pick<PooledConnection, 'defaults' | 'defaultsEpoch'> | null = null
  /** Set by `close`, and resolved when no connection is left. */
  #closed: PromiseWithResolvers<void> | null = null

  constructor(target: ConnectionTarget, log: Log) {
    this.#target = target
    this.#log = log
    this.asked = target.grows === true ? 0 : target.connectionsMax
    this.budget = ServerBudget.join(target, this)
    this.limits = new PoolLimits(target, this.budget)
  }

  /** Queries of the mesh that have a connection. */
  get running(): number {
    return this.limits.queries.inUse
  }

  get waiting(): number {
    let waiting = 0
    for (const { limits, waiters } of this.budget.waiting)
      if (limits.includes(this.limits.queries)) waiting += waiters.size
    return waiting
  }

  get size(): number {
    return this.#open.size
  }

  /** Whether the server has just refused a connection as full. */
  get isRefused(): boolean {
    return this.#refusedMs !== null && performance.now() - this.#refusedMs < REFUSAL_REMEMBERED_MS
  }

  /** The pool's connections, including those that are closing. */
  get connections(): PooledConnection[] {
    return [...this.#open.values(), ...this.#closing.keys()]
  }

  get isUnused(): boolean {
    return this.#open.size + this.#connecting.size + this.#waits.size === 0
  }

  usesLimit(limit: Limit): boolean {
    return this.limits.groups.some(({ group }) => group.limits.includes(limit))
  }

  /** @throws MeshError ERR_OVERLOADED, ERR_QUERY_CANCELLED, ERR_NOT_SERVING; the server's error */
  async acquire(signal: AbortSignal, use: PoolUse = 'any'): Promise<PooledConnection> {
    const watched = this.#watched
    const on = await this.#find(use, signal)
    try {
      // The caller has checked the position of the replica that was watched when it came.
      if (watched?.state === 'standby' && this.isStray(on, watched)) throw this.#strayError()
      if (needsReset(on, use)) await discardAll(on, signal)
    } catch (error) {
      this.release(on, 'broken')
      throw error
    }
    on.isUsed ||= typeof use !== 'object'
    if (typeof use === 'object' && use.role !== undefined)
      this.#logins.handleServed(use.role, performance.now())
    if (this.#closed === null && !signal.aborted) return on
    this.release(on, 'clean')
    throw signal.aborted ? cancelledError() : closedError()
  }

  /** Returns a connection for an open session, if one needs no wait, no login and no query. */
  acquireFree(
    use: SessionUse,
    mayServe: (on: PooledConnection) => boolean,
  ): PooledConnection | undefined {
    const login = use.role?.login
    if (this.#closed !== null || (login !== undefined && login.isAccepted !== true))
      return undefined
    const group = this.limits.groupOf('session', login?.user ?? this.limits.names.user)
    const on = this.budget.makeRoom(group) ? this.#findIdle(use) : undefined
    if (on === undefined || needsReset(on, use) || !mayServe(on)) return undefined
    this.#idle.take(on)
    this.budget.set(on.slot, 'used', group.limits)
    return on
  }

  async #find(use: PoolUse, signal: AbortSignal): Promise<PooledConnection> {
    const sinceMs = performance.now()
    const role = typeof use === 'object' ? use.role : undefined
    const isLogin = role !== undefined && role.login.isAccepted !== true
    const kind = typeof use !== 'object' ? 'query' : isLogin ? 'login' : 'session'
    for (let refusedMs: number | undefined, strays = 0; ;) {
      const user = role?.login.user ?? this.limits.names.user
      const group = this.limits.groupOf(kind, user)
      const grant = await this.#wait(group, use, sinceMs, signal)
      const { slot } = grant
      const open = this.#open.get(slot)
      if (open !== undefined) return open
      // The server has closed the idle connection meanwhile.
      if (slot.state !== 'opening') continue
      // The connections that close to make room may be the role's last.
      const letGo = role && this.#logins.hold(user, performance.now())
      try {
        const login = this.#connect(grant, use, signal).finally(() => letGo?.(performance.now()))
        await waitAtMost(systemClock, BLOCKED.lateMs, login)
        if (!this.#open.has(slot) && this.#mayTakeTurns(group, use, sinceMs)) {
          background(this.#keepLate(login, slot))
          continue
        }
        const on = await login
        if (!this.isStray(on) && on.defaultsEpoch === this.#defaultsEpoch) return on
        background(on.close())
        if (on.startedUs !== null && this.isStray(on)) strays++
      } catch (error) {
        if (isFull(error)) {
          const limit = this.limits.refusedBy(error as pg.DatabaseError, user, group)
          this.budget.handleRefused(slot, limit)
          this.#refusedMs = performance.now()
          refusedMs ??= this.#refusedMs
          if (performance.now() - refusedMs < this.#patienceMs(limit)) continue
          throw role === undefined ? error : verdictOf(error)
        }
        const isBlocked = isNetworkError(error)
        if (isBlocked) this.#blockedUntilMs = performance.now() + BLOCKED.pauseMs
        this.budget.set(slot, 'gone')
        if (isBlocked && this.#mayTakeTurns(group, use, sinceMs)) continue
        if (!isRoleRefusal(error) || role === undefined || !this.#hasConnectionsFor(role))
          throw error
      }
      if (strays > 0) this.#handleStrays(strays)
    }
  }

  /** Whether an open connection can become free for a caller that has waited since then. */
  #mayTakeTurns({ own }: Group, use: PoolUse, sinceMs: number): boolean {
    const nowMs = performance.now()
    if (sinceMs <= Math.max(this.#serverLostMs, nowMs - BLOCKED.patienceMs)) return false
    const roleId = this.#roleIdOf(use)
    return [...this.#open.values()].some((on) => {
      const isShared = on.holder === null ? !this.isDetached(on) : own.slots.has(on.slot)
      return isShared && on.roleId === roleId && this.#serves(on, use) && this.#isCurrent(on)
    })
  }

  /** Finishes a login whose caller has gone back to wait for an open connection. */
  async #keepLate(login: Promise<PooledConnection>, slot: Slot): Promise<void> {
    this.#blockedUntilMs = Infinity
    try {
      this.release(await login, 'clean')
    } catch (error) {
      this.#log.debug({ err: error }, 'A new connection to the database server failed.')
      this.#blockedUntilMs = performance.now() + BLOCKED.pauseMs
      this.budget.set(slot, 'gone')
    }
  }

  get #watched(): ReturnType<WatchedServer['report']> {
    return this.#target.choice.watched?.report() ?? null
  }

  /** Whether the connection leads to another server than the one whose positions count. */
  isStray({ client, startedUs }: PooledConnection, watched = this.#watched): boolean {
    if (watched === null || client.isShared) return false
    return startedUs !== watched.startedUs && this.#target.choice.watched?.inUse !== null
  }

  /** @throws MeshError ERR_NOT_SERVING once the address seems to have left the watched server */
  #handleStrays(strays: number): void {
    const error = this.#strayError()
    if (!this.#hasWarned)
      this.#log.warn(
        { server: this.#target.shown },
        `The address of ${error.message}. ${error.nextStep}`,
      )
    this.#hasWarned = true
    if (strays < STRAY_LOGINS_MAX) return
    // The watch follows the address, unless that would end the work at a replica.
    if (this.#watched?.state === 'primary' || this.#idle.all.length === this.size)
      this.#target.choice.found?.onUnfit?.(error)
    throw error
  }

  #strayError(): MeshError {
    return new MeshError('ERR_NOT_SERVING', `${this.#target.shown} leads to more than one server`, {
      nextStep: 'The node uses one of them at a time. List each server by an address of its own.',
      details: { started: 'no' },
    })
  }

  get #defaultsEpoch(): number {
    return this.#target.choice.defaults?.epoch ?? 0
  }

  get #alikeDefaults(): string | null {
    return this.#alike?.defaultsEpoch === this.#defaultsEpoch ? this.#alike.defaults : null
  }

  /** Whether a new login would lead to the same server, and get the same defaults. */
  #isCurrent(on: PooledConnection): boolean {
    if (on.defaultsEpoch !== this.#defaultsEpoch) return false
    return on.client.leadsTo(this.#target.choice.found) && !this.isStray(on)
  }

  #patienceMs(limit: Limit): number {
    if (limit.slots.size > 0) return FULL_MS.shared
    return limit === this.budget.limit(SERVER) ? FULL_MS.server : FULL_MS.limit
  }

  #wait(group: Group, use: PoolUse, sinceMs: number, signal: AbortSignal): Promise<Grant> {
    if (this.#closed !== null) throw closedError()
    if (signal.aborted) throw cancelledError()
    if (this.#waits.size >= WAITING_MAX)
      throw notStarted(
        'ERR_OVERLOADED',
        `All connections to the database server are in use, and ${this.#waits.size} callers wait for one.`,
      )
    return new Promise((resolve, reject) => {
      const end = (): void => {
        if (this.#waits.delete(refuse)) signal.removeEventListener('abort', onAbort)
      }
      const refuse = (error: MeshError): void => {
        end()
        this.budget.giveUp(group, waiter)
        reject(error)
      }
      const onAbort = (): void => refuse(cancelledError())
      const waiter: Waiter = {
        sinceMs,
        hadTurn: typeof use === 'object' && use.hadTurn === true,
        findIdle: () => this.#findIdle(use)?.slot,
        mayOpen: () =>
          (typeof use !== 'object' || this.#mayLogIn(use.role)) &&
          (performance.now() >= this.#blockedUntilMs || !this.#mayTakeTurns(group, use, sinceMs)),
        grant: (slot, replaced) => {
          end()
          const on = this.#open.get(slot)
          if (on !== undefined) this.#idle.take(on)
          resolve({ slot, closing: replaced.map((one) => this.budget.occupants.get(one)?.close()) })
        },
      }
      this.budget.wait(group, waiter)
      if (!group.waiters.has(waiter)) return
      this.#waits.set(refuse, use)
      signal.addEventListener('abort', onAbort)
    })
  }

  /** Open clients of a role whose password has changed share the connections that it still has. */
  #mayLogIn(role: RoleUse | undefined): boolean {
    if (role === undefined || !this.#logins.isRefused(role.login.user, performance.now()))
      return true
    return !this.#hasConnectionsFor(role)
  }

  #hasConnectionsFor(role: RoleUse): boolean {
    const id =
      role.login.isAccepted === true ? this.#logins.find(role, performance.now())?.id : undefined
    return [...this.#open.values()].some((on) => on.roleId === id && !this.isDetached(on))
  }

  /** Returns null for the role of the URL, and undefined for a login that is not accepted yet. */
  #roleIdOf(use: PoolUse): string | null | undefined {
    const role = typeof use === 'object' ? use.role : undefined
    return role === undefined ? null : this.#logins.find(role, performance.now())?.id
  }

  /** Returns the latest idle connection that serves the use, if possible without a reset. */
  #findIdle(use: PoolUse): PooledConnection | undefined {
    const roleId = this.#roleIdOf(use)
    if (roleId === undefined) return undefined
    const stack = this.#idle.stackOf(roleId)
    let afterReset: PooledConnection | undefined
    for (let at = stack.length - 1; at >= 0; at--) {
      const on = stack[at] as PooledConnection
      const isDear = needsReset(on, use)
      if (on.slot.state !== 'idle' || (isDear && afterReset !== undefined)) continue
      if (!this.#serves(on, use) || !this.#isCurrent(on)) continue
      if (!isDear) return on
      afterReset = on
    }
    return afterReset
  }

  #serves(on: PooledConnection, use: PoolUse): boolean {
    if (typeof use !== 'object') return on.hasFormats
    const defaults = use.defaults()
    return (
      (on.defaults === defaults || !this.#mayLogIn(use.role)) &&
      !(use.needsUnused && on.isUsed) &&
      (!on.hasFormats || defaults === this.#alikeDefaults)
    )
  }

  async #connect(
    { slot, closing }: Grant,
    use: PoolUse,
    signal: AbortSignal,
  ): Promise<PooledConnection> {
    for (const closed of closing) await closed
    const session = typeof use === 'object' ? use : null
    const role = session?.role
    const user = role?.login.user ?? userOf(this.#target)
    const plan = await this.#target.choice.defaults?.forLogin(user)
    if (this.#closed !== null) throw closedError()
    const login = role && this.#logins.loginFor(role, performance.now())
    const isCheck = role !== undefined && this.#logins.find(role, performance.now()) === null
    const defaults = session?.defaults() ?? this.knownDefaults()
    const hasFormats = session === null || (role === undefined && defaults === this.#alikeDefaults)
    const config =
      login === undefined
        ? (hasFormats ? clientConfig : sessionConfig)(this.#target)
        : roleConfig(this.#target, login)
    const client = new MeshClient({ ...config, ...(plan && { carried: plan.carried }) })
    // The running query gets the error, too. Without a listener the process would crash.
    client.on('error', (error: Error) => {
      this.#log.debug({ err: error }, `A connection ended: ${error.message}`)
    })
    const loginMs = performance.now()
    this.#connecting.add(client)
    try {
      const on: PooledConnection = {
        // Finish connecting even if a session gives up, so that its retry reuses the connection.
        ...(await logIn(
          client,
          login,
          this.#watched !== null,
          session === null ? signal : undefined,
        )),
        ...{ slot, user: client.user ?? '', defaults, hasFormats, isUsed: false },
        ...{ interrupt: null, linkState: null, holder: null, close: () => this.#close(on) },
        defaultsEpoch: plan?.epoch ?? 0,
      }
      // Clients take a server with a read-only default for one that refuses their writes.
      if (plan?.readOnly !== undefined && on.reported.has(READ_ONLY_DEFAULT))
        on.reported.set(READ_ONLY_DEFAULT, plan.readOnly)
      if (login !== undefined) {
        this.#logins.handleAccepted(login, on.roleId as string, loginMs, role?.terms ?? null)
        this.#holds.set(on, this.#logins.hold(on.user, performance.now()))
      }
      this.#add(on, isCheck)
      return on
    } catch (error) {
      if (login !== undefined && isRoleRefusal(error))
        this.#logins.handleRefused(login, performance.now())
      throw error
    } finally {
      this.#connecting.delete(client)
    }
  }

  /** `isCheck`: the connection was opened only to check a password, so it replaces an idle one. */
  #add(on: PooledConnection, isCheck: boolean): void {
    const { client, slot, user, roleId, defaults } = on
    const alike = this.#idle.all.filter((idle) => idle.roleId === roleId && !idle.hasFormats)
    for (const [at, idle] of alike.entries())
      if ((defaults !== null && idle.defaults !== defaults) || (isCheck && at === 0))
        background(idle.close())
    if (roleId === null && !on.hasFormats && on.showsFormats)
      this.#alike = { defaults, defaultsEpoch: on.defaultsEpoch }
    if (roleId === null) this.limits.names = { user, database: client.database ?? '' }
    this.limits.isDirect = on.isDirect
    this.#refusedMs = null
    this.#blockedUntilMs = -Infinity
    this.#open.set(slot, on)
    client.on('end', () => {
      this.handleTerminated(on)
      background(on.close())
    })
    this.budget.occupants.set(slot, on)
    this.budget.set(slot, 'used')
    this.budget.read()
  }

  /** The server has ended a connection that the pool still counts as open. */
  handleTerminated(on: PooledConnection): void {
    if (this.#holds.has(on)) this.#logins.handleTerminated(on.user, performance.now())
  }

  /** Runs a query on an acquired connection, which is cut on a timeout or an abort. */
  readonly ask = ask

  /** Returns a connection to the pool. `isDiscarded`: its session was reset by DISCARD ALL. */
  release(released: RunClient, state: 'clean' | 'broken', isDiscarded = false): void {
    const on = released as PooledConnection
    const { slot } = on
    if (isDiscarded) on.session.handleDiscarded()
    const isKept = state === 'clean' && this.#closed === null && this.#isCurrent(on)
    if (!isKept || !this.#open.has(slot)) return background(on.close())
    this.#idle.add(on)
    this.#timer ??= setInterval(
      guarded(() => this.#expire()),
      GROWN_IDLE_MS / 2,
    ).unref()
    const limits = this.isDetached(on) ? this.limits.groupOf('session', on.user).limits : undefined
    this.budget.set(slot, 'idle', limits)
  }

  /** Removes at once all that a read has left on the connection, and then releases it. */
  discard(on: PooledConnection): void {
    const released = discardAll(on).then(
      () => this.release(on, 'clean'),
      () => this.release(on, 'broken'), // The state ends with the connection.
    )
    background(released, () => cut(on.client))
  }

  /** Closes a connection that may run a statement. It counts until the server has ended that. */
  abandon(on: PooledConnection, isBusy: boolean, cancel: () => Promise<unknown>): void {
    background(this.#close(on, () => abandon(on, isBusy, cancel)))
  }

  /** Takes a connection that stays in use out of the pool, so that another can be opened. */
  detach({ slot }: PooledConnection): void {
    this.budget.set(slot, 'used', [this.budget.detached])
  }

  /** Makes a detached connection that stays in use count towards the pool again. */
  reattach({ slot, user }: PooledConnection): void {
    this.budget.set(slot, 'used', this.limits.groupOf('session', user).limits)
  }

  isDetached({ slot }: PooledConnection): boolean {
    return this.budget.detached.slots.has(slot)
  }

  closeIdle(): void {
    for (const on of this.#idle.all) background(on.close())
  }

  #expire(): void {
    for (const on of this.#idle.all) {
      const idleMs = this.#open.size > this.#target.connectionsMax ? GROWN_IDLE_MS : IDLE_MS
      if (performance.now() - on.slot.sinceMs < idleMs) continue
      if (on.roleId === null || !this.#logins.needsLast(on.user, performance.now()))
        background(on.close())
    }
    if (this.#idle.all.length > 0) return
    clearInterval(this.#timer)
    this.#timer = undefined
  }

  async #close(on: PooledConnection, end = logOut): Promise<void> {
    if (!this.#open.delete(on.slot)) return await this.#closing.get(on)
    this.#idle.delete(on)
    this.#holds.get(on)?.(performance.now())
    this.#holds.delete(on)
    this.budget.set(on.slot, 'used')
    const closing = end(on).finally(() => {
      this.#closing.delete(on)
      this.budget.set(on.slot, 'gone')
      if (this.connections.length === 0) this.#closed?.resolve()
    })
    this.#closing.set(on, closing)
    await closing
  }

  /**
   * Handles the loss of the server: fails running reads and waiting queries, so that other copies
   * can take them. A running write may still get its response.
   */
  handleServerLost(reason: MeshError): void {
    this.#serverLostMs = performance.now()
    const isBlocked = this.#serverLostMs < this.#blockedUntilMs
    for (const [refuse, use] of this.#waits)
      if (typeof use !== 'object' || isBlocked) refuse(reason)
    this.#cutUnused()
    for (const { client, interrupt } of this.#open.values()) if (interrupt !== null) cut(client)
  }

  #cutUnused(): void {
    for (const client of this.#connecting) cut(client)
    for (const { client } of this.#closing.keys()) cut(client)
  }

  /** Ends the reads. Resolves when every connection has come back and is closed. */
  async close(): Promise<void> {
    this.#closed ??= Promise.withResolvers()
    for (const refuse of this.#waits.keys()) refuse(closedError())
    for (const on of this.#open.values()) on.interrupt?.()
    clearInterval(this.#timer)
    this.#cutUnused()
    this.closeIdle()
    if (this.connections.length > 0) await this.#closed.promise
    this.budget.leave(this)
  }
}

/** Whether a login has failed without a word from the server, and not because of this node. */
function isNetworkError(error: unknown): boolean {
  return error instanceof Error && !(error instanceof MeshError) && !('severity' in error)
}

/** Whether the pool must reset the connection. Sessions do that themselves for one another. */
function needsReset({ linkState, session }: PooledConnection, use: PoolUse): boolean {
  return typeof use === 'object' ? linkState === null && session.isUsed : linkState !== null
}
