/**
 * The invitations that a node has given out. Each admits one node: it is claimed while a node
 * receives the cluster keys, and used up once that node has stored them. A claim that ends early
 * opens the invitation again.
 */

/** Time that an invitation is valid, unless its issuer chooses another. */
export const INVITATION_MS = 600_000
export const INVITATION_MS_MIN = 1_000
/** An invitation admits whoever has it, so its lifetime is limited. */
export const INVITATION_MS_MAX = 3_600_000
/** Most invitations open at the same time. Each adds a protocol to every handshake. */
export const OPEN_INVITATIONS_MAX = 32
/** Closed invitations that are remembered, to tell later callers why they are refused. */
export const CLOSED_INVITATIONS_MAX = 256

/** `claimed`: another node is joining with it at this moment. */
export type InvitationState = 'open' | 'claimed' | 'used' | 'expired' | 'revoked'

export interface Invitation {
  readonly id: string
  readonly state: InvitationState
  readonly expiresMs: number
}

export class Invitations {
  /** In the order of issue. */
  readonly #all = new Map<string, Invitation>()

  /** Open and claimed invitations, the oldest first. */
  open(nowMs: number): readonly Invitation[] {
    this.handleTimeout(nowMs)
    return [...this.#all.values()].filter(isOpen)
  }

  /** Returns `unknown` for an id that was never issued, or was forgotten. */
  stateOf(nowMs: number, id: string): InvitationState | 'unknown' {
    this.handleTimeout(nowMs)
    return this.#all.get(id)?.state ?? 'unknown'
  }

  /** Returns false when too many are open. */
  issue(nowMs: number, id: string, lifetimeMs: number): boolean {
    if (this.open(nowMs).length >= OPEN_INVITATIONS_MAX) return false
    this.#all.set(id, { id, state: 'open', expiresMs: nowMs + lifetimeMs })
    return true
  }

  /** Reserves an open invitation for one caller. Returns false in any other state. */
  claim(nowMs: number, id: string): boolean {
    return this.stateOf(nowMs, id) === 'open' && this.#move(id, 'claimed')
  }

  /** Ends a claim: the caller stored the keys, or did not. */
  settle(nowMs: number, id: string, isStored: boolean): void {
    if (this.#all.get(id)?.state !== 'claimed') return
    this.#move(id, isStored ? 'used' : 'open')
    this.handleTimeout(nowMs)
  }

  /** Returns false when the invitation is not open. */
  revoke(nowMs: number, id: string): boolean {
    return this.stateOf(nowMs, id) === 'open' && this.#move(id, 'revoked')
  }

  /** The next expiry, or null if none is open. A claimed invitation expires after its claim. */
  nextDeadlineMs(): number | null {
    const deadlines = [...this.#all.values()]
      .filter(({ state }) => state === 'open')
      .map(({ expiresMs }) => expiresMs)
    return deadlines.length === 0 ? null : Math.min(...deadlines)
  }

  handleTimeout(nowMs: number): void {
    for (const { id, state, expiresMs } of this.#all.values())
      if (state === 'open' && expiresMs <= nowMs) this.#move(id, 'expired')
  }

  #move(id: string, state: InvitationState): true {
    const invitation = this.#all.get(id)
    if (invitation !== undefined) this.#all.set(id, { ...invitation, state })
    const closed = [...this.#all.values()].filter((other) => !isOpen(other))
    for (const { id: old } of closed.slice(0, -CLOSED_INVITATIONS_MAX)) this.#all.delete(old)
    return true
  }
}

function isOpen({ state }: Invitation): boolean {
  return state === 'open' || state === 'claimed'
}
