/**
 * Decides who gets the next connection to one server. Callers wait in groups, such as the sessions
 * of one role in one database. Each connection has a slot, which counts towards all limits of its
 * group: the server's, the database's, the role's and the pool's.
 *
 * A caller gets an idle connection that suits it, or else a slot for a new one. At a limit, an idle
 * connection of anybody else is closed for that. The group that uses the fewest goes first.
 */

/** A group that has got nothing for this long goes first, however many connections it uses. */
const PASSED_OVER_MS = 250
/** A group that uses fewer connections may take them from the reserve. */
const FEW = 2
/** After the server has refused a connection, no further one is tried for this long. */
const REFUSED_MS = 200
/** A login that takes longer than this does not count towards `loginsMax`. */
const LOGIN_MS = 1_000

export class Limit {
  readonly #max: (withReserve: boolean, isStalled: boolean) => number
  readonly slots = new Set<Slot>()
  /** The slots that are not idle. */
  inUse = 0
  #refusal = { size: 0, untilMs: -Infinity }

  constructor(max: (withReserve: boolean, isStalled: boolean) => number = () => Infinity) {
    this.#max = max
  }

  max(nowMs: number, withReserve: boolean, isStalled = false): number {
    const { size, untilMs } = this.#refusal
    return Math.min(this.#max(withReserve, isStalled), nowMs < untilMs ? size : Infinity)
  }

  handleRefused(nowMs: number): void {
    this.#refusal = { size: this.slots.size, untilMs: nowMs + REFUSED_MS }
  }
}

export class Group {
  readonly own = new Limit()
  /** The limits that bind the group, from the narrowest to the widest. */
  readonly limits: readonly Limit[]
  readonly #alwaysUsesReserve: boolean
  readonly waiters = new Set<Waiter>()
  /** The waiters that have not just had a turn. Every second connection goes to one of these. */
  readonly rested = new Set<Waiter>()
  servesRested = false
  /** When it last got a connection, or began to wait. */
  servedMs = 0
  /** The limit that its waiters wait for; null if they only wait for their turn to log in. */
  blockedBy: Limit | null = null

  constructor(limits: readonly Limit[], alwaysUsesReserve = false) {
    this.limits = [this.own, ...limits]
    this.#alwaysUsesReserve = alwaysUsesReserve
  }

  get usesReserve(): boolean {
    return this.#alwaysUsesReserve || this.own.inUse < FEW
  }

  get first(): Waiter | undefined {
    return this.waiters.values().next().value
  }

  get next(): Waiter | undefined {
    return (this.servesRested ? this.rested.values().next().value : undefined) ?? this.first
  }

  /** Returns the limit that has no room for another caller, or null. */
  fullLimit(nowMs: number, isStalled = false): Limit | null {
    const { limits, usesReserve } = this
    return limits.find((one) => one.inUse >= one.max(nowMs, usesReserve, isStalled)) ?? null
  }
}

export interface Slot {
  limits: readonly Limit[]
  state: 'opening' | 'used' | 'idle' | 'gone'
  sinceMs: number
}

export interface Waiter {
  readonly sinceMs: number
  readonly hadTurn?: boolean
  findIdle(): Slot | undefined
  /** False if only an open connection can serve it. */
  mayOpen(): boolean
  /** The connections of `replaced` must be closed before a new one is opened. */
  grant(slot: Slot, replaced: readonly Slot[]): void
}

export class ConnectionQueue {
  readonly #loginsMax: () => number
  readonly #opening = new Set<Slot>()
  readonly waiting = new Set<Group>()
  waiters = 0

  /** `loginsMax` limits the logins under way, which other nodes cannot count yet. */
  constructor(loginsMax: () => number) {
    this.#loginsMax = loginsMax
  }

  add(nowMs: number, group: Group, waiter: Waiter): void {
    if (group.waiters.size === 0) group.servedMs = nowMs
    group.waiters.add(waiter)
    if (waiter.hadTurn !== true) group.rested.add(waiter)
    this.waiters++
    this.waiting.add(group)
    this.serve(nowMs)
  }

  remove(group: Group, waiter: Waiter): void {
    if (group.waiters.delete(waiter)) this.waiters--
    group.rested.delete(waiter)
    if (group.waiters.size === 0) this.waiting.delete(group)
  }

  /** Changes a slot's state, or the limits that it counts towards. Call `serve` afterwards. */
  set(nowMs: number, slot: Slot, state: Slot['state'], limits = slot.limits): void {
    if (slot.state === 'gone') return
    for (const limit of slot.limits) {
      limit.slots.delete(slot)
      if (slot.state !== 'idle') limit.inUse--
    }
    slot.state = state
    slot.limits = state === 'gone' ? [] : limits
    slot.sinceMs = nowMs
    for (const limit of slot.limits) {
      limit.slots.add(slot)
      if (state !== 'idle') limit.inUse++
    }
    this.#opening.delete(slot)
  }

  /** Returns the groups that could go on if the slot were free. */
  wanting(slot: Slot): Group[] {
    return [...this.waiting].filter(({ blockedBy }) => blockedBy?.slots.has(slot) === true)
  }

  /** Serves all waiters that can be served. */
  serve(nowMs: number): void {
    const rankOf = ({ servedMs, own }: Group): number => {
      if (nowMs - servedMs >= PASSED_OVER_MS) return servedMs - nowMs
      // Among equals, a group with an idle connection saves a login.
      return own.slots.size > own.inUse ? own.inUse : own.inUse + 0.5
    }
    while (this.waiting.size > 0) {
      const groups = [...this.waiting].sort((one, other) => rankOf(one) - rankOf(other))
      if (!groups.some((group) => this.#serveFirst(nowMs, group))) return
    }
  }

  #serveFirst(nowMs: number, group: Group): boolean {
    const { limits } = group
    const waiter = group.next as Waiter
    group.blockedBy = group.fullLimit(nowMs, nowMs - group.servedMs >= PASSED_OVER_MS)
    if (group.blockedBy !== null) return false
    const idle = waiter.findIdle()
    if (idle === undefined && !waiter.mayOpen()) {
      group.blockedBy = group.own
      return false
    }
    if (idle === undefined && this.#logins(nowMs) >= this.#loginsMax()) return false
    const replaced = idle === undefined ? this.#makeRoom(nowMs, limits) : []
    const slot = idle ?? { limits: [], state: 'opening', sinceMs: nowMs }
    this.set(nowMs, slot, idle === undefined ? 'opening' : 'used', limits)
    if (idle === undefined) this.#opening.add(slot)
    group.servedMs = nowMs
    group.servesRested = waiter === group.first
    this.remove(group, waiter)
    waiter.grant(slot, replaced)
    return true
  }

  #logins(nowMs: number): number {
    return [...this.#opening].filter(({ sinceMs }) => nowMs - sinceMs < LOGIN_MS).length
  }

  #makeRoom(nowMs: number, limits: readonly Limit[]): Slot[] {
    return limits.flatMap((limit) => {
      const idle = limit.slots.size >= limit.max(nowMs, false) ? longestIdle(limit) : undefined
      if (idle !== undefined) this.set(nowMs, idle, 'gone')
      return idle ?? []
    })
  }
}

/** A limit has its slots in the order of their last change. */
export function longestIdle({ slots }: Limit): Slot | undefined {
  for (const slot of slots) if (slot.state === 'idle') return slot
  return undefined
}
