/** The keys of SCRAM-SHA-256 (RFC 5802), which both sides of a login compute. */
import { createHash, createHmac } from 'node:crypto'
import saslprep from '@mongodb-js/saslprep'

export const KEY_BYTES = 32

/** They stand for the password, but only towards a verifier with the same salt. In base64. */
export interface ScramKeys {
  readonly clientKey: string
  readonly serverKey: string
}

/** Reads keys that a peer has sent; null if they are malformed. */
export function readKeys({
  clientKey,
  serverKey,
}: Readonly<Record<string, unknown>>): ScramKeys | null {
  return isKey(clientKey) && isKey(serverKey) ? { clientKey, serverKey } : null
}

function isKey(text: unknown): text is string {
  return typeof text === 'string' && /^[A-Za-z0-9+/]{43}=$/.test(text)
}

/**
 * Normalizes a password (SASLprep, RFC 4013), so that it is the same from every keyboard. A
 * password that the rules do not allow stays unchanged, as in PostgreSQL's clients.
 */
export function preparePassword(password: string): string {
  try {
    const prepared = saslprep(password)
    return prepared === '' ? password : prepared
  } catch {
    return password
  }
}

/** Turns the client's key into its proof for a login's transcript, and a proof into the key. */
export function masked(bytes: Buffer, storedKey: Buffer, transcript: string): Buffer {
  const signature = hmac(storedKey, transcript)
  return Buffer.from(bytes.map((byte, index) => byte ^ (signature[index] as number)))
}

export function serverSignature({ serverKey }: ScramKeys, transcript: string): string {
  return hmac(Buffer.from(serverKey, 'base64'), transcript).toString('base64')
}

export function hmac(key: Buffer, text: string): Buffer {
  return createHmac('sha256', key).update(text).digest()
}

export function sha256(bytes: Buffer): Buffer {
  return createHash('sha256').update(bytes).digest()
}
