/**
 * Remembers which peers have denied this node permission to query or write. The router then picks
 * other peers, or refuses the request locally with the peer's reason. An entry expires after 10 s,
 * because permissions can change.
 */
import type { PeerRefusal } from './core/types.ts'
import type { MeshError } from '../../base/errors.ts'
import type { Clock } from '../../base/time/clock.ts'

const REMEMBERED_MS = 10_000

export class PeerRefusals {
  readonly #clock: Clock
  /** The latest denial from each peer, by PeerId. */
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
