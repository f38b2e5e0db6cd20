/**
 * Model of leases and values with one client at a time. The checker compares the histories of many
 * clients with it.
 *
 * If the answer to a claim was lost, nobody knows its token yet; the same goes for the version of a
 * change. The first client that sees the number defines it, if it fits between its neighbours.
 */
import type { AgreedValue, ValueChange } from '../../../src/coordination/core/types.ts'
import type { Claim, ClaimState } from '../../../src/coordination/leases/core/types.ts'
import type { SequentialModel } from '../../support/linearizability.ts'

export type LeaseInput =
  | { readonly kind: 'claim'; readonly claim: Pick<Claim, 'id' | 'lease' | 'ttlMs'> }
  | { readonly kind: 'renew'; readonly claimId: string }
  | { readonly kind: 'release'; readonly claimId: string }
  /**
   * The leader removes a claim that was not renewed from the queue. An owner that asks just before
   * learns that the claim has ended. The checker adds these calls; no client makes them.
   */
  | { readonly kind: 'end' | 'remove'; readonly claimId: string }

interface QueuedClaim {
  readonly id: string
  /** Null while no client has seen it. */
  readonly token: number | null
  readonly isEnding: boolean
}

interface Queue {
  readonly claims: readonly QueuedClaim[]
  /** Claims that were released before they entered the queue. They never enter it. */
  readonly released: readonly string[]
  /** Lower bound for the next token: the token of the last claim that has left. */
  readonly lastToken: number
}

/** The model of one lease. */
export const LEASE: SequentialModel<Queue, LeaseInput, ClaimState> = {
  initial: { claims: [], released: [], lastToken: 0 },
  next(queue, input, output) {
    if (input.kind === 'claim') {
      if (queue.released.includes(input.claim.id)) return see(queue, input.claim.id, output)
      const claims = [...queue.claims, { id: input.claim.id, token: null, isEnding: false }]
      return see({ ...queue, claims }, input.claim.id, output)
    }
    if (input.kind === 'renew') return see(queue, input.claimId, output)
    const queued = queue.claims.find(({ id }) => id === input.claimId)
    if (input.kind === 'end') {
      const claims = queue.claims.map((one) => (one === queued ? { ...one, isEnding: true } : one))
      return { ...queue, claims }
    }
    if (input.kind === 'remove' && queued === undefined) return queue
    if (queued === undefined) return { ...queue, released: [...queue.released, input.claimId] }
    return {
      ...queue,
      claims: queue.claims.filter((one) => one !== queued),
      lastToken: Math.max(queue.lastToken, queued.token ?? 0),
    }
  },
  keyOf({ claims, released, lastToken }) {
    let key = `${lastToken}`
    for (const { id, token, isEnding } of claims)
      key += `${isEnding ? '-' : '+'}${id}${token ?? ''}`
    return released.length === 0 ? key : `${key} ${released.toSorted().join()}`
  },
}

/** Returns the queue after a client saw this state of the claim; null if that is impossible. */
function see(queue: Queue, claimId: string, state: ClaimState | undefined): Queue | null {
  if (state === undefined) return queue
  const at = queue.claims.findIndex(({ id }) => id === claimId)
  const queued = queue.claims[at]
  if (state.kind === 'gone') return queued === undefined || queued.isEnding ? queue : null
  if (queued === undefined || queued.isEnding) return null
  if (state.kind === 'waiting') return at > 0 && at === state.ahead ? queue : null
  if (at !== 0) return null
  const { token } = queued
  if (token !== null) return token === state.token ? queue : null
  const next = queue.claims.find((queued) => queued.token !== null)?.token ?? Infinity
  if (state.token <= queue.lastToken || state.token >= next) return null
  return { ...queue, claims: [{ ...queued, token: state.token }, ...queue.claims.slice(1)] }
}

export type ValueInput =
  { readonly kind: 'read' } | { readonly kind: 'change'; readonly change: ValueChange }

export type ValueOutput =
  | { readonly kind: 'values'; readonly values: readonly AgreedValue[] }
  | { readonly kind: 'changed' | 'conflict'; readonly version: number }

interface HeldValue {
  readonly value: string
  /** Null while no client has seen it. */
  readonly version: number | null
}

/** All values together, because a read of several must match a single moment. */
type Values = Readonly<Record<string, HeldValue>>

export const VALUES: SequentialModel<Values, ValueInput, ValueOutput> = {
  initial: {},
  next(values, input, output) {
    if (input.kind === 'read')
      return output?.kind === 'values' ? settleAll(values, output.values) : values
    const { key, value, ifVersion } = input.change
    const held = values[key]
    const next: Values =
      value === null
        ? Object.fromEntries(Object.entries(values).filter(([other]) => other !== key))
        : { ...values, [key]: { value, version: null } }
    if (output === undefined) return isCertainlyRefused(held, ifVersion) ? values : next
    if (output.kind === 'values') return null
    if (output.kind === 'conflict') {
      if (ifVersion === null || output.version === ifVersion) return null
      return settle(values, key, output.version)
    }
    if (ifVersion !== null && settle(values, key, ifVersion) === null) return null
    if (output.version <= highest(values)) return null
    return value === null ? next : { ...next, [key]: { value, version: output.version } }
  },
  keyOf: (values) =>
    Object.keys(values)
      .sort()
      .map((key) => `${key}=${values[key]?.value}@${values[key]?.version ?? '?'}`)
      .join(),
}

function isCertainlyRefused(held: HeldValue | undefined, ifVersion: number | null): boolean {
  if (ifVersion === null) return false
  if (held === undefined) return ifVersion !== 0
  return held.version !== null && held.version !== ifVersion
}

/**
 * Returns the values after a client saw `key` at this version (0: no value); null if that is
 * impossible.
 */
function settle(values: Values, key: string, version: number): Values | null {
  const held = values[key]
  if (held === undefined || version === 0)
    return held === undefined && version === 0 ? values : null
  if (held.version !== null) return held.version === version ? values : null
  return { ...values, [key]: { value: held.value, version } }
}

function settleAll(values: Values, seen: readonly AgreedValue[]): Values | null {
  if (seen.length !== Object.keys(values).length) return null
  let settled: Values | null = values
  for (const { key, value, version } of seen) {
    if (settled === null || settled[key]?.value !== value) return null
    settled = settle(settled, key, version)
  }
  return settled
}

function highest(values: Values): number {
  return Math.max(0, ...Object.values(values).map(({ version }) => version ?? 0))
}
