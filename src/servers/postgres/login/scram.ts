/**
 * The server's side of SCRAM-SHA-256 (RFC 5802, RFC 7677), with channel binding to the server's
 * certificate (RFC 5929, tls-server-end-point). The server stores a verifier, which neither reveals
 * the password nor suffices to log in.
 */
import { pbkdf2Sync, randomBytes, timingSafeEqual } from 'node:crypto'
import {
  hmac,
  KEY_BYTES,
  masked,
  type ScramKeys,
  serverSignature,
  sha256,
} from '../../../engines/postgres/connections/scram-keys.ts'
import { scramVerifierForm } from '../../access/users/wire/users.ts'

export const SCRAM = 'SCRAM-SHA-256'
export const SCRAM_PLUS = 'SCRAM-SHA-256-PLUS'
const ITERATIONS = 4_096
const SALT_BYTES = 16

export interface ScramVerifier {
  readonly iterations: number
  readonly salt: Buffer
  readonly storedKey: Buffer
  readonly serverKey: Buffer
}

/** Fails a login. The message is for the log; the client never sees it. */
export class ScramError extends Error {}

/** Creates a verifier. `password` must already be normalized by SASLprep. */
export function createVerifier(
  password: string,
  salt: Buffer = randomBytes(SALT_BYTES),
): ScramVerifier {
  const salted = pbkdf2Sync(password, salt, ITERATIONS, KEY_BYTES, 'sha256')
  return {
    iterations: ITERATIONS,
    salt,
    storedKey: sha256(hmac(salted, 'Client Key')),
    serverKey: hmac(salted, 'Server Key'),
  }
}

/** Writes a verifier in the form of `pg_authid`, so that it can be copied in both directions. */
export function writeVerifier({ iterations, salt, storedKey, serverKey }: ScramVerifier): string {
  const [saltText, stored, server] = [salt, storedKey, serverKey].map((key) =>
    key.toString('base64'),
  )
  return `${SCRAM}$${iterations}:${saltText}$${stored}:${server}`
}

export function readVerifier(text: string): ScramVerifier | null {
  const [, iterations, ...keys] = scramVerifierForm.exec(text) ?? []
  const [salt, storedKey, serverKey] = keys.map((key) => Buffer.from(key, 'base64'))
  if (salt === undefined || storedKey === undefined || serverKey === undefined) return null
  return { iterations: Number(iterations), salt, storedKey, serverKey }
}

/** A client's proof in base64, and the messages that it signs. */
export interface ScramProof {
  readonly transcript: string
  readonly proof: string
}

/** Returns the keys that a proof reveals; null if it is wrong. */
export function keysOfProof(
  { storedKey, serverKey }: Pick<ScramVerifier, 'storedKey' | 'serverKey'>,
  { transcript, proof }: ScramProof,
): ScramKeys | null {
  const clientKey = masked(Buffer.from(proof, 'base64'), storedKey, transcript)
  return timingSafeEqual(sha256(clientKey), storedKey)
    ? { clientKey: clientKey.toString('base64'), serverKey: serverKey.toString('base64') }
    : null
}

export interface ScramDeps {
  /** Null for an unknown user, who goes through the same steps so that names cannot be probed. */
  readonly verifier: ScramVerifier | null
  /** Stands in for the verifier where another node checks the result of `readProof`. */
  readonly challenge?: Pick<ScramVerifier, 'salt' | 'iterations'> | undefined
  /** Salt for an unknown user. It is the same at each login, like a real user's. */
  readonly decoySalt: Buffer
  readonly mechanism: string
  /** Hash of the server's certificate; null if channel binding is not possible. */
  readonly certificateHash: Buffer | null
  /** The server's part of the nonce: random printable ASCII characters without commas. */
  readonly nonce: string
}

/** Runs one login: call `first`, then `final`. */
export class ScramServer {
  readonly #deps: ScramDeps
  readonly #verifier: ScramVerifier
  #header = ''
  #nonce = ''
  #transcript = ''

  constructor(deps: ScramDeps) {
    this.#deps = deps
    this.#verifier = deps.verifier ?? {
      iterations: ITERATIONS,
      salt: deps.decoySalt.subarray(0, SALT_BYTES),
      storedKey: randomBytes(KEY_BYTES),
      serverKey: randomBytes(KEY_BYTES),
      ...deps.challenge,
    }
  }

  /** Answers the client's first message. @throws ScramError */
  first(message: string): string {
    const [, header = '', binding = '', bare = '', nonce = ''] =
      /^((n|y|p=[^,]+),(?:a=[^,]*)?,)(n=[^,]*,r=([^,]+)(?:,.*)?)$/.exec(message) ?? []
    this.#checkBinding(binding)
    this.#header = header
    this.#nonce = nonce + this.#deps.nonce
    const { salt, iterations } = this.#verifier
    const answer = `r=${this.#nonce},s=${salt.toString('base64')},i=${iterations}`
    this.#transcript = `${bare},${answer}`
    return answer
  }

  /**
   * Checks the client's proof, and returns the server's.
   * @throws ScramError
   */
  final(message: string): string {
    const proof = this.readProof(message)
    const keys = keysOfProof(this.#verifier, proof)
    if (keys === null || this.#deps.verifier === null) throw new ScramError('the password is wrong')
    return `v=${serverSignature(keys, proof.transcript)}`
  }

  /** Reads the client's final message, without checking its proof. @throws ScramError */
  readProof(message: string): ScramProof {
    const [, start = '', binding = '', nonce, proof = ''] =
      /^(c=([^,]+),r=([^,]+)),p=([^,]+)$/.exec(message) ?? []
    const { mechanism, certificateHash } = this.#deps
    const bound = mechanism === SCRAM_PLUS ? certificateHash : null
    const expected = Buffer.concat([Buffer.from(this.#header), bound ?? Buffer.alloc(0)])
    if (nonce !== this.#nonce || binding !== expected.toString('base64'))
      throw new ScramError('the final message does not continue the first')
    if (Buffer.from(proof, 'base64').length !== KEY_BYTES)
      throw new ScramError('the proof has a wrong length')
    return { transcript: `${this.#transcript},${start}`, proof }
  }

  #checkBinding(binding: string): void {
    const { mechanism, certificateHash } = this.#deps
    if (binding === '') throw new ScramError('the first message is malformed')
    const isPlus = mechanism === SCRAM_PLUS
    if (isPlus !== binding.startsWith('p='))
      throw new ScramError('channel binding and mechanism do not fit')
    if (isPlus && binding !== 'p=tls-server-end-point')
      throw new ScramError('the type of channel binding is unknown')
    // The client supports binding but believes that the server does not: a downgrade attack.
    if (binding === 'y' && certificateHash !== null)
      throw new ScramError('the client was not offered channel binding')
  }
}
