/**
 * Converts between PeerIds and the 32 raw bytes of the Ed25519 public key, which stand for them on
 * the wire. Both directions are cached: base58 costs some 8 µs, and the same few thousand members
 * occur all the time.
 */
import { publicKeyFromRaw } from '@libp2p/crypto/keys'
import { peerIdFromString } from '@libp2p/peer-id'
import { createCache } from '../../../base/core/cache.ts'

export const publicKeyBytes = 32

const cacheEntriesMax = 8192
const keys = createCache<Uint8Array>(cacheEntriesMax)
const peerIds = createCache<string>(cacheEntriesMax)

/** @throws RangeError when the PeerId does not name an Ed25519 key */
export function publicKeyOfPeerId(peerId: string): Uint8Array {
  const known = keys.get(peerId)
  if (known !== undefined) return known
  const parsed = peerIdFromString(peerId)
  if (parsed.type !== 'Ed25519') throw new RangeError(`${peerId} does not name an Ed25519 key`)
  const key = new Uint8Array(parsed.publicKey.raw)
  keys.set(peerId, key)
  return key
}

/**
 * Null when the key is not 32 bytes. Does not check that it is a point of the curve, which
 * verifying a signature does.
 */
export function peerIdOfPublicKey(key: Uint8Array): string | null {
  if (key.length !== publicKeyBytes) return null
  const name = Buffer.from(key.buffer, key.byteOffset, key.length).toString('latin1')
  const known = peerIds.get(name)
  if (known !== undefined) return known
  const peerId = publicKeyFromRaw(key).toString()
  peerIds.set(name, peerId)
  return peerId
}
