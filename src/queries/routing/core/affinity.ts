/**
 * Remembers the peer to which a session or a table was last sent, so that its next query finds its
 * temporary state, cached pages and own writes there. Affinity is a preference: a peer that fails
 * or is overloaded loses it, and the router chooses anew. Sessions leave an overloaded peer one by
 * one, each with its next query; releasing all at once would move them all to the next peer. A
 * session never announces its end, and clients may share its name, so it expires.
 *
 * Every operation is O(1). All bindings to a peer share one anchor, so that a failure ends them at
 * once; each is removed when it is bound anew, expires or makes room.
 *
 * The order of use is a linked list. The order of a `Map` would do, but reading its first entry
 * skips over the holes left by deletions: 45 µs per binding with 10,000 changing keys.
 */
import { completeOptions, count, duration, HOUR_MS } from '../../../base/options/core/ranges.ts'

export const AFFINITY_OPTIONS = {
  timeoutMs: duration(
    HOUR_MS,
    [1_000, 7 * 24 * HOUR_MS],
    'Time without a query after which a session may move to another node. Raise it to find cached data again after longer pauses.',
  ),
  keysMax: count(
    10_000,
    [1, 1_000_000],
    'Maximum number of remembered sessions and tables; the least recently used is dropped. Raise it for more sessions.',
  ),
}

export type AffinityOptions = { readonly [Name in keyof typeof AFFINITY_OPTIONS]: number }

/** Longer keys are not stored, so that long session names cannot fill the memory. */
export const affinityKeyLengthMax = 512

/** Shared by all bindings to one peer. */
interface Anchor {
  readonly peerId: string
  bindings: number
  isHolding: boolean
}

interface Binding {
  readonly key: string
  readonly anchor: Anchor
  usedAtMs: number
  /** Neighbours in the order of use. */
  older: Binding | null
  newer: Binding | null
}

export class SessionAffinity {
  readonly options: AffinityOptions
  readonly #bindings = new Map<string, Binding>()
  #oldest: Binding | null = null
  #newest: Binding | null = null
  readonly #anchors = new Map<string, Anchor>()

  /** @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID */
  constructor(options: Readonly<Partial<AffinityOptions>> = {}) {
    this.options = completeOptions('affinity', AFFINITY_OPTIONS, options)
  }

  // --- getters

  /** Bindings in memory, ended ones included. */
  get size(): number {
    return this.#bindings.size
  }

  /** Peers with bindings. */
  get peers(): number {
    return this.#anchors.size
  }

  /** PeerId to which `key` is bound, or null. Does not extend the timeout. */
  peerOf(nowMs: number, key: string): string | null {
    const binding = this.#bindings.get(key)
    return binding !== undefined && this.#isValid(nowMs, binding) ? binding.anchor.peerId : null
  }

  // --- inputs

  /** The peer failed, left, was ejected or drains: releases its bindings. */
  handlePeerDown(_nowMs: number, peerId: string): void {
    const anchor = this.#anchors.get(peerId)
    if (anchor === undefined) return
    anchor.isHolding = false
    this.#anchors.delete(peerId)
  }

  // --- commands

  /** Binds `key` to the peer that receives its query. False if the key is too long to store. */
  bind(nowMs: number, key: string, peerId: string): boolean {
    if (key.length > affinityKeyLengthMax) return false
    this.#dropExpired(nowMs)
    const known = this.#bindings.get(key)
    if (known !== undefined && known.anchor.isHolding && known.anchor.peerId === peerId) {
      this.#unlink(known)
      known.usedAtMs = nowMs
      this.#append(known)
      return true
    }
    if (known !== undefined) this.#drop(known)
    if (this.#bindings.size >= this.options.keysMax && this.#oldest !== null)
      this.#drop(this.#oldest)
    let anchor = this.#anchors.get(peerId)
    if (anchor === undefined)
      this.#anchors.set(peerId, (anchor = { peerId, bindings: 0, isHolding: true }))
    anchor.bindings++
    const binding: Binding = { key, anchor, usedAtMs: nowMs, older: null, newer: null }
    this.#bindings.set(key, binding)
    this.#append(binding)
    return true
  }

  // --- inside

  #isValid(nowMs: number, { anchor, usedAtMs }: Binding): boolean {
    return anchor.isHolding && nowMs - usedAtMs < this.options.timeoutMs
  }

  /** The order of use is the order of expiry. */
  #dropExpired(nowMs: number): void {
    while (this.#oldest !== null && !this.#isValid(nowMs, this.#oldest)) this.#drop(this.#oldest)
  }

  #append(binding: Binding): void {
    binding.older = this.#newest
    binding.newer = null
    if (this.#newest === null) this.#oldest = binding
    else this.#newest.newer = binding
    this.#newest = binding
  }

  #unlink({ older, newer }: Binding): void {
    if (older === null) this.#oldest = newer
    else older.newer = newer
    if (newer === null) this.#newest = older
    else newer.older = older
  }

  #drop(binding: Binding): void {
    const { key, anchor } = binding
    this.#bindings.delete(key)
    this.#unlink(binding)
    anchor.bindings--
    if (anchor.bindings === 0 && anchor.isHolding) this.#anchors.delete(anchor.peerId)
  }
}

/** Key of a table; unique, whatever characters the names contain. */
export function affinityKeyOf(database: string, table: string): string {
  return `table:${database.length}:${database}:${table}`
}

/** Key of a client session; never equal to that of a table. */
export function sessionKeyOf(sessionId: string): string {
  return `session:${sessionId}`
}
