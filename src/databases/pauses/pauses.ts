/**
 * The paused databases of a node. Work waits at the node where it enters the mesh, so a transaction
 * that has begun can still reach any server. Every pause has an end, which bounds the waits.
 */
import { RecentMap } from '../../base/core/recent-map.ts'
import { formatDuration } from '../../base/core/duration-text.ts'
import type { Log } from '../../base/log.ts'
import { type Clock, type Timer, wallOf, waitAtMost } from '../../base/time/clock.ts'
import { aged, ORDERS_MAX, PAUSE_MS_MAX, type PauseOrder, replaces } from './orders.ts'
import type { PauseView } from './views.ts'

const CHECK_MS = 100
/** After a pause, clients wait this long for the node to find a server that has just restarted. */
export const RETURN_MS = 10_000

export interface PausesDeps {
  /** Closes the connections of the database that no transaction uses. */
  readonly vacate: (database: string) => void
  /** Called when a pause begins. */
  readonly onPaused?: (database: string) => void
  readonly isServed: (database: string) => boolean
  readonly clock: Clock
  readonly log: Log
}

interface Pause {
  readonly untilMs: number
  readonly waiting: Set<() => void>
}

export class Pauses {
  readonly #deps: PausesDeps
  /** The last order for each database. Those to resume stay too, for peers that missed them. */
  readonly #orders = new RecentMap<string, PauseOrder & { readonly atMs: number }>(ORDERS_MAX)
  readonly #paused = new Map<string, Pause>()
  #timer: Timer | null = null

  constructor(deps: PausesDeps) {
    this.#deps = deps
  }

  has(database: string): boolean {
    return this.#paused.size > 0 && this.#paused.has(database)
  }

  /** Calls back when the paused database resumes. Returns a function that ends the wait. */
  onResume(database: string, resume: () => void): () => void {
    const waiting = this.#paused.get(database)?.waiting
    waiting?.add(resume)
    return () => waiting?.delete(resume)
  }

  /** Resolves when the database is not paused, the signal aborts, or the time is up. */
  async wait(database: string, signal: AbortSignal, withinMs?: number): Promise<void> {
    if (!this.has(database) || signal.aborted) return
    const { promise, resolve } = Promise.withResolvers<void>()
    const leave = this.onResume(database, resolve)
    await waitAtMost(this.#deps.clock, withinMs ?? Infinity, promise, signal)
    leave()
  }

  views(): PauseView[] {
    return [...this.#paused].map(([database, { untilMs, waiting }]) => ({
      database,
      untilWallMs: wallOf(this.#deps.clock, untilMs),
      waiting: waiting.size,
    }))
  }

  /** The orders that may still matter to a peer. */
  orders(): PauseOrder[] {
    const { clock } = this.#deps
    return [...this.#orders.values()]
      .map((order) => aged(order, clock.nowMs() - order.atMs))
      .filter(({ leftMs, version }) => leftMs > 0 || clock.wallMs() - version < PAUSE_MS_MAX)
  }

  /** Changes with each order to pause or resume the database. */
  versionOf(database: string): number {
    return this.#orders.get(database)?.version ?? 0
  }

  nextVersion(database: string): number {
    return Math.max(Math.round(this.#deps.clock.wallMs()), this.versionOf(database) + 1)
  }

  /** Carries out an order, unless it or a later one is known. Returns whether it was new. */
  accept(order: PauseOrder): boolean {
    const { clock, log } = this.#deps
    const { database, leftMs, by } = order
    const known = this.#orders.get(database)
    if (known === undefined ? this.#paused.size >= ORDERS_MAX : !replaces(order, known))
      return false
    const atMs = clock.nowMs()
    this.#orders.set(database, { ...aged(order, 0), atMs })
    if (leftMs === 0 && !this.has(database)) return true
    const waiting = this.#paused.get(database)?.waiting ?? new Set()
    this.#paused.set(database, { untilMs: atMs + leftMs, waiting })
    this.#deps.onPaused?.(database)
    if (leftMs > 0)
      log.warn({ database, by }, `Database ${database} is paused for ${formatDuration(leftMs)}.`)
    this.#timer ??= clock.setTimer(0, () => this.#check())
    return true
  }

  stop(): void {
    this.#timer?.cancel()
  }

  #check(): void {
    const { clock, vacate, isServed } = this.#deps
    this.#timer = this.#paused.size === 0 ? null : clock.setTimer(CHECK_MS, () => this.#check())
    for (const [database, pause] of this.#paused) {
      const overMs = clock.nowMs() - pause.untilMs
      if (overMs < 0) vacate(database)
      else if (overMs >= RETURN_MS || isServed(database)) this.#resume(database, pause)
    }
  }

  #resume(database: string, { waiting }: Pause): void {
    const { log } = this.#deps
    this.#paused.delete(database)
    if (this.#orders.get(database)?.leftMs === 0)
      log.info({ database }, `Database ${database} is resumed.`)
    else log.warn({ database }, `The pause of ${database} has run out, so its clients go on.`)
    for (const resume of waiting) resume()
  }
}
