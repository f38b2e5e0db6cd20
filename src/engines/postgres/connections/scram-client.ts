/**
 * Replaces the proof in the SCRAM login of `pg`, which cannot log in with keys, and normalizes even
 * the passwords that PostgreSQL leaves unchanged. `pg` still checks the nonce, binds the channel
 * and verifies the server's signature.
 */
import { pbkdf2 } from 'node:crypto'
import { promisify } from 'node:util'
import type pg from 'pg'
import { background } from '../../../base/background.ts'
import { serverRefusal } from '../target/login-rules.ts'
import {
  hmac,
  KEY_BYTES,
  masked,
  preparePassword,
  type ScramKeys,
  serverSignature,
  sha256,
} from './scram-keys.ts'

/** Hashing cannot be interrupted, so it must be able to end within the timeout for connecting. */
const ITERATIONS_PER_MS = 2_000

/** Parts of the client that its type definitions leave out. */
interface Internals {
  password: string
  readonly saslSession: { readonly clientNonce: string; serverSignature: string }
  readonly connection: pg.Connection & { sendSCRAMClientFinalMessage(message: string): void }
  _handleAuthSASLContinue(message: { readonly data: string }): Promise<void>
}

/** Call it before connecting. Without `keysOf`, the keys come from the client's password. */
export function useOwnProof(
  pgClient: pg.Client,
  timeoutMs: number,
  keysOf?: () => ScramKeys,
): void {
  const client = pgClient as unknown as Internals
  const { connection } = client
  const answer = client._handleAuthSASLContinue.bind(client)
  const send = connection.sendSCRAMClientFinalMessage.bind(connection)
  const prove = async (challenge: string): Promise<void> => {
    const keys = keysOf?.() ?? (await deriveKeys(client.password, challenge, timeoutMs))
    connection.sendSCRAMClientFinalMessage = (message) => {
      const start = message.slice(0, message.lastIndexOf(',p='))
      const transcript = `n=*,r=${client.saslSession.clientNonce},${challenge},${start}`
      const clientKey = Buffer.from(keys.clientKey, 'base64')
      client.saslSession.serverSignature = serverSignature(keys, transcript)
      send(`${start},p=${masked(clientKey, sha256(clientKey), transcript).toString('base64')}`)
    }
    // The proof of `pg` is dropped, so one iteration is enough.
    await answer({ data: challenge.replace(/,i=\d+/, ',i=1') })
  }
  client._handleAuthSASLContinue = ({ data }) => {
    background(prove(data).catch((error: unknown) => connection.emit('error', error)))
    return Promise.resolve()
  }
  // `pg` does not begin without a password.
  if (keysOf !== undefined) connection.on('authenticationSASL', () => (client.password = 'unused'))
}

/** Makes a login stop where the server has sent its salt. Call it before connecting. */
export function stopAtChallenge(
  pgClient: pg.Client,
  handle: (challenge: ReturnType<typeof readChallenge>) => void,
): void {
  const client = pgClient as unknown as Internals
  client.connection.on('authenticationSASL', () => (client.password = 'unused'))
  client._handleAuthSASLContinue = ({ data }) => Promise.resolve(handle(readChallenge(data)))
}

function readChallenge(challenge: string): { readonly salt: string; readonly iterations: number } {
  const [, salt = '', iterations = '1'] = /,s=([^,]*),i=(\d+)/.exec(challenge) ?? []
  return { salt, iterations: Number(iterations) }
}

async function deriveKeys(
  password: string,
  challenge: string,
  timeoutMs: number,
): Promise<ScramKeys> {
  const { salt, iterations } = readChallenge(challenge)
  if (iterations > ITERATIONS_PER_MS * timeoutMs)
    throw serverRefusal(
      `the password has ${iterations} SCRAM iterations, too many for a login within ${timeoutMs} ms`,
      'Raise connect_timeout in the URL, or set the password again with fewer scram_iterations.',
    )
  const salted = await promisify(pbkdf2)(
    preparePassword(password),
    Buffer.from(salt, 'base64'),
    iterations,
    KEY_BYTES,
    'sha256',
  )
  return {
    clientKey: hmac(salted, 'Client Key').toString('base64'),
    serverKey: hmac(salted, 'Server Key').toString('base64'),
  }
}
