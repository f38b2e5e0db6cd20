/**
 * Limits the connected clients. Clients that are still logging in have their own slots. When these
 * are full, the oldest login is closed, so a flood closes its own connections first. A session is
 * never closed for another: without a free slot, the new session is refused.
 */
import type { Clock, Timer } from '../../../base/time/clock.ts'
import { ReadProgress, type ReadSocket } from '../../listening/read-progress.ts'

const LOGINS_MAX = 1_000
/** Login timeout: enough for TLS and a password on a slow network; people type theirs earlier. */
const LOGIN_MS = 10_000
const CHECK_INTERVAL_MS = 2_500

export interface SlotHolder {
  readonly socket: ReadSocket
  /** When the node last answered the client's login; Infinity while a server has yet to. */
  readonly answeredMs?: number
  /** Closes the connection without sending an error. */
  drop(reason: 'refused' | 'unauthenticated' | 'stalled'): void
}

interface Slot {
  readonly sinceMs: number
  readonly progress: ReadProgress
  /** The client's group (see `admit`); null until it has logged in. */
  group: string | null
}

export interface ConnectionSlotsDeps {
  readonly max: number
  readonly clock: Pick<Clock, 'nowMs' | 'setTimer'>
}

export class ConnectionSlots {
  readonly #deps: ConnectionSlotsDeps
  readonly #sessions = new Map<SlotHolder, Slot>()
  /** Clients that are logging in, oldest first. */
  readonly #logins = new Map<SlotHolder, Slot>()
  readonly #groups = new Map<string, number>()
  #timer: Timer | null = null

  constructor(deps: ConnectionSlotsDeps) {
    this.#deps = deps
  }

  get sessions(): number {
    return this.#sessions.size
  }

  add(client: SlotHolder): void {
    const [longest] = this.#logins.keys()
    if (longest !== undefined && this.#logins.size >= LOGINS_MAX) this.#drop(longest, 'refused')
    const nowMs = this.#deps.clock.nowMs()
    this.#logins.set(client, { sinceMs: nowMs, progress: new ReadProgress(nowMs), group: null })
    this.#timer ??= this.#startTimer()
  }

  /**
   * Returns whether the client may begin a session.
   * @param group names clients that belong together. A group may use half of the slots, so that a
   * program that leaks connections leaves room for others.
   */
  admit(client: SlotHolder, group: string): boolean {
    const slot = this.#logins.get(client)
    const others = this.#groups.get(group) ?? 0
    const { max } = this.#deps
    if (slot === undefined || this.#sessions.size >= max || others >= Math.ceil(max / 2))
      return false
    this.#logins.delete(client)
    this.#sessions.set(client, slot)
    this.#groups.set(group, others + 1)
    slot.group = group
    return true
  }

  delete(client: SlotHolder): void {
    this.#logins.delete(client)
    const group = this.#sessions.get(client)?.group ?? null
    this.#sessions.delete(client)
    if (group === null) return
    const others = (this.#groups.get(group) ?? 1) - 1
    if (others === 0) this.#groups.delete(group)
    else this.#groups.set(group, others)
  }

  close(): void {
    this.#timer?.cancel()
    this.#timer = null
  }

  #check(): void {
    const nowMs = this.#deps.clock.nowMs()
    for (const [client, { sinceMs }] of this.#logins) {
      if (nowMs - sinceMs < LOGIN_MS) break
      if (nowMs - (client.answeredMs ?? sinceMs) >= LOGIN_MS) this.#drop(client, 'unauthenticated')
    }
    for (const [client, { progress }] of this.#sessions)
      if (progress.check(client.socket, nowMs)) this.#drop(client, 'stalled')
  }

  /** Frees the slot at once, before the connection's `close` event. */
  #drop(client: SlotHolder, reason: Parameters<SlotHolder['drop']>[0]): void {
    this.delete(client)
    client.drop(reason)
  }

  #startTimer(): Timer {
    return this.#deps.clock.setTimer(CHECK_INTERVAL_MS, () => {
      this.#check()
      this.#timer = this.#sessions.size + this.#logins.size === 0 ? null : this.#startTimer()
    })
  }
}
