/**
 * Derives the datagram keys of two members. Each creates an X25519 key pair at its start.
 * HKDF-SHA256 (RFC 5869) extracts the shared secret with the cluster key as salt and expands it
 * once for each direction into a seal key and a guard key of 32 bytes each. The info string is
 * `reedbase-datagram-v2`, NUL, the cluster context, both PeerIds each with a NUL, both epochs (48
 * bits, big-endian) and both public keys, the sender's first.
 *
 * Private keys are never stored, which gives forward secrecy per run. A node with another cluster
 * key, label or wire version derives other keys.
 */
import {
  createPublicKey,
  createSecretKey,
  diffieHellman,
  generateKeyPairSync,
  hkdfSync,
  type KeyObject,
} from 'node:crypto'
import type { DatagramPeer } from '../datagrams.ts'
import { clusterContext } from '../cluster.ts'

const domain = 'reedbase-datagram-v2'
/** The bytes before the raw key in SubjectPublicKeyInfo (RFC 8410). */
const spkiPrefix = Buffer.from('302a300506032b656e032100', 'hex')
const publicKeyBytes = 32
/** Stands for the cluster key of an open cluster. */
export const noClusterKey = new Uint8Array(0)

export interface LocalKeys {
  readonly peerId: string
  readonly publicKey: Uint8Array
  readonly privateKey: KeyObject
  readonly epoch: number
}

export interface DatagramKeys {
  /**
   * Key for ChaCha20-Poly1305, as a KeyObject: Node starts a cipher ten times as slowly with a key
   * in bytes, because it first tries to read them as an object and catches the error.
   */
  readonly seal: KeyObject
  readonly guard: Buffer
}

/** The keys of both directions for one cluster key. */
export interface DirectionKeys {
  readonly clusterKey: Uint8Array
  readonly send: DatagramKeys
  readonly receive: DatagramKeys
}

export function createLocalKeys(options: {
  readonly peerId: string
  readonly epoch: number
}): LocalKeys {
  const { publicKey, privateKey } = generateKeyPairSync('x25519')
  const raw = publicKey.export({ format: 'der', type: 'spki' }).subarray(spkiPrefix.length)
  return { ...options, publicKey: new Uint8Array(raw), privateKey }
}

export function deriveKeys(
  ends: { readonly local: LocalKeys; readonly peer: DatagramPeer },
  secret: Uint8Array,
  clusterKey: Uint8Array,
  label: string,
): DirectionKeys {
  const { local, peer } = ends
  return {
    clusterKey,
    send: derive(secret, clusterKey, describe(label, local, peer)),
    receive: derive(secret, clusterKey, describe(label, peer, local)),
  }
}

function derive(secret: Uint8Array, salt: Uint8Array, info: Uint8Array): DatagramKeys {
  const bytes = Buffer.from(hkdfSync('sha256', secret, salt, info, 64))
  return { seal: createSecretKey(bytes.subarray(0, 32)), guard: bytes.subarray(32) }
}

/**
 * Returns the shared secret; null for an invalid key. OpenSSL rejects points of low order, whose
 * secret anybody could compute.
 */
export function agree(privateKey: KeyObject, publicKey: Uint8Array): Buffer | null {
  if (publicKey.length !== publicKeyBytes) return null
  try {
    // A JWK takes the raw key. For DER, OpenSSL's decoders cost more than the agreement.
    const x = Buffer.from(publicKey).toString('base64url')
    const key = createPublicKey({ key: { kty: 'OKP', crv: 'X25519', x }, format: 'jwk' })
    return diffieHellman({ privateKey, publicKey: key })
  } catch {
    // The peer chose these bytes, and the caller counts invalid ones.
    return null
  }
}

type Party = Pick<DatagramPeer, 'peerId' | 'publicKey' | 'epoch'>

/** Label and PeerIds vary in length, so each ends with NUL. */
function describe(label: string, from: Party, to: Party): Buffer {
  const epochs = Buffer.alloc(12)
  epochs.writeUIntBE(from.epoch, 0, 6)
  epochs.writeUIntBE(to.epoch, 6, 6)
  return Buffer.concat([
    Buffer.from(`${domain}\0${clusterContext(label)}${from.peerId}\0${to.peerId}\0`),
    epochs,
    from.publicKey,
    to.publicKey,
  ])
}
