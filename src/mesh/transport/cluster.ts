/**
 * Two nodes must share three things before they can talk: the wire version, the cluster label and,
 * unless the cluster is open, a cluster key. All three go into the prologue of every handshake and
 * into the keys of every datagram. So two clusters with the same key never mix, and a man in the
 * middle cannot downgrade two nodes to an older version.
 */
import { createHash } from 'node:crypto'

/**
 * Version of the wire protocols. It rises when nodes of two versions could misunderstand each
 * other.
 */
export const wireVersion = 1
export const defaultClusterLabel = 'reedbase'
export const clusterLabelPattern = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/

/** The text form of an Ed25519 PeerId, which every node has. */
export const peerIdPattern = /^12D3KooW[1-9A-HJ-NP-Za-km-z]{44}$/

/** Length of a cluster key. Its bytes must be random, because a weak key can be guessed offline. */
export const clusterKeyBytes = 32

/**
 * Wire version and label for a hash or key derivation. Unambiguous, because a label holds no NUL.
 */
export function clusterContext(label: string): string {
  return `reedbase wire ${wireVersion}\0${label}\0`
}

/**
 * The public name of a cluster key: the first 16 hexadecimal digits of SHA-256 over a domain label
 * and the key.
 */
export function keyFingerprint(key: Uint8Array): string {
  return createHash('sha256')
    .update('reedbase-mesh keyring v1')
    .update(key)
    .digest('hex')
    .slice(0, 16)
}

/**
 * Hashes a domain, the cluster context and a key. The context ends with NUL and keys have a fixed
 * length, so no two triples give the same input.
 */
export function clusterDigest(domain: string, label: string, key: Uint8Array): Buffer {
  return createHash('sha256')
    .update(`${domain}\0${clusterContext(label)}`)
    .update(key)
    .digest()
}

/** Checks the form only, not whether the text holds a valid key. */
export function hasPeerIdForm(value: unknown): value is string {
  return typeof value === 'string' && peerIdPattern.test(value)
}
