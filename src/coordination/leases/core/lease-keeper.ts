/**
 * Keeps the claims of this node: renews them in time, and reports when a claim gains or loses its
 * lease.
 *
 *     renewal sent          a third of ttl: the next one           ttl: the claim may be removed
 *         ├──────────────────────┼──────────────────────────────┼──────┤
 *         └ the quorum counts from here or later       the lease ends here, for safety
 *
 * The time of a renewal starts when it is sent, so a slow answer never makes a holder keep a lease
 * that another node may have. Only a suspended machine can: it wakes up and still believes that it
 * holds the lease. Resources should therefore check the fencing token.
 */
import type { ClaimState } from './types.ts'

/**
 * Share of the ttl after which a holder gives up. Clocks of two machines differ by far less than
 * the rest.
 */
const HELD_SHARE = 0.95
/**
 * Shares of the ttl after which a claim is renewed, and after which a failed renewal is retried.
 */
const RENEWAL_SHARE = 1 / 3
const RETRY_SHARE = 1 / 12

export type LeaseEffect =
  /** Renew these claims, then call `handleStates` or `handleFailure`. One such effect at a time. */
  | { readonly kind: 'renew'; readonly claimIds: readonly string[] }
  | { readonly kind: 'held'; readonly claimId: string; readonly token: number }
  /** The claim was removed, or could not be renewed in time. `wasHeld`: it had the lease. */
  | { readonly kind: 'lost'; readonly claimId: string; readonly wasHeld: boolean }

interface KeptClaim {
  readonly ttlMs: number
  /** Send time of the last renewal that succeeded. */
  confirmedMs: number
  renewalMs: number
  isHeld: boolean
}

export class LeaseKeeper {
  readonly #claims = new Map<string, KeptClaim>()
  #isRenewing = false

  /** Adds a claim that was sent at `sentMs` and got the answer `state`. */
  add(
    nowMs: number,
    { id, ttlMs, sentMs }: { readonly id: string; readonly ttlMs: number; readonly sentMs: number },
    state: ClaimState,
  ): LeaseEffect[] {
    this.#claims.set(id, { ttlMs, confirmedMs: sentMs, renewalMs: Infinity, isHeld: false })
    return [...this.#handleState(nowMs, sentMs, id, state), ...this.handleTimeout(nowMs)]
  }

  /** Stops renewing a claim that its owner releases. */
  remove(claimId: string): void {
    this.#claims.delete(claimId)
  }

  /** Returns until when a claim holds its lease without another renewal; null if it holds none. */
  heldUntilMs(claimId: string): number | null {
    const claim = this.#claims.get(claimId)
    return claim?.isHeld === true ? endOf(claim) : null
  }

  /** Returns whether a quorum answers for the claim: no renewal is overdue. */
  isConfirmed(nowMs: number, claimId: string): boolean {
    const claim = this.#claims.get(claimId)
    if (claim === undefined) return false
    return nowMs < claim.confirmedMs + claim.ttlMs * (RENEWAL_SHARE + RETRY_SHARE)
  }

  handleStates(
    nowMs: number,
    sentMs: number,
    claimIds: readonly string[],
    states: readonly ClaimState[],
  ): LeaseEffect[] {
    this.#isRenewing = false
    const effects = claimIds.flatMap((id, at) =>
      this.#handleState(nowMs, sentMs, id, states[at] ?? { kind: 'gone' }),
    )
    return [...effects, ...this.handleTimeout(nowMs)]
  }

  /** Handles a renewal without an answer from a quorum: tries again soon, until the leases end. */
  handleFailure(nowMs: number): LeaseEffect[] {
    this.#isRenewing = false
    for (const claim of this.#claims.values())
      claim.renewalMs = Math.max(claim.renewalMs, nowMs + claim.ttlMs * RETRY_SHARE)
    return this.handleTimeout(nowMs)
  }

  /** Renews the waiting claims at once, because one of them may have got its lease. */
  handleClaimsChanged(nowMs: number): LeaseEffect[] {
    for (const claim of this.#claims.values()) if (!claim.isHeld) claim.renewalMs = nowMs
    return this.handleTimeout(nowMs)
  }

  nextDeadlineMs(): number | null {
    let nextMs = Infinity
    for (const claim of this.#claims.values())
      nextMs = Math.min(nextMs, endOf(claim), this.#isRenewing ? Infinity : claim.renewalMs)
    return nextMs === Infinity ? null : nextMs
  }

  handleTimeout(nowMs: number): LeaseEffect[] {
    const effects: LeaseEffect[] = []
    for (const [claimId, claim] of this.#claims) {
      if (nowMs < endOf(claim)) continue
      this.#claims.delete(claimId)
      effects.push({ kind: 'lost', claimId, wasHeld: claim.isHeld })
    }
    if (this.#isRenewing) return effects
    const claims = [...this.#claims]
    if (!claims.some(([, { renewalMs }]) => renewalMs <= nowMs)) return effects
    // Renew claims that are due soon as well, so that a node with many claims sends few requests.
    const claimIds = claims
      .filter(([, { renewalMs, ttlMs }]) => renewalMs <= nowMs + ttlMs * RETRY_SHARE)
      .map(([id]) => id)
    this.#isRenewing = true
    effects.push({ kind: 'renew', claimIds })
    return effects
  }

  #handleState(
    nowMs: number,
    sentMs: number,
    claimId: string,
    state: ClaimState,
  ): readonly LeaseEffect[] {
    const claim = this.#claims.get(claimId)
    if (claim === undefined) return []
    claim.confirmedMs = sentMs
    claim.renewalMs = sentMs + claim.ttlMs * RENEWAL_SHARE
    if (state.kind === 'gone' || nowMs >= endOf(claim)) {
      this.#claims.delete(claimId)
      return [{ kind: 'lost', claimId, wasHeld: claim.isHeld }]
    }
    if (state.kind === 'waiting' || claim.isHeld) return []
    claim.isHeld = true
    return [{ kind: 'held', claimId, token: state.token }]
  }
}

function endOf({ confirmedMs, ttlMs }: KeptClaim): number {
  return confirmedMs + ttlMs * HELD_SHARE
}
