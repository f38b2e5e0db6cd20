/**
 * Compares the holders of each lease as the clients believe, as the voters agreed, and as a
 * resource guarded by tokens sees them.
 */
import type { StateChange } from '../../../src/coordination/core/commands.ts'
import type { Lease } from '../../../src/coordination/leases/leases.ts'

interface Holder {
  readonly client: number
  readonly lease: Lease
}

export class Holders {
  /** Tokens in the order in which their claims got the lease. */
  readonly #agreed = new Map<string, number[]>()
  readonly #believing = new Map<string, Set<Holder>>()
  /** Highest token that the resource has seen. */
  readonly #accepted = new Map<string, number>()
  #uses = 0
  #refusals = 0

  /** Number of uses that the resource accepted, and that it refused. */
  get uses(): { readonly accepted: number; readonly refused: number } {
    return { accepted: this.#uses - this.#refusals, refused: this.#refusals }
  }

  /** Records an agreed change. Every voter reports it; only the first report counts. */
  noteAgreed(change: StateChange): void {
    if (change.kind !== 'lease-held') return
    const { claim, token } = change
    const tokens = this.#agreed.get(claim.lease) ?? []
    this.#agreed.set(claim.lease, tokens)
    if (tokens.includes(token)) return
    if (token <= (tokens.at(-1) ?? 0))
      throw new Error(`${claim.lease} went from token ${tokens.at(-1)} to ${token}`)
    tokens.push(token)
  }

  /** Checks a client that acts as the holder: no other client may do so within the lease's ttl. */
  believe(client: number, lease: Lease): void {
    const holders = this.#believing.get(lease.name) ?? new Set()
    this.#believing.set(lease.name, holders)
    for (const other of holders) {
      if (other.lease.remainingMs() === 0) holders.delete(other)
      else if (other.lease !== lease)
        throw new Error(
          `clients ${other.client} and ${client} both hold ${lease.name}, with tokens ${other.lease.token} and ${lease.token}`,
        )
    }
    if (![...holders].some((holder) => holder.lease === lease)) holders.add({ client, lease })
  }

  /** Records that the lease may pass to the next claim. */
  leave(lease: Lease): void {
    for (const holder of this.#believing.get(lease.name) ?? [])
      if (holder.lease === lease) this.#believing.get(lease.name)?.delete(holder)
  }

  /** Forgets the beliefs of a client whose process has ended. */
  forget(client: number): void {
    for (const holders of this.#believing.values())
      for (const holder of holders) if (holder.client === client) holders.delete(holder)
  }

  /** Uses the resource, which refuses a token lower than the highest one it has seen. */
  use(name: string, token: number): void {
    this.#uses++
    const highest = this.#accepted.get(name) ?? 0
    if (token < highest) {
      this.#refusals++
      return
    }
    const tokens = this.#agreed.get(name) ?? []
    if (tokens.indexOf(token) < tokens.indexOf(highest))
      throw new Error(`${name} was used with token ${token} after ${highest}, by an older holder`)
    this.#accepted.set(name, token)
  }
}
