/** Holds leases for commands such as `rdb lease:run`. */
import { setTimeout as delay } from 'node:timers/promises'
import { anySignal } from '../../base/any-signal.ts'
import { MeshError } from '../../base/errors.ts'
import { background } from '../../base/background.ts'
import type { Lease, LeaseService } from './leases.ts'

/** Time after which the holder of the lease is reported to a waiting command. */
const WAITING_UPDATE_MS = 250
/** Updates about a held lease within its ttl, so that a command notices when they stop. */
const UPDATES_PER_TTL = 8

interface HoldRequest {
  readonly name: string
  readonly ttlMs: number
  /** Maximum wait; null for no limit. */
  readonly waitMs: number | null
  readonly purpose: string
}

export type LeaseUpdate =
  /** Another node holds the lease. */
  | { readonly kind: 'waiting'; readonly holder: string; readonly purpose: string }
  /** The caller holds the lease. Sent again after each renewal. */
  | {
      readonly kind: 'held'
      readonly token: number
      readonly remainingMs: number
      /**
       * End of the remaining time by the monotonic clock of this host, in milliseconds. It stays
       * correct for a reader that stalled.
       */
      readonly endsAtMs: number
    }

export class LeasesOfCommands {
  readonly #leases: LeaseService
  readonly #held = new Set<Lease>()
  readonly #stopped = new AbortController()

  constructor(leases: LeaseService) {
    this.#leases = leases
  }

  /**
   * Waits for the lease, then reports on it while the node holds it. Throws ERR_LEASE_LOST when the
   * lease ends.
   */
  async *hold(
    { name, ttlMs, waitMs, purpose }: HoldRequest,
    caller: AbortSignal,
  ): AsyncGenerator<LeaseUpdate, void, void> {
    const signal = anySignal([caller, this.#stopped.signal])
    const acquired = this.#leases.acquire(name, {
      ttlMs,
      purpose,
      signal,
      ...(waitMs === null ? {} : { waitMs }),
    })
    // The error is thrown again below.
    acquired.catch(() => undefined)
    if (waitMs !== 0) yield* this.#waiting({ name, purpose }, acquired)
    const lease = await acquired
    this.#held.add(lease)
    try {
      while (!signal.aborted) {
        lease.signal.throwIfAborted()
        const remainingMs = lease.remainingMs()
        const endsAtMs = Number(process.hrtime.bigint() / 1_000n) / 1_000 + remainingMs
        yield { kind: 'held', token: lease.token, remainingMs, endsAtMs }
        await delay(ttlMs / UPDATES_PER_TTL, undefined, {
          signal: anySignal([lease.signal, signal]),
        }).catch(() => undefined)
      }
    } finally {
      // The caller releases the lease after its work. If it disappears, its work may still
      // continue.
      lease.abandon()
      background(delay(ttlMs, undefined, { ref: false }).then(() => this.#held.delete(lease)))
    }
  }

  async release(name: string, token: number): Promise<void> {
    for (const lease of this.#held)
      if (lease.name === name && lease.token === token) {
        this.#held.delete(lease)
        await lease.release()
      }
  }

  /**
   * Abandons the leases, because their commands continue for a moment without this node. Call it
   * before the node releases its own leases.
   */
  stop(): void {
    this.#stopped.abort(new MeshError('ERR_NODE_STOPPED', 'the node has stopped'))
    for (const lease of this.#held) lease.abandon()
  }

  async *#waiting(
    { name, purpose }: Pick<HoldRequest, 'name' | 'purpose'>,
    acquired: Promise<Lease>,
  ): AsyncGenerator<LeaseUpdate, void, void> {
    const settled = acquired.then(
      () => null,
      () => null,
    )
    if ((await Promise.race([settled, delay(WAITING_UPDATE_MS, 'waiting')])) === null) return
    // Without a quorum there is no list, and `acquired` reports the reason.
    const leases = await Promise.race([settled, this.#leases.list().catch(() => null)])
    const held = leases?.find((lease) => lease.name === name)
    // The holder may be this very claim, while a slow disk records its token.
    if (held !== undefined && (held.waiting.length > 0 || held.holder.purpose !== purpose))
      yield { kind: 'waiting', holder: held.holder.name, purpose: held.holder.purpose }
  }
}
