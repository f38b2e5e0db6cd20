/**
 * The cluster keys that members agree on, and how two keyrings merge. The order in which members
 * hear of a rotation does not matter:
 *
 * - keys are a set that grows;
 * - removals are a set that grows, and win over keys;
 * - the key in use is the choice with the most changes behind it; of two equals, the greater
 *   fingerprint.
 *
 * Merging is thus commutative, associative and idempotent, up to the bounds. Extension: Serf
 * spreads each step as a query that a member may miss; here any two members that meet repair each
 * other, and a removed key cannot return with a member that was down during its removal.
 */

/** Most keys in the ring. Each costs a check per datagram and an encrypter to negotiate. */
export const keysMax = 4
/** Most removed keys whose fingerprints are remembered. */
export const removedMax = 64

export interface RingKey {
  /** 16 hexadecimal digits. */
  readonly fingerprint: string
  readonly key: Uint8Array
}

/** A keyring with at least one key. */
export interface Ring {
  /** The key in use first. */
  readonly keys: readonly RingKey[]
  /**
   * Fingerprints of removed keys, dropped from the front when there are too many: first those of
   * keys that this node never held, then those it held, the latest removal last.
   */
  readonly removed: readonly string[]
  readonly useVersion: number
}

/** A ring without its secrets. */
export interface RingSummary {
  /** The key in use first. */
  readonly fingerprints: readonly string[]
  readonly removed: readonly string[]
  readonly useVersion: number
}

export interface RingBounds {
  readonly keysMax: number
  readonly removedMax: number
}

/** `full`: the ring would hold too many keys; `last`: it would hold none. */
export type RingRefusal = 'full' | 'last'

export type RingMerge =
  | { readonly ok: true; readonly ring: Ring; readonly changed: boolean }
  | { readonly ok: false; readonly refused: RingRefusal }

export function summarize({ keys, removed, useVersion }: Ring): RingSummary {
  return { fingerprints: keys.map(({ fingerprint }) => fingerprint), removed, useVersion }
}

/** Removals of keys never held here that one message may add. */
export const REMOVALS_HEARD_MAX = 8
/**
 * Largest lead of a peer's `useVersion` that this node follows. A larger leap is not honest, and
 * the highest possible value could never be outranked.
 */
export const USE_VERSION_LEAP_MAX = 1_000_000

/**
 * Merges another member's ring; `keys` are the secrets that came along. A choice of a key that is
 * not held here waits for a later merge.
 */
export function mergeRing(
  ring: Ring,
  theirs: RingSummary,
  keys: readonly RingKey[],
  bounds: RingBounds,
): RingMerge {
  const isHeld = (fingerprint: string): boolean =>
    ring.keys.some((key) => key.fingerprint === fingerprint)
  const news = theirs.removed.filter((fingerprint) => !ring.removed.includes(fingerprint))
  // Made-up fingerprints must not push out the removal of a key that could return.
  const heard = news.filter((fingerprint) => !isHeld(fingerprint)).slice(-REMOVALS_HEARD_MAX)
  const removed = [...heard, ...ring.removed, ...news.filter(isHeld)].slice(-bounds.removedMax)
  const held = new Map<string, RingKey>()
  for (const key of [...ring.keys, ...keys])
    if (!removed.includes(key.fingerprint) && !held.has(key.fingerprint))
      held.set(key.fingerprint, key)
  const [anyKey] = held.values()
  if (anyKey === undefined) return { ok: false, refused: 'last' }
  if (held.size > bounds.keysMax) return { ok: false, refused: 'full' }
  const { fingerprint, useVersion } = chooseInUse(summarize(ring), theirs, held)
  const first = held.get(fingerprint) ?? anyKey
  const merged: Ring = {
    keys: [first, ...[...held.values()].filter((key) => key !== first)],
    removed,
    useVersion,
  }
  const changed = JSON.stringify(summarize(ring)) !== JSON.stringify(summarize(merged))
  return { ok: true, ring: merged, changed }
}

interface Choice {
  readonly fingerprint: string
  readonly useVersion: number
}

/** The later of two choices, unless its key is not held or its count leaps too far. */
function chooseInUse(
  ours: RingSummary,
  theirs: RingSummary,
  held: ReadonlyMap<string, RingKey>,
): Choice {
  const [own, other] = [ours, theirs].map(({ fingerprints: [fingerprint = ''], useVersion }) => ({
    fingerprint,
    useVersion,
  })) as [Choice, Choice]
  const leadBy = other.useVersion - own.useVersion
  if (leadBy > USE_VERSION_LEAP_MAX) return own
  const isTheirsLater = leadBy > 0 || (leadBy === 0 && other.fingerprint > own.fingerprint)
  const [later, earlier] = isTheirsLater ? [other, own] : [own, other]
  return held.has(later.fingerprint) ? later : earlier
}

/** Puts a held key in use, or returns null when it is not held. */
export function useKey(ring: Ring, fingerprint: string): Ring | null {
  const chosen = ring.keys.find((key) => key.fingerprint === fingerprint)
  if (chosen === undefined) return null
  if (chosen === ring.keys[0]) return ring
  return {
    ...ring,
    keys: [chosen, ...ring.keys.filter((key) => key !== chosen)],
    useVersion: ring.useVersion + 1,
  }
}

/** Removes a key for good. Null when it is not held, or is in use. */
export function removeKey(ring: Ring, fingerprint: string, bounds: RingBounds): Ring | null {
  if (ring.keys.findIndex((key) => key.fingerprint === fingerprint) < 1) return null
  return {
    ...ring,
    keys: ring.keys.filter((key) => key.fingerprint !== fingerprint),
    removed: [...ring.removed, fingerprint].slice(-bounds.removedMax),
  }
}
