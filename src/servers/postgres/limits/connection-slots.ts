/**
 * Limits the connected clients. Clients that are still logging in have their own slots. When these
 * are full, the oldest login is closed, so a flood closes its own connections first. A session is
 * never closed for another: without a free slot, the new session is refused.
 */
import type { Clock, Timer } from '../../../base/clock.ts'
import { ReadProgress, type ReadSocket } from '../../listening/read-progress.ts'

const LOGINS_MAX = 1_000
/** Login timeout: enough for TLS and a password on a slow network; people type theirs earlier. */
const LOGIN_MS = 10_000
const CHECK_INTERVAL_MS = 2_500

export interface Guest {
  readonly socket: ReadSocket
  /** Closes the connection without sending an error. */
  drop(reason: 'refused' | 'unauthenticated' | 'stalled'): void
}

interface Place {
  readonly sinceMs: number
  readonly progress: ReadProgress
  /** The client's group (see `admit`); null until it has logged in. */
  crowd: string | null
}

export interface PlacesOptions {
  readonly max: number
  readonly clock: Pick<Clock, 'nowMs' | 'setTimer'>
}

export class Places {
  readonly #options: PlacesOptions
  readonly #sessions = new Map<Guest, Place>()
  /** Clients that are logging in, oldest first. */
  readonly #logins = new Map<Guest, Place>()
  readonly #crowds = new Map<string, number>()
  #timer: Timer | null = null

  constructor(options: PlacesOptions) {
    this.#options = options
  }

  get sessions(): number {
    return this.#sessions.size
  }

  add(guest: Guest): void {
    const [longest] = this.#logins.keys()
    if (longest !== undefined && this.#logins.size >= LOGINS_MAX) this.#drop(longest, 'refused')
    const nowMs = this.#options.clock.nowMs()
    this.#logins.set(guest, { sinceMs: nowMs, progress: new ReadProgress(nowMs), crowd: null })
    this.#timer ??= this.#startTimer()
  }

  /**
   * Returns whether the client may begin a session.
   * @param group names clients that belong together. A group may use half of the slots, so that a
   * program that leaks connections leaves room for others.
   */
  admit(guest: Guest, crowd: string): boolean {
    const place = this.#logins.get(guest)
    const others = this.#crowds.get(crowd) ?? 0
    const { max } = this.#options
    if (place === undefined || this.#sessions.size >= max || others >= Math.ceil(max / 2))
      return false
    this.#logins.delete(guest)
    this.#sessions.set(guest, place)
    this.#crowds.set(crowd, others + 1)
    place.crowd = crowd
    return true
  }

  delete(guest: Guest): void {
    this.#logins.delete(guest)
    const crowd = this.#sessions.get(guest)?.crowd ?? null
    this.#sessions.delete(guest)
    if (crowd === null) return
    const others = (this.#crowds.get(crowd) ?? 1) - 1
    if (others === 0) this.#crowds.delete(crowd)
    else this.#crowds.set(crowd, others)
  }

  close(): void {
    this.#timer?.cancel()
    this.#timer = null
  }

  #check(): void {
    const nowMs = this.#options.clock.nowMs()
    for (const [guest, { sinceMs }] of this.#logins) {
      if (nowMs - sinceMs < LOGIN_MS) break
      this.#drop(guest, 'unauthenticated')
    }
    for (const [guest, { progress }] of this.#sessions)
      if (progress.check(guest.socket, nowMs)) this.#drop(guest, 'stalled')
  }

  /** Frees the slot at once, before the connection's `close` event. */
  #drop(guest: Guest, reason: Parameters<Guest['drop']>[0]): void {
    this.delete(guest)
    guest.drop(reason)
  }

  #startTimer(): Timer {
    return this.#options.clock.setTimer(CHECK_INTERVAL_MS, () => {
      this.#check()
      this.#timer = this.#sessions.size + this.#logins.size === 0 ? null : this.#startTimer()
    })
  }
}
