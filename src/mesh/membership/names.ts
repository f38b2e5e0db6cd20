/** Claims names for members as they come and go, and reports conflicts. */
import { holdsCopy } from './core/members/member-table.ts'
import type { NameRegistry, NameEffect } from './core/members/names.ts'
import type { MemberEvent, MemberRecord } from './core/types.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import type { NameConflictEventView } from './views.ts'

/**
 * Minimum time between two reports about one name: a peer that takes a name a thousand times must
 * not fill the log.
 */
const reportIntervalMs = 1_000

export interface NameWatchDeps {
  readonly names: NameRegistry
  readonly clock: Clock
  readonly publish: (event: NameConflictEventView) => void
}

export class NameWatch {
  readonly #deps: NameWatchDeps
  /** Names reported within the interval, each with the latest effect that waits for its end. */
  readonly #recent = new Map<
    string,
    { readonly reported: NameEffect; readonly timer: Timer; waiting: NameEffect | null }
  >()

  constructor(deps: NameWatchDeps) {
    this.#deps = deps
  }

  handleSelf(record: MemberRecord): void {
    this.#claim(record, true)
  }

  /** A member is listed as failed or stopped, although no event has said so. */
  handleAbsent(record: MemberRecord): void {
    this.#claim(record, false)
  }

  handleEvent({ type, record }: MemberEvent): void {
    if (type === 'member-joined' || type === 'member-updated' || type === 'member-refuted')
      this.#claim(record, true)
    if (type === 'member-failed' || type === 'member-returning') this.#claim(record, false)
    if (type !== 'member-left') return
    if (holdsCopy(record)) this.#claim(record, false)
    else this.forget(record.peerId)
  }

  forget(peerId: string): void {
    this.#perform(this.#deps.names.forget(this.#deps.clock.nowMs(), peerId))
  }

  /** Drops the reports that wait for the end of their interval. */
  stop(): void {
    for (const { timer } of this.#recent.values()) timer.cancel()
  }

  #claim({ peerId, name, nameSinceMs: heldSinceMs }: MemberRecord, isLiving: boolean): void {
    const claim = { peerId, name, heldSinceMs, isLiving }
    this.#perform(this.#deps.names.handleClaim(this.#deps.clock.nowMs(), claim))
  }

  #perform(effects: readonly NameEffect[]): void {
    for (const effect of effects) {
      const recent = this.#recent.get(effect.name)
      if (recent === undefined) this.#report(effect)
      else recent.waiting = effect
    }
  }

  #report(effect: NameEffect): void {
    const { clock, names, publish } = this.#deps
    const { kind: type, name, keeper } = effect
    const timer = clock.setTimer(reportIntervalMs, () => this.#reportWaiting(name))
    this.#recent.set(name, { reported: effect, timer, waiting: null })
    const others = type === 'name-conflict' ? effect.others : []
    const reason =
      type === 'name-conflict'
        ? `${others.length + 1} members are called ${name}; ${keeper} has had the name longest and keeps it, the others are shown as ${others.map((peerId) => names.shownName(peerId, name)).join(', ')}; give each node its own --name`
        : `${keeper === null ? 'no member' : 'only one member'} is called ${name} now`
    publish({ type, atWallMs: Math.round(clock.wallMs()), reason, name, keeper, others })
  }

  #reportWaiting(name: string): void {
    const { reported, waiting = null } = this.#recent.get(name) ?? {}
    this.#recent.delete(name)
    // Skip a conflict that began and ended within the interval.
    const isOver =
      reported?.kind === 'name-conflict-ended' && waiting?.kind === 'name-conflict-ended'
    if (waiting !== null && !isOver) this.#report(waiting)
  }
}
