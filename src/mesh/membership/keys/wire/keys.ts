/**
 * `/reedbase/keys/1.0`: one request and one response, each a JSON object in a length-prefixed frame
 * of at most 8,192 bytes, on a stream that Noise has encrypted and authenticated.
 *
 * Request: `{ "ring": SUMMARY | null, "keys": [KEY…], "wanted": [FINGERPRINT…] }`. A null `ring`
 * only asks; otherwise the sender shares its ring and gives keys. Response: `{ "ring": SUMMARY,
 * "keys": [KEY…], "refused": REFUSAL | null }`.
 *
 * SUMMARY is `{ "fingerprints": […], "removed": […], "useVersion": COUNT }`, with at most 4 keys
 * and 64 removed ones. KEY is 32 bytes in base64url, FINGERPRINT 16 hexadecimal digits. An unknown
 * REFUSAL reads as `failed`.
 */
import {
  keysMax,
  removedMax,
  type RingKey,
  type RingRefusal,
  type RingSummary,
} from '../core/ring.ts'
import { type Decoded, isCount, refuse, type RequestProtocol } from '../../wire/decoding.ts'
import { clusterKeyBytes, keyFingerprint } from '../../../transport/cluster.ts'
import { type Fields, isListOf, isMapping } from '../../../../base/json-fields.ts'

export const KEYS_PROTOCOL = '/reedbase/keys/1.0'
/** Size of a request or response of the keys protocol. */
export const KEYS_MESSAGE_BYTES_MAX = 8192

export interface KeysQuestion {
  readonly ring: RingSummary | null
  readonly keys: readonly RingKey[]
  readonly wanted: readonly string[]
}

/**
 * `stranger`: the connection was made with a key that is not in the ring; `failed`: the
 * keyring could not be written; `forbidden`: the sender may not change keys there.
 */
export type KeysRefusal = RingRefusal | 'stranger' | 'failed' | 'busy' | 'forbidden'

export interface KeysAnswer {
  readonly ring: RingSummary
  readonly keys: readonly RingKey[]
  /** Why the receiver did not store the request's ring and keys; null when it did. */
  readonly refused: KeysRefusal | null
}

export const encodeKeysQuestion: (question: KeysQuestion) => Uint8Array = encode
export const encodeKeysAnswer: (answer: KeysAnswer) => Uint8Array = encode

export const KEYS_REQUESTS: RequestProtocol<KeysQuestion, KeysAnswer> = {
  id: KEYS_PROTOCOL,
  bytesMax: KEYS_MESSAGE_BYTES_MAX,
  question: { encode: encode, decode: decodeKeysQuestion },
  answer: { encode: encode, decode: decodeKeysAnswer },
}

/** Never throws. */
export function decodeKeysQuestion(bytes: Uint8Array): Decoded<KeysQuestion> {
  return decode(bytes, ({ ring, keys, wanted }) => ({
    ring: ring === null ? null : readSummary(ring),
    keys: readKeys(keys),
    wanted: readFingerprints(wanted, keysMax),
  }))
}

/** Never throws. */
export function decodeKeysAnswer(bytes: Uint8Array): Decoded<KeysAnswer> {
  return decode(bytes, ({ ring, keys, refused }) => ({
    ring: readSummary(ring),
    keys: readKeys(keys),
    refused: readRefusal(refused),
  }))
}

class Malformed extends Error {}

function encode(message: KeysQuestion | KeysAnswer): Uint8Array {
  const keys = message.keys.map(({ key }) => Buffer.from(key).toString('base64url'))
  return Buffer.from(JSON.stringify({ ...message, keys }))
}

function decode<T>(bytes: Uint8Array, read: (message: Fields) => T): Decoded<T> {
  if (bytes.length > KEYS_MESSAGE_BYTES_MAX) return refuse('too long')
  try {
    return { ok: true, value: read(requireFields(JSON.parse(Buffer.from(bytes).toString('utf8')))) }
  } catch (error) {
    return refuse(error instanceof Malformed ? error.message : 'not JSON')
  }
}

function requireFields(value: unknown): Fields {
  if (!isMapping(value)) throw new Malformed('not an object')
  return value
}

function readSummary(value: unknown): RingSummary {
  const { fingerprints, removed, useVersion } = requireFields(value)
  if (!isCount(useVersion)) throw new Malformed('useVersion is not a count')
  return {
    fingerprints: readFingerprints(fingerprints, keysMax),
    removed: readFingerprints(removed, removedMax),
    useVersion,
  }
}

function readFingerprints(value: unknown, max: number): string[] {
  const isFingerprint = (item: unknown): item is string =>
    typeof item === 'string' && /^[0-9a-f]{16}$/.test(item)
  if (!isListOf(value, isFingerprint, max) || new Set(value).size !== value.length)
    throw new Malformed('no list of fingerprints')
  return value
}

function readKeys(value: unknown): RingKey[] {
  if (!Array.isArray(value) || value.length > keysMax) throw new Malformed('no list of keys')
  return value.map((item: unknown) => {
    if (typeof item !== 'string' || !/^[A-Za-z0-9_-]{43}$/.test(item))
      throw new Malformed('no list of keys')
    const key = new Uint8Array(Buffer.from(item, 'base64url'))
    if (key.length !== clusterKeyBytes) throw new Malformed('no list of keys')
    return { key, fingerprint: keyFingerprint(key) }
  })
}

function readRefusal(value: unknown): KeysRefusal | null {
  if (value === null) return null
  const refusals = ['full', 'last', 'stranger', 'failed', 'busy', 'forbidden'] as const
  return refusals.find((refusal) => refusal === value) ?? 'failed'
}
