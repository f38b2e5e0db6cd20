/**
 * The connections of this process to one server, over all databases and roles. It reads the
 * server's limits and counts, runs the queue, and frees connections that others need.
 */
import { background, guarded } from '../../../base/background.ts'
import type { ConnectionTarget } from '../connections/connection-target.ts'
import type { ServerWatch } from '../server-watch.ts'
import {
  ConnectionQueue,
  type Group,
  Limit,
  longestIdle,
  type Slot,
  type Waiter,
} from './core/connection-queue.ts'
import { type Room, shareOfLimit, shareOfServer } from './core/shares.ts'
import { Semaphore } from '../../../base/semaphore.ts'

export const SERVER = 'server'
export type LimitName = typeof SERVER | `role ${string}` | `database ${string}`

/** Returns each limit's name, its size, and the connections that count towards it. */
const LIMITS_QUERY = `SELECT '${SERVER}',
  pg_catalog.current_setting('max_connections')::int - pg_catalog.current_setting('superuser_reserved_connections')::int
    - COALESCE(pg_catalog.current_setting('reserved_connections', true)::int, 0),
  pg_catalog.sum(pg_catalog.pg_stat_get_db_numbackends(oid)) FROM pg_catalog.pg_database
UNION ALL SELECT 'database ' || datname, datconnlimit, pg_catalog.pg_stat_get_db_numbackends(oid)
  FROM pg_catalog.pg_database WHERE datconnlimit >= 0
UNION ALL SELECT 'role ' || rolname, rolconnlimit, COALESCE(used, 0) FROM pg_catalog.pg_roles
  LEFT JOIN (SELECT usesysid, pg_catalog.count(*) AS used FROM pg_catalog.pg_stat_get_activity(NULL) GROUP BY 1) AS sessions ON usesysid = oid
  WHERE rolconnlimit >= 0 AND NOT rolsuper`

const CHECK_MS = 250
const READING_MS = 1_000
/** With at most this many connections and no waiters, the server's counts are not polled. */
const UNCHECKED_MAX = 7
/** Stands for a server that has not reported its limits. */
const UNKNOWN_ROOM: Room = { max: 30, foreign: 0 }
/** Part of a pool that may stay with clients who know their process, while others wait. */
const SPARED_RATIO = 1 / 3
/** They yield when the queue has not moved for this long. */
const SPARED_MS = 2_000
const LOGINS_MIN = 2
/** Part of the room that logins may take at once, since other nodes may see the same room. */
const LOGINS_RATIO = 0.2

/** The session that has a connection. */
export interface Holder {
  /** From when the connection may be taken; Infinity while it is not parked. */
  readonly dueMs: number
  /** Its client has asked for `pg_backend_pid()`. */
  readonly isProcessKnown?: boolean
  /** Takes the parked connection when it is due, unless its session returns before. */
  reclaim(): void
  /** Asks a session at another node for the connection. Returns false if it cannot be asked. */
  askBack(): boolean
}

export interface Occupant {
  holder: Holder | null
  /** Resolves when the server has ended the connection. */
  readonly close: () => Promise<void>
}

export interface BudgetMember {
  /** The size that the operator has given the pool, or 0. */
  readonly asked: number
  /** Present for a pool that serves sessions. */
  readonly sessions: { readonly queryServer: ServerWatch['query']; check(): void } | null
  usesLimit(limit: Limit): boolean
}

const budgets = new Map<string, ServerBudget>()

export class ServerBudget {
  readonly #address: string
  readonly #members = new Set<BudgetMember>()
  readonly #queue = new ConnectionQueue(() => this.#loginsMax)
  readonly #limits = new Map<LimitName, Limit>()
  readonly #rooms = new Map<string, Room>()
  readonly occupants = new WeakMap<Slot, Occupant>()
  /** Connections whose sessions are between two transactions, the longest idle first. */
  readonly parked = new Map<Slot, Holder>()
  /** Connections that sessions keep outside the pools. They count like those of other programs. */
  readonly detached = new Limit()
  /** Logins that only ask for the method take a connection, too. Each has a client waiting. */
  readonly probes = new Semaphore({ slots: 1, waitingMax: Infinity })
  #detachedAtReading = 0
  #asked = 0
  #readMs = -Infinity
  #reading: 'none' | 'running' | 'outdated' = 'none'
  #timer: NodeJS.Timeout | undefined

  private constructor(address: string) {
    this.#address = address
  }

  static join(target: ConnectionTarget, member: BudgetMember): ServerBudget {
    const { host, hostaddr, port, service, dbname, ...others } = target.parameters
    const choice = [others['target_session_attrs'], others['load_balance_hosts'] && dbname]
    const address = JSON.stringify([host, hostaddr, port, service, host?.includes(',') && choice])
    const budget = budgets.get(address) ?? new ServerBudget(address)
    budgets.set(address, budget)
    budget.#members.add(member)
    budget.#asked = Math.max(budget.#asked, member.asked)
    return budget
  }

  leave(member: BudgetMember): void {
    this.#members.delete(member)
    this.#asked = Math.max(0, ...[...this.#members].map(({ asked }) => asked))
    if (this.#members.size > 0) return
    clearTimeout(this.#timer)
    if (budgets.get(this.#address) === this) budgets.delete(this.#address)
  }

  limit(name: LimitName): Limit {
    const limit =
      this.#limits.get(name) ??
      new Limit((withReserve, isStalled) => this.#share(name, withReserve, isStalled))
    this.#limits.set(name, limit)
    return limit
  }

  /** Forgets the limits of roles and databases that no pool uses. */
  prune(): void {
    const members = [...this.#members]
    for (const [name, limit] of this.#limits)
      if (limit.slots.size === 0 && !members.some((member) => member.usesLimit(limit)))
        this.#limits.delete(name)
  }

  /** The connections that this node may have now. */
  get size(): number {
    return this.#share(SERVER, true)
  }

  /** Returns a limit as the server last reported it, if it has. */
  roomOf(name: LimitName): Room | undefined {
    const room = this.#rooms.get(name)
    if (name !== SERVER || room === undefined) return room
    return { max: room.max, foreign: room.foreign + this.detached.inUse - this.#detachedAtReading }
  }

  #share(name: LimitName, withReserve: boolean, isStalled = true): number {
    const room = this.roomOf(name)
    if (name === SERVER) return shareOfServer(room ?? UNKNOWN_ROOM, this.#asked, withReserve)
    return room === undefined ? Infinity : shareOfLimit(room, this.#asked, isStalled)
  }

  get #loginsMax(): number {
    if (performance.now() - this.#readMs > READING_MS) return LOGINS_MIN
    return Math.max(LOGINS_MIN, LOGINS_RATIO * (this.size - this.limit(SERVER).slots.size))
  }

  wait(group: Group, waiter: Waiter): void {
    const nowMs = performance.now()
    this.#queue.add(nowMs, group, waiter)
    if (!group.waiters.has(waiter)) return
    if (nowMs - this.#readMs > READING_MS) this.read()
    this.#checkSoon()
    this.#reclaimFor(group)
  }

  /** Returns whether the group may use an idle connection now. May take a parked one for that. */
  makeRoom(group: Group): boolean {
    if (this.hasWaiters) return false
    const nowMs = performance.now()
    const full = group.fullLimit(nowMs)
    if (full === null) return true
    this.#checkSoon()
    return this.#reclaimDue(full, group.own, nowMs) && group.fullLimit(nowMs) === null
  }

  giveUp(group: Group, waiter: Waiter): void {
    this.#queue.remove(group, waiter)
  }

  set(slot: Slot, state: Slot['state'], limits?: readonly Limit[]): void {
    this.#queue.set(performance.now(), slot, state, limits)
    // A connection that closes does so within a step of the queue, and frees nothing yet.
    if (state !== 'used' || limits !== undefined) this.#serve()
  }

  /** The server has refused the slot's connection because of this limit. */
  handleRefused(slot: Slot, limit: Limit): void {
    this.#queue.set(performance.now(), slot, 'gone')
    limit.handleRefused(performance.now())
    this.read()
  }

  wanting(slot: Slot): readonly Group[] {
    return this.#queue.wanting(slot)
  }

  get waiting(): ReadonlySet<Group> {
    return this.#queue.waiting
  }

  get waiters(): number {
    return this.#queue.waiters
  }

  get hasWaiters(): boolean {
    return this.waiters > 0
  }

  /** Whether a caller waits that has not just had a turn. */
  get hasRested(): boolean {
    for (const { rested } of this.#queue.waiting) if (rested.size > 0) return true
    return false
  }

  #serve(): void {
    if (!this.hasWaiters) return
    const unblocked = [...this.#queue.waiting].filter(({ blockedBy }) => blockedBy === null)
    this.#queue.serve(performance.now())
    for (const group of unblocked) this.#reclaimForAll(group)
  }

  #reclaimForAll(group: Group): void {
    for (let left = group.waiters.size; left > 0 && this.#reclaimFor(group);) left--
  }

  /** Frees a connection that a session does not use, if possible one that needs no new login. */
  #reclaimFor({ blockedBy, own, waiters }: Group): boolean {
    if (blockedBy === null || waiters.size === 0) return false
    return (
      this.#reclaimDue(blockedBy, own, performance.now()) ||
      this.#reclaim(blockedBy, Infinity) ||
      this.#askBack(blockedBy)
    )
  }

  #reclaimDue(full: Limit, own: Limit, nowMs: number): boolean {
    const hasOthers = full.slots.size > own.slots.size
    return (hasOthers && this.#reclaim(full, nowMs - READING_MS)) || this.#reclaim(own, nowMs)
  }

  /** Takes the connection that has been parked longest, of those that were due before the time. */
  #reclaim(limit: Limit, beforeMs: number): boolean {
    for (const [slot, holder] of this.parked) {
      if (holder.dueMs >= beforeMs || !limit.slots.has(slot) || this.spares(holder, limit)) continue
      holder.reclaim()
      return true
    }
    return false
  }

  /** Whether the session keeps its connection, so that its `pg_backend_pid()` stays true. */
  spares(holder: Holder, { slots }: Limit): boolean {
    if (holder.isProcessKnown !== true) return false
    const stalledMs = performance.now() - SPARED_MS
    for (const { blockedBy, servedMs } of this.waiting)
      if (blockedBy?.slots === slots && servedMs < stalledMs) return false
    let known = 0
    for (const slot of slots) if (this.occupants.get(slot)?.holder?.isProcessKnown === true) known++
    return known <= SPARED_RATIO * slots.size
  }

  #askBack({ slots }: Limit): boolean {
    for (const slot of slots) if (this.occupants.get(slot)?.holder?.askBack() === true) return true
    return false
  }

  #checkSoon(): void {
    if (this.#members.size > 0)
      this.#timer ??= setTimeout(
        guarded(() => this.#check()),
        CHECK_MS,
      ).unref()
  }

  #check(): void {
    this.#timer = undefined
    const nowMs = performance.now()
    if (this.hasWaiters || nowMs - this.#readMs > READING_MS - CHECK_MS) this.read()
    this.#queue.serve(nowMs)
    for (const group of [...this.#queue.waiting]) this.#reclaimForAll(group)
    for (const { sessions } of this.#members) sessions?.check()
    let isInTheWay = this.hasWaiters
    for (const [name, limit] of this.#limits) {
      const room = this.roomOf(name)
      if (room === undefined) continue
      this.#trim(limit, this.#share(name, true), nowMs)
      // Free the last connection when it is idle, because other programs cannot ask for it.
      this.#trim(limit, room.max - room.foreign - 1, nowMs - CHECK_MS)
      isInTheWay ||= limit.slots.size > (name === SERVER ? UNCHECKED_MAX : 0)
    }
    if (isInTheWay) this.#checkSoon()
  }

  /** Gives up the connections beyond a size that have been unused since that time. */
  #trim(limit: Limit, size: number, unusedSinceMs: number): void {
    for (let excess = limit.slots.size - Math.max(0, size); excess > 0; excess--) {
      const idle = longestIdle(limit)
      if (idle === undefined) this.#reclaim(limit, unusedSinceMs - CHECK_MS)
      else if (idle.sinceMs <= unusedSinceMs) background(this.occupants.get(idle)?.close())
    }
  }

  /** Asks the server for its limits and counts, after a question that is under way. */
  read(): void {
    if (this.#reading === 'none') background(this.#read())
    else this.#reading = 'outdated'
  }

  async #read(): Promise<void> {
    this.#reading = 'running'
    let rows: Awaited<ReturnType<ServerWatch['query']>> | undefined
    for (const { sessions } of this.#members) {
      rows = await sessions?.queryServer(LIMITS_QUERY, [])
      if (rows) break
    }
    this.#handleRows(rows ?? [])
  }

  #handleRows(rows: ReadonlyArray<ReadonlyArray<string | null>>): void {
    const isOutdated = this.#reading === 'outdated'
    this.#reading = 'none'
    this.#readMs = performance.now()
    if (rows.length > 0) {
      this.#rooms.clear()
      this.#detachedAtReading = this.detached.inUse
    }
    for (const [name, max, used] of rows) {
      const slots = [...(this.#limits.get(name as LimitName)?.slots ?? [])]
      const own = slots.filter(({ state }) => state !== 'opening').length
      this.#rooms.set(String(name), { max: Number(max), foreign: Math.max(0, Number(used) - own) })
    }
    this.#serve()
    this.#checkSoon()
    if (isOutdated) this.read()
  }
}
