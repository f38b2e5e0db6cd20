/**
 * Claims in etcd. Each is a key of its own in the folder of its lease, and vanishes with an etcd
 * lease that the claimant keeps alive. The key that was created first holds the lease; the revision
 * of its creation is the fencing token.
 */
import { parseJson } from '../../base/json-fields.ts'
import type { Claim, ClaimState, LeaseHolder, LeaseView } from '../coordination.ts'
import { EtcdRefusal, isRefusal, refused } from './errors.ts'
import type { EtcdGateway } from './gateway.ts'
import {
  decodeText,
  encodeText,
  rangeOf,
  readRange,
  runTransaction,
  type StoredKey,
} from './store.ts'
import { dropOldest } from '../../base/core/recent-map.ts'

/** Maximum claims of this node whose queue is remembered, and maximum removed claims. */
const REMEMBERED_MAX = 16_384
/**
 * Renewals in one request. etcd reads them while it already answers, so the request must fit the
 * first 512 bytes that it reads.
 */
const RENEWALS_MAX = 16
/** Maximum queues in one read: etcd takes 128 operations in a transaction. */
const QUEUES_MAX = 64
const REQUESTS_MAX = 8
/** Waits shorter than this are not stored: they are not worth a write. */
const NOTED_MS_MIN = 1_000

interface QueuedClaim {
  /** The folder that holds the claims of the lease. */
  readonly queue: string
  /** The claim to store again once it holds the lease; null afterwards. */
  waiting: StoredClaim | null
}

interface StoredClaim {
  readonly lease: string
  readonly holder: LeaseHolder
  readonly ttlMs: number
  readonly sinceWallMs: number
}

interface ClaimsDeps {
  readonly gateway: EtcdGateway
  readonly folder: string
  readonly user: string | null
  readonly wallMs: () => number
}

export class EtcdClaims {
  readonly #gateway: EtcdGateway
  readonly #folder: string
  readonly #user: string | null
  readonly #wallMs: () => number
  readonly #queued = new Map<string, QueuedClaim>()
  readonly #removed = new Set<string>()

  constructor({ gateway, folder, user, wallMs }: ClaimsDeps) {
    this.#gateway = gateway
    this.#folder = folder
    this.#user = user
    this.#wallMs = wallMs
  }

  async claim(claim: Claim, signal: AbortSignal): Promise<ClaimState> {
    const { id, lease, holder, ttlMs } = claim
    if (this.#removed.has(id)) return { kind: 'gone' }
    const queue = `${this.#folder}${encodeURIComponent(lease.toWellFormed())}/`
    const stored: StoredClaim = { lease, holder, ttlMs, sinceWallMs: this.#wallMs() }
    const key = encodeText(queue + id)
    const put = { key, value: encodeText(JSON.stringify(stored)), lease: leaseIdOf(id) }
    try {
      await this.#grant(id, ttlMs, signal)
      await runTransaction(
        this.#gateway,
        {
          compare: [{ key, target: 'CREATE', create_revision: '0', result: 'EQUAL' }],
          success: [{ request_put: put }],
          failure: [],
        },
        signal,
      )
    } catch (error) {
      // The etcd lease ended before the write.
      if (!isRefusal(error, 'notFound')) throw this.#explain(error)
    }
    this.#queued.set(id, { queue, waiting: stored })
    dropOldest(this.#queued, REMEMBERED_MAX)
    return (await this.#readStates([id], signal))[0] as ClaimState
  }

  async renew(claimIds: readonly string[], signal: AbortSignal): Promise<ClaimState[]> {
    try {
      const areAlive = await inBatches(
        claimIds,
        RENEWALS_MAX,
        async (batch) => await this.#keepAlive(batch, signal),
      )
      // Read the positions after the renewals, so that they belong to claims that are still alive.
      const states = await this.#readStates(claimIds, signal)
      return states.map((state, at) => (areAlive[at] === true ? state : { kind: 'gone' }))
    } catch (error) {
      throw this.#explain(error)
    }
  }

  async release(claimId: string, signal: AbortSignal): Promise<void> {
    this.#forget(claimId)
    try {
      await this.#gateway.call('kv/lease/revoke', { ID: leaseIdOf(claimId) }, signal)
    } catch (error) {
      if (!isRefusal(error, 'notFound')) throw this.#explain(error)
    }
  }

  /** Returns all leases, sorted by name. */
  async list(signal: AbortSignal): Promise<LeaseView[]> {
    const range = { ...rangeOf(this.#folder), sort_target: 'CREATE', sort_order: 'ASCEND' }
    const queues = Map.groupBy(
      (await readRange(this.#gateway, range, signal)).flatMap((stored) => {
        const claim = readClaim(stored)
        return claim === null ? [] : [{ ...claim, token: stored.createRevision }]
      }),
      ({ lease }) => lease,
    )
    return Array.from(queues, ([name, [first, ...waiting]]): LeaseView => {
      const { token, holder, ttlMs, sinceWallMs } = first as StoredClaim & {
        readonly token: number
      }
      return {
        name,
        token,
        holder,
        ttlMs,
        sinceWallMs,
        waiting: waiting.map((claim) => claim.holder),
      }
    }).sort((one, other) => (one.name < other.name ? -1 : 1))
  }

  /** Returns whether a claim of this node waits in the queue that the removed key belonged to. */
  isConcernedBy(removedKey: string): boolean {
    const queue = removedKey.slice(0, removedKey.lastIndexOf('/') + 1)
    for (const queued of this.#queued.values()) if (queued.queue === queue) return true
    return false
  }

  async #grant(claimId: string, ttlMs: number, signal: AbortSignal): Promise<void> {
    try {
      const lease = { ID: leaseIdOf(claimId), TTL: String(Math.ceil(ttlMs / 1_000)) }
      await this.#gateway.call('lease/grant', lease, signal)
    } catch (error) {
      // The etcd lease exists already, because the claim is repeated.
      if (!isRefusal(error, 'precondition', /lease already exists/)) throw error
    }
  }

  /** Renews the etcd lease of each claim, and returns whether it is still alive. */
  async #keepAlive(claimIds: readonly string[], signal: AbortSignal): Promise<boolean[]> {
    const requests = claimIds.map((id) => JSON.stringify({ ID: leaseIdOf(id) }))
    const { results } = await this.#gateway.call<{ readonly result?: { readonly TTL?: string } }>(
      'lease/keepalive',
      requests.join(''),
      signal,
    )
    return claimIds.map((_, at) => Number(results[at]?.result?.TTL ?? 0) > 0)
  }

  async #readStates(
    claimIds: readonly string[],
    signal: AbortSignal,
  ): Promise<readonly ClaimState[]> {
    for (const id of claimIds) if (!this.#queued.has(id)) await this.#find(id, signal)
    const names = new Set(claimIds.flatMap((id) => this.#queued.get(id)?.queue ?? []))
    const queues = new Map(
      await inBatches(
        [...names],
        QUEUES_MAX,
        async (batch) => await this.#readQueues(batch, signal),
      ),
    )
    const states = claimIds.map((id): ClaimState => {
      const queue = queues.get(this.#queued.get(id)?.queue ?? '') ?? []
      const ahead = queue.findIndex(({ key }) => key.endsWith(id))
      if (ahead > 0) return { kind: 'waiting', ahead }
      if (ahead === 0) return { kind: 'held', token: (queue[0] as StoredKey).createRevision }
      this.#forget(id)
      return { kind: 'gone' }
    })
    const held = claimIds.filter((_, at) => states[at]?.kind === 'held')
    for (const id of held) await this.#noteHeld(id, signal)
    return states
  }

  /** Returns the claims in each queue, the holder first. */
  async #readQueues(
    queues: readonly string[],
    signal: AbortSignal,
  ): Promise<Array<readonly [string, readonly StoredKey[]]>> {
    const order = { sort_target: 'CREATE', sort_order: 'ASCEND', keys_only: true }
    const reads = queues.map((queue) => ({ request_range: { ...rangeOf(queue), ...order } }))
    const { ranges } = await runTransaction(
      this.#gateway,
      { compare: [], success: reads, failure: [] },
      signal,
    )
    return queues.map((queue, at) => [queue, ranges[at] ?? []] as const)
  }

  /** Stores the time at which a waiting claim got its lease, for `rdb lease:list`. */
  async #noteHeld(claimId: string, signal: AbortSignal): Promise<void> {
    const queued = this.#queued.get(claimId)
    const stored = queued?.waiting ?? null
    if (queued === undefined || stored === null) return
    queued.waiting = null
    const sinceWallMs = this.#wallMs()
    if (sinceWallMs - stored.sinceWallMs < NOTED_MS_MIN) return
    const key = encodeText(queued.queue + claimId)
    const value = encodeText(JSON.stringify({ ...stored, sinceWallMs }))
    await runTransaction(
      this.#gateway,
      {
        compare: [{ key, target: 'CREATE', create_revision: '0', result: 'GREATER' }],
        success: [{ request_put: { key, value, ignore_lease: true } }],
        failure: [],
      },
      signal,
    )
  }

  /** Looks for a claim that another process made. */
  async #find(claimId: string, signal: AbortSignal): Promise<void> {
    if (this.#removed.has(claimId)) return
    const { result } = await this.#gateway.ask<{ readonly keys?: readonly string[] }>(
      'kv/lease/timetolive',
      { ID: leaseIdOf(claimId), keys: true },
      signal,
    )
    const key = decodeText(result.keys?.[0] ?? '')
    if (!key.endsWith(`/${claimId}`)) return
    this.#queued.set(claimId, { queue: key.slice(0, -claimId.length), waiting: null })
    dropOldest(this.#queued, REMEMBERED_MAX)
  }

  #forget(claimId: string): void {
    this.#queued.delete(claimId)
    this.#removed.add(claimId)
    dropOldest(this.#removed, REMEMBERED_MAX)
  }

  #explain(error: unknown): unknown {
    return error instanceof EtcdRefusal ? refused(error, this.#user) : error
  }
}

/** Derives the id of the etcd lease from the claim's id, so that either leads to the other. */
function leaseIdOf(claimId: string): string {
  return String(BigInt(`0x${claimId.slice(0, 15)}`) + 1n)
}

/** Null if another program wrote the key. */
function readClaim({ value }: StoredKey): StoredClaim | null {
  return (parseJson(value) ?? null) as StoredClaim | null
}

/** Runs a list in batches, a few at a time, and returns the results in order. */
async function inBatches<Result>(
  ids: readonly string[],
  batchMax: number,
  run: (batch: readonly string[]) => Promise<readonly Result[]>,
): Promise<Result[]> {
  const results: Result[] = []
  for (let at = 0; at < ids.length; at += batchMax * REQUESTS_MAX) {
    const starts = Array.from({ length: REQUESTS_MAX }, (_, batch) => at + batch * batchMax)
    const batches = starts.filter((start) => start < ids.length)
    const done = await Promise.all(
      batches.map(async (start) => await run(ids.slice(start, start + batchMax))),
    )
    results.push(...done.flat())
  }
  return results
}
