/**
 * Remembers the peer to which each session or table was last routed (a "binding"), so that the next
 * query finds its temporary state, cached pages and own writes there. A binding is only a
 * preference: if the peer fails or is overloaded, the router chooses again. Sessions leave an
 * overloaded peer one at a time, each with its next query, so that they do not all move to the same
 * peer. Bindings expire, because a session never announces its end.
 *
 * Every operation is O(1). All bindings to a peer share one `Anchor` object, so that a failure
 * invalidates them all at once. An invalid binding is removed when it is replaced, expires or is
 * evicted.
 *
 * The LRU order is a linked list. A `Map`'s insertion order would be slower, because reading its
 * first entry skips the holes left by deletions: 45 µs per binding with 10,000 changing keys.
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

/** Maximum length of a session or table key, so that long session names cannot fill the memory. */
export const affinityKeyLengthMax = 512

/** Shared by all session and table bindings to one peer, so that one flag invalidates them all. */
interface Anchor {
  readonly peerId: string
  bindings: number
  isHolding: boolean
}

interface Binding {
  readonly key: string
  readonly anchor: Anchor
  usedAtMs: number
  /** The neighbouring bindings in the least-recently-used list. */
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

  // --- Getters

  /** Number of stored bindings, including invalid ones that have not been removed yet. */
  get size(): number {
    return this.#bindings.size
  }

  /** Number of peers to which at least one session or table is bound. */
  get peers(): number {
    return this.#anchors.size
  }

  /**
   * Returns the PeerId to which a session or table is bound, or null. Does not renew the binding.
   */
  peerOf(nowMs: number, key: string): string | null {
    const binding = this.#bindings.get(key)
    return binding !== undefined && this.#isValid(nowMs, binding) ? binding.anchor.peerId : null
  }

  // --- Inputs

  /** Invalidates all bindings to a peer that has failed, left, been ejected or is shutting down. */
  handlePeerDown(_nowMs: number, peerId: string): void {
    const anchor = this.#anchors.get(peerId)
    if (anchor === undefined) return
    anchor.isHolding = false
    this.#anchors.delete(peerId)
  }

  // --- Commands

  /** Binds a session or table to a peer. Returns false if `key` is too long to store. */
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

  // --- Private methods

  #isValid(nowMs: number, { anchor, usedAtMs }: Binding): boolean {
    return anchor.isHolding && nowMs - usedAtMs < this.options.timeoutMs
  }

  /** Removes invalid bindings from the old end of the LRU list, where expired ones collect. */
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

/** Returns the binding key of a table. It is unique whatever characters the names contain. */
export function affinityKeyOf(database: string, table: string): string {
  return `table:${database.length}:${database}:${table}`
}

/** Returns the binding key of a client session. It never collides with a table's key. */
export function sessionKeyOf(sessionId: string): string {
  return `session:${sessionId}`
}
