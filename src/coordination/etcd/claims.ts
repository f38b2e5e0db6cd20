/**
 * Claims in etcd. Each is a key of its own in the folder of its lease, and vanishes with an etcd
 * lease that the claimant keeps alive. The key that was created first holds the lease; the revision
 * of its creation is the fencing token.
 */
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

/** Maximum claims of this node whose place is remembered, and maximum removed claims. */
const REMEMBERED_MAX = 16_384
/**
 * Renewals in one request. etcd reads them while it already answers, so the request must fit the
 * first 512 bytes that it reads.
 */
const RENEWALS_MAX = 16
/** Maximum lines in one read: etcd takes 128 operations in a transaction. */
const LINES_MAX = 64
const REQUESTS_MAX = 8
/** Waits shorter than this are not stored: they are not worth a write. */
const NOTED_MS_MIN = 1_000

interface Place {
  /** The folder that holds the claims of the lease. */
  readonly line: string
  /** The claim to store again once it holds the lease; null afterwards. */
  waiting: StoredClaim | null
}

interface StoredClaim {
  readonly lease: string
  readonly holder: LeaseHolder
  readonly ttlMs: number
  readonly sinceWallMs: number
}

interface ClaimsParts {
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
  readonly #places = new Map<string, Place>()
  readonly #removed = new Set<string>()

  constructor({ gateway, folder, user, wallMs }: ClaimsParts) {
    this.#gateway = gateway
    this.#folder = folder
    this.#user = user
    this.#wallMs = wallMs
  }

  async claim(claim: Claim, signal: AbortSignal): Promise<ClaimState> {
    const { id, lease, holder, ttlMs } = claim
    if (this.#removed.has(id)) return { kind: 'gone' }
    const line = `${this.#folder}${encodeURIComponent(lease.toWellFormed())}/`
    const stored: StoredClaim = { lease, holder, ttlMs, sinceWallMs: this.#wallMs() }
    const key = encodeText(line + id)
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
    this.#places.set(id, { line, waiting: stored })
    dropOldest(this.#places)
    return (await this.#readStates([id], signal))[0] as ClaimState
  }

  async renew(claimIds: readonly string[], signal: AbortSignal): Promise<ClaimState[]> {
    try {
      const areAlive = await inParts(
        claimIds,
        RENEWALS_MAX,
        async (part) => await this.#keep(part, signal),
      )
      // Read the places after the renewals, so that they belong to claims that are still alive.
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
    const lines = Map.groupBy(
      (await readRange(this.#gateway, range, signal)).flatMap((stored) => {
        const claim = readClaim(stored)
        return claim === null ? [] : [{ ...claim, token: stored.createRevision }]
      }),
      ({ lease }) => lease,
    )
    return Array.from(lines, ([name, [first, ...waiting]]): LeaseView => {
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

  /** Reports whether a claim of this node waits in the line that the removed key belonged to. */
  isConcernedBy(removedKey: string): boolean {
    const line = removedKey.slice(0, removedKey.lastIndexOf('/') + 1)
    for (const place of this.#places.values()) if (place.line === line) return true
    return false
  }

  async #grant(claimId: string, ttlMs: number, signal: AbortSignal): Promise<void> {
    try {
      const lease = { ID: leaseIdOf(claimId), TTL: String(Math.ceil(ttlMs / 1_000)) }
      await this.#gateway.call('lease/grant', lease, signal)
    } catch (error) {
      // The claim is repeated.
      if (!isRefusal(error, 'precondition')) throw error
    }
  }

  /** Returns for each claim whether its etcd lease lives on. */
  async #keep(claimIds: readonly string[], signal: AbortSignal): Promise<boolean[]> {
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
    for (const id of claimIds) if (!this.#places.has(id)) await this.#find(id, signal)
    const names = new Set(claimIds.flatMap((id) => this.#places.get(id)?.line ?? []))
    const lines = new Map(
      await inParts([...names], LINES_MAX, async (part) => await this.#readLines(part, signal)),
    )
    const states = claimIds.map((id): ClaimState => {
      const line = lines.get(this.#places.get(id)?.line ?? '') ?? []
      const ahead = line.findIndex(({ key }) => key.endsWith(id))
      if (ahead > 0) return { kind: 'waiting', ahead }
      if (ahead === 0) return { kind: 'held', token: (line[0] as StoredKey).createRevision }
      this.#forget(id)
      return { kind: 'gone' }
    })
    const held = claimIds.filter((_, at) => states[at]?.kind === 'held')
    for (const id of held) await this.#noteHeld(id, signal)
    return states
  }

  /** Returns the claims in each line, the holder first. */
  async #readLines(
    lines: readonly string[],
    signal: AbortSignal,
  ): Promise<Array<readonly [string, readonly StoredKey[]]>> {
    const order = { sort_target: 'CREATE', sort_order: 'ASCEND', keys_only: true }
    const reads = lines.map((line) => ({ request_range: { ...rangeOf(line), ...order } }))
    const { ranges } = await runTransaction(
      this.#gateway,
      { compare: [], success: reads, failure: [] },
      signal,
    )
    return lines.map((line, at) => [line, ranges[at] ?? []] as const)
  }

  /** Stores the time at which a waiting claim got its lease, for `rdb lease:list`. */
  async #noteHeld(claimId: string, signal: AbortSignal): Promise<void> {
    const place = this.#places.get(claimId)
    const stored = place?.waiting ?? null
    if (place === undefined || stored === null) return
    place.waiting = null
    const sinceWallMs = this.#wallMs()
    if (sinceWallMs - stored.sinceWallMs < NOTED_MS_MIN) return
    const key = encodeText(place.line + claimId)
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
    this.#places.set(claimId, { line: key.slice(0, -claimId.length), waiting: null })
    dropOldest(this.#places)
  }

  #forget(claimId: string): void {
    this.#places.delete(claimId)
    this.#removed.add(claimId)
    dropOldest(this.#removed)
  }

  #explain(error: unknown): unknown {
    return error instanceof EtcdRefusal ? refused(error, this.#user) : error
  }
}

/** Derives the id of the etcd lease from the claim's id, so that either leads to the other. */
function leaseIdOf(claimId: string): string {
  return String(BigInt(`0x${claimId.slice(0, 15)}`) + 1n)
}

function readClaim({ value }: StoredKey): StoredClaim | null {
  try {
    return JSON.parse(value) as StoredClaim
  } catch {
    // Another program wrote the key.
    return null
  }
}

/** Runs the parts of a list, a few at a time, and returns their results in order. */
async function inParts<Result>(
  ids: readonly string[],
  partMax: number,
  run: (part: readonly string[]) => Promise<readonly Result[]>,
): Promise<Result[]> {
  const results: Result[] = []
  for (let at = 0; at < ids.length; at += partMax * REQUESTS_MAX) {
    const starts = Array.from({ length: REQUESTS_MAX }, (_, part) => at + part * partMax)
    const parts = starts.filter((start) => start < ids.length)
    const done = await Promise.all(
      parts.map(async (start) => await run(ids.slice(start, start + partMax))),
    )
    results.push(...done.flat())
  }
  return results
}

function dropOldest(remembered: Set<string> | Map<string, unknown>): void {
  if (remembered.size <= REMEMBERED_MAX) return
  for (const oldest of remembered.keys()) {
    remembered.delete(oldest)
    return
  }
}
