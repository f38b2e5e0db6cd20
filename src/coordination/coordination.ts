/**
 * Agreement among all nodes: leases, and values that are the same everywhere. The mesh's own voters
 * implement this port, and so does etcd.
 *
 * Every method asks a quorum, and may be called again after an error: a claim has an id, and a
 * change can name the version that it replaces. When the signal is a timeout, the method rejects
 * with ERR_NO_COORDINATION; otherwise with the reason of the signal.
 */
import type { AgreedValue, ValueChange } from './core/types.ts'
import type { Claim, ClaimState, LeaseView } from './leases/core/types.ts'

export type * from './core/types.ts'
export type * from './leases/core/types.ts'

/** Keys of the decisions of transactions. They change with each commit, and no listener is told. */
export const DECISIONS_PREFIX = 'transactions/'

/** Callbacks for changes. They are called synchronously, so they must be short. */
export interface CoordinationListener {
  /** A claim of this node may have changed: renew it to learn its state. */
  handleClaimsChanged?(): void
  /** Values have changed, or this node has joined another group with other values. */
  handleValuesChanged?(): void
  /** @param peerId null while no leader is known */
  handleLeaderChanged?(peerId: string | null): void
}

export interface Coordination {
  /**
   * Adds a claim at the end of the lease's queue.
   * @throws MeshError ERR_NO_COORDINATION, ERR_OVERLOADED
   */
  claim(claim: Claim, signal: AbortSignal): Promise<ClaimState>
  /**
   * Keeps claims for another `ttlMs`, counted from this call or later. Returns their states in the
   * same order.
   * @throws MeshError ERR_NO_COORDINATION
   */
  renew(claimIds: readonly string[], signal: AbortSignal): Promise<readonly ClaimState[]>
  /**
   * Releases a claim; an unknown one is ignored.
   * @throws MeshError ERR_NO_COORDINATION
   */
  release(claimId: string, signal: AbortSignal): Promise<void>
  /**
   * Returns all leases, sorted by name.
   * @throws MeshError ERR_NO_COORDINATION
   */
  leases(signal: AbortSignal): Promise<readonly LeaseView[]>
  /**
   * Returns values whose keys start with `prefix`, sorted by key.
   * @throws MeshError ERR_NO_COORDINATION
   */
  values(prefix: string, signal: AbortSignal): Promise<readonly AgreedValue[]>
  /**
   * Changes a value and returns its version.
   * @throws MeshError ERR_VALUE_CHANGED when the value has another version than `ifVersion`;
   * ERR_NO_COORDINATION, ERR_OVERLOADED
   */
  change(change: ValueChange, signal: AbortSignal): Promise<number>
  /** Returns a function that unsubscribes the listener. */
  observe(listener: CoordinationListener): () => void
}
