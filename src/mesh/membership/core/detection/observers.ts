/**
 * Assigns observers to members. Each member has K observers, and every node with the same members
 * finds the same ones without exchanging a message: the K with the highest hash over both names
 * (rendezvous hashing, Thaler and Ravishankar 1998). Rapid (ATC'18 §4.1) takes its K observers from
 * K rings; the hash needs no rings, and when a member joins or leaves only the assignments that
 * involve it change.
 */

/** FNV-1a over the UTF-16 units, then a finalizer, because PeerIds share their first characters. */
export function hashPeerId(peerId: string): number {
  let hash = 0x811c9dc5
  for (let index = 0; index < peerId.length; index++)
    hash = Math.imul(hash ^ peerId.charCodeAt(index), 0x01000193)
  return mix(hash)
}

/** MurmurHash3's 32-bit finalizer. */
export function mix(value: number): number {
  let hash = value ^ (value >>> 16)
  hash = Math.imul(hash, 0x85ebca6b)
  hash ^= hash >>> 13
  hash = Math.imul(hash, 0xc2b2ae35)
  return (hash ^ (hash >>> 16)) | 0
}

export interface Candidate {
  readonly peerId: string
  /** `hashPeerId` of the PeerId. */
  readonly hash: number
}

interface Ranked {
  readonly peerId: string
  readonly score: number
}

/**
 * The `count` members that observe the subject, highest rank first. O(N + count²).
 *
 * `others` are the active members; `self` ranks among them.
 */
export function observersOf(
  subject: Candidate,
  self: Candidate,
  others: readonly Candidate[],
  count: number,
): string[] {
  const best: Ranked[] = []
  const offer = ({ peerId, hash }: Candidate): void => {
    const score = mix(hash ^ subject.hash)
    const last = best[count - 1]
    if (last !== undefined && !ranksBefore(score, peerId, last)) return
    let position = best.length
    while (position > 0 && ranksBefore(score, peerId, best[position - 1] as Ranked)) position--
    best.splice(position, 0, { peerId, score })
    if (best.length > count) best.pop()
  }
  offer(self)
  for (const other of others) if (other.peerId !== subject.peerId) offer(other)
  return best.map(({ peerId }) => peerId)
}

function ranksBefore(score: number, peerId: string, other: Ranked): boolean {
  return score > other.score || (score === other.score && peerId < other.peerId)
}
