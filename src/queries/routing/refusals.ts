/**
 * Remembers which peers forbid queries or writes of this node, so that the router asks others, and
 * an impossible write is refused here with the rule of that peer. Rules can change, so a peer is
 * asked again after a while.
 */
import type { PeerRefusal } from './core/types.ts'
import type { MeshError } from '../../base/errors.ts'
import type { Clock } from '../../base/time/clock.ts'

const REMEMBERED_MS = 10_000

export class PeerRefusals {
  readonly #clock: Clock
  /** One entry a member. */
  readonly #refusals = new Map<string, PeerRefusal & { readonly untilMs: number }>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  handleRefusal(peerId: string, { message, details: { action } }: MeshError): void {
    if (action !== 'queries' && action !== 'writes') return
    this.#refusals.set(peerId, {
      action,
      reason: message,
      untilMs: this.#clock.nowMs() + REMEMBERED_MS,
    })
  }

  of(peerId: string): PeerRefusal | null {
    const refusal = this.#refusals.get(peerId)
    if (refusal === undefined) return null
    if (this.#clock.nowMs() < refusal.untilMs) return refusal
    this.#refusals.delete(peerId)
    return null
  }
}
