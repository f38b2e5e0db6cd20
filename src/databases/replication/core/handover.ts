/**
 * Moves the writes of a database from its source, the giver, to a follower, the taker.
 *
 * 1. The giver pauses its writes, and names its last state and a new id.
 * 2. The taker syncs a file with that state, records an offer with the id, and asks to commit.
 * 3. The giver records a grant for the id, if it is still paused for it. That record decides the
 *    handover: the giver writes no more, also after a restart. Only then does it answer.
 * 4. The taker installs its file and records that it is the primary.
 *
 * A pause ends by itself and does not survive a restart, and an id is never paused for again. So a
 * refusal is as final as a grant, and a taker with an offer asks until it has one of the two.
 */
import { assert } from '../../../base/core/assert.ts'
import type { History } from './lineage.ts'

/** Longest pause of the writes, unless the grant is being recorded. */
export const PAUSE_MS_MAX = 15_000

export interface Ticket {
  readonly id: string
  /** The other node. */
  readonly peerId: string
}

interface Pause extends Ticket {
  readonly step: 'draining' | 'drained' | 'saving'
  readonly untilMs: number
}

export class Giver {
  #granted: Ticket | null
  #pause: Pause | null = null

  /** @param granted the recorded grant */
  constructor(granted: Ticket | null) {
    this.#granted = granted
  }

  /** The id for which the writes are paused; null if they are not. */
  get pausedFor(): string | null {
    return this.#pause?.id ?? null
  }

  /** Returns false during another pause, and after a grant. */
  pause(nowMs: number, ticket: Ticket): boolean {
    if (this.#pause !== null || this.#granted !== null) return false
    this.#pause = { ...ticket, step: 'draining', untilMs: nowMs + PAUSE_MS_MAX }
    return true
  }

  /** No write runs, and the last state is taken. Returns false if the pause has ended meanwhile. */
  handleDrained(id: string): boolean {
    if (this.#pause?.id !== id) return false
    this.#pause = { ...this.#pause, step: 'drained' }
    return true
  }

  /** After `save`, record the grant and call `handleSaved`. After `wait`, the taker asks again. */
  handleCommit(ticket: Ticket): 'granted' | 'refused' | 'save' | 'wait' {
    if (isSame(this.#granted, ticket)) return 'granted'
    if (this.#pause === null || !isSame(this.#pause, ticket)) return 'refused'
    if (this.#pause.step !== 'drained') return 'wait'
    this.#pause = { ...this.#pause, step: 'saving' }
    return 'save'
  }

  /** @param isSaved false only if the grant is certainly not on disk */
  handleSaved(isSaved: boolean): void {
    assert(this.#pause?.step === 'saving', 'a grant is recorded only while the writes are paused')
    assert(this.#granted === null, 'a primary grants its writes once')
    if (isSaved) this.#granted = this.#pause
    this.#pause = null
  }

  handleCancel(peerId: string): void {
    if (this.#pause?.peerId === peerId && this.#pause.step !== 'saving') this.#pause = null
  }

  /** This node has become the primary again, so its last grant has been used. */
  handlePromoted(): void {
    this.#granted = null
  }

  nextDeadlineMs(): number | null {
    return this.#pause === null || this.#pause.step === 'saving' ? null : this.#pause.untilMs
  }

  handleTimeout(nowMs: number): void {
    if (nowMs >= (this.nextDeadlineMs() ?? Infinity)) this.#pause = null
  }
}

function isSame(known: Ticket | null, { id, peerId }: Ticket): boolean {
  return known?.id === id && known.peerId === peerId
}

export type TakerStep =
  /** Both nodes build their future files while the writes go on. */
  | 'prepare'
  | 'pause'
  /** Syncs the file with the last state, then records the offer. */
  | 'offer'
  | 'commit'
  /** Puts the file in place, then replaces the offer by the record of a primary. */
  | 'install'
  /** Removes the record of the offer. */
  | 'withdraw'
  /** Deletes the file, and lets the giver go on before its pause is over. */
  | 'cancel'

export type TakerOutcome = 'done' | 'failed' | 'refused'

const NEXT_STEPS: Readonly<Record<TakerStep, Record<'done' | 'failed', TakerStep | null>>> = {
  prepare: { done: 'pause', failed: 'cancel' },
  pause: { done: 'offer', failed: 'cancel' },
  offer: { done: 'commit', failed: 'withdraw' },
  commit: { done: 'install', failed: 'commit' },
  install: { done: null, failed: 'install' },
  withdraw: { done: 'cancel', failed: 'withdraw' },
  cancel: { done: null, failed: null },
}

export function firstStep(hasOffer: boolean): TakerStep {
  return hasOffer ? 'commit' : 'prepare'
}

/** Returns null at the end. */
export function nextStep(step: TakerStep, outcome: TakerOutcome): TakerStep | null {
  assert(outcome !== 'refused' || step === 'commit', 'only a commit is refused')
  return outcome === 'refused' ? 'withdraw' : NEXT_STEPS[step][outcome]
}

/** Covers the states that the giver takes between this call and the end of its run. */
const SEQUENCE_MARGIN = 1_000

/**
 * The history with which the taker goes on. Its file has all commits of the giver's last run, or
 * those up to the state `until`.
 */
export function grantedHistory(history: History, id: string, until?: number): History {
  const reserved = history.reserved + SEQUENCE_MARGIN
  const ended = [...history.ended, { run: history.run, sequence: until ?? reserved, mark: null }]
  return { ...history, epoch: history.epoch + 1, run: id, reserved, ended, origin: null }
}
