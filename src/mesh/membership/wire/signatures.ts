/**
 * Signs and verifies member records and leave messages. A `SignedEnvelope` holds the encoded
 * `MemberRecord` or `MemberLeave` and an Ed25519 signature by its subject's identity key, over
 * `reedbase-member-record-v1` or `reedbase-member-leave-v1` followed by these exact bytes. Other
 * members pass the envelope on unchanged.
 *
 * Signing and verifying are synchronous (45 and 110 µs), so that a datagram is handled in the turn
 * that received it. Verified envelopes are recognised by their bytes, because gossip repeats
 * itself.
 */
import { createPrivateKey, createPublicKey, type KeyObject, sign, verify } from 'node:crypto'
import type { Ed25519PrivateKey } from '@libp2p/interface'
import type { MemberRecord, SignedLeave, SignedRecord } from '../core/types.ts'
import { SignedEnvelope } from './generated/membership.ts'
import { contain, type Decoded } from './decoding.ts'
import { publicKeyOfPeerId } from './peer-id.ts'
import {
  decodeLeave,
  decodeRecord,
  encodeLeave,
  encodeRecord,
  recordBounds,
  toWire,
} from './record.ts'
import { type Cache, createCache } from '../../../base/core/cache.ts'

const recordLabel = Buffer.from('reedbase-member-record-v1')
const leaveLabel = Buffer.from('reedbase-member-leave-v1')
const signatureBytes = 64
const envelopeBytesMax = recordBounds.recordBytesMax + signatureBytes + 8

/** The bytes before the raw key in PKCS #8 (RFC 8410). */
const pkcs8Prefix = Buffer.from('302e020100300506032b657004220420', 'hex')

export interface RecordSigner {
  readonly peerId: string
  /** @throws RangeError when the record is another node's or exceeds the bounds */
  signRecord(record: MemberRecord): SignedRecord
  /** @throws RangeError when the incarnation is out of range */
  signLeave(incarnation: number): SignedLeave
}

/** Returns the identity key of a node in the form that `sign` needs. */
export function signingKeyOf({ raw }: Pick<Ed25519PrivateKey, 'raw'>): KeyObject {
  return createPrivateKey({
    key: Buffer.concat([pkcs8Prefix, raw.subarray(0, 32)]),
    format: 'der',
    type: 'pkcs8',
  })
}

/** Returns whether the node with this PeerId signed the bytes; false for a malformed PeerId. */
export function isSignedBy(peerId: string, bytes: Uint8Array, signature: Uint8Array): boolean {
  const genuine = contain(() => {
    // A JWK takes the raw key. For DER, OpenSSL's decoders cost more than the signature.
    const x = Buffer.from(publicKeyOfPeerId(peerId)).toString('base64url')
    const key = createPublicKey({ key: { kty: 'OKP', crv: 'Ed25519', x }, format: 'jwk' })
    return verify(null, bytes, key, signature)
  })
  return genuine.ok && genuine.value
}

export function createRecordSigner(privateKey: Ed25519PrivateKey): RecordSigner {
  const key = signingKeyOf(privateKey)
  const peerId = privateKey.publicKey.toString()
  const seal = (label: Uint8Array, payload: Uint8Array): Uint8Array =>
    SignedEnvelope.encode({
      payload: toWire(payload),
      signature: sign(null, Buffer.concat([label, payload]), key),
    })
  return {
    peerId,
    signRecord: (record) => {
      if (record.peerId !== peerId) throw new RangeError('only its own key signs a record')
      return { record, envelope: seal(recordLabel, encodeRecord(record)) }
    },
    signLeave: (incarnation) => ({
      peerId,
      incarnation,
      envelope: seal(leaveLabel, encodeLeave({ peerId, incarnation })),
    }),
  }
}

export interface RecordVerifier {
  /**
   * Null unless the envelope holds a record signed by its subject. Equal bytes return the same
   * object while they are cached.
   */
  verifyRecord(envelope: Uint8Array): SignedRecord | null
  verifyLeave(envelope: Uint8Array): SignedLeave | null
  /** Signatures checked so far; cached envelopes need no check. */
  readonly checked: number
}

export interface RecordVerifierOptions {
  /**
   * Most envelopes in the cache. More save signature checks in a large mesh; each costs its bytes
   * twice. Default 8,192.
   */
  readonly entriesMax?: number
  /** Bytes of the envelopes in the cache. Default 16 MiB. */
  readonly bytesMax?: number
}

export function createRecordVerifier(options: RecordVerifierOptions = {}): RecordVerifier {
  return new CachingVerifier(options)
}

class CachingVerifier implements RecordVerifier {
  readonly #records: Cache<SignedRecord>
  readonly #leaves: Cache<SignedLeave>
  checked = 0

  constructor({ entriesMax = 8192, bytesMax = 16 << 20 }: RecordVerifierOptions) {
    // A key is its envelope, one character for each byte.
    this.#records = createCache(entriesMax, bytesMax)
    this.#leaves = createCache(entriesMax, bytesMax)
  }

  verifyRecord(envelope: Uint8Array): SignedRecord | null {
    return this.#verify(this.#records, envelope, recordLabel, decodeRecord, (record, bytes) => ({
      record,
      envelope: bytes,
    }))
  }

  verifyLeave(envelope: Uint8Array): SignedLeave | null {
    return this.#verify(this.#leaves, envelope, leaveLabel, decodeLeave, (leave, bytes) => ({
      ...leave,
      envelope: bytes,
    }))
  }

  /** Caches valid envelopes only, so that forgeries cannot evict them. */
  #verify<Content extends { readonly peerId: string }, Signed extends object>(
    cache: Cache<Signed>,
    envelope: Uint8Array,
    label: Uint8Array,
    decode: (payload: Uint8Array) => Decoded<Content>,
    join: (content: Content, envelope: Uint8Array) => Signed,
  ): Signed | null {
    if (envelope.length > envelopeBytesMax) return null
    const name = Buffer.from(envelope.buffer, envelope.byteOffset, envelope.length).toString(
      'latin1',
    )
    const known = cache.get(name)
    if (known !== undefined) return known
    // Copied, so that the cache does not keep the whole datagram or sync in memory.
    const bytes = new Uint8Array(envelope)
    const parts = contain(() => SignedEnvelope.decode(bytes))
    if (!parts.ok || parts.value.signature.length !== signatureBytes) return null
    const { payload, signature } = parts.value
    // Accepts one encoding only. Otherwise a peer could relay a record in endless variants and fill
    // the cache.
    if (Buffer.compare(SignedEnvelope.encode(parts.value), bytes) !== 0) return null
    const content = decode(payload)
    if (!content.ok) return null
    this.checked++
    if (!isSignedBy(content.value.peerId, Buffer.concat([label, payload]), signature)) return null
    const signed = join(content.value, bytes)
    cache.set(name, signed)
    return signed
  }
}

/** Invalid signatures in one message after which a receiver refuses the whole message. */
export const badSignaturesMax = 4

/**
 * Verifies the envelopes of one message, up to `badSignaturesMax` invalid signatures. Members
 * verify updates before they pass them on, so only a forger sends many, and a sync has room for
 * some 4,600 that cost 70 µs each. An envelope that exceeds its bounds costs no signature check and
 * does not count: a sender of another version may have many.
 */
export class MessageVerifier {
  readonly #verifier: RecordVerifier
  #badSignatures = 0

  constructor(verifier: RecordVerifier) {
    this.#verifier = verifier
  }

  /** Whether to refuse the whole message without verifying the rest. */
  get isForged(): boolean {
    return this.#badSignatures >= badSignaturesMax
  }

  verifyRecord(envelope: Uint8Array): SignedRecord | null {
    return this.#count(() => this.#verifier.verifyRecord(envelope))
  }

  verifyLeave(envelope: Uint8Array): SignedLeave | null {
    return this.#count(() => this.#verifier.verifyLeave(envelope))
  }

  #count<Signed>(verify: () => Signed | null): Signed | null {
    const checkedBefore = this.#verifier.checked
    const signed = verify()
    if (signed === null && this.#verifier.checked > checkedBefore) this.#badSignatures++
    return signed
  }
}
