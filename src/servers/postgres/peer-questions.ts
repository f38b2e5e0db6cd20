/**
 * `/reedbase/postgres-clients/1.0`: what a node asks a peer on behalf of its PostgreSQL clients.
 * A question and its answer are one JSON object each.
 */
import { encodeJson, fieldsOf, parseFields } from '../../base/json-fields.ts'
import { readKeys, type ScramKeys } from '../../engines/postgres/connections/scram-keys.ts'
import type { RequestProtocol } from '../../mesh/membership/wire/decoding.ts'
import type { FoundSession } from './cancel-keys.ts'
import type { ScramChallenge } from './login/role-scram.ts'
import type { ScramProof } from './login/scram.ts'
import type { ServerRole } from '../../engines/postgres/engine-options.ts'

export const CLIENTS_PROTOCOL = '/reedbase/postgres-clients/1.0'
export const QUESTION_BYTES_MAX = 2_048

export type PeerQuestion =
  /** Passes on a cancel request. `key` is in hexadecimal. */
  | { readonly ask: 'cancel'; readonly processId: number; readonly key: string }
  /** Ends the session with this key. */
  | { readonly ask: 'end'; readonly processId: number; readonly key: string }
  /** Asks for the session that has got this number at its login. */
  | { readonly ask: 'session'; readonly database: string; readonly processId: number }
  /** Asks whether the name is a role of the server behind the peer's copy. */
  | { readonly ask: 'role'; readonly database: string; readonly name: string }
  /** Asks for the version of the database's stored code. */
  | { readonly ask: 'code'; readonly database: string }
  /** Asks for the salt with which a role logs in by SCRAM. */
  | { readonly ask: 'challenge'; readonly database: string; readonly name: string }
  /** Has a client's answer to that checked. */
  | ({ readonly ask: 'proof'; readonly database: string; readonly name: string } & ScramProof)

/** A field is null or absent if the question did not ask for it, or the peer does not know. */
export interface PeerAnswer {
  readonly isCancelled: boolean | null
  readonly role: ServerRole | null
  readonly challenge?: ScramChallenge | null
  readonly codeVersion?: string | null
  /** Null if the peer has no such session. */
  readonly session?: FoundSession | null
  /** False for a wrong proof. */
  readonly keys?: ScramKeys | false | null
}

export const NO_ANSWER: PeerAnswer = { isCancelled: null, role: null }

/** A question that this version does not know reads as null, and gets `NO_ANSWER`. */
export const CLIENT_REQUESTS: RequestProtocol<PeerQuestion | null, PeerAnswer> = {
  id: CLIENTS_PROTOCOL,
  timeoutMs: 2_000,
  bytesMax: QUESTION_BYTES_MAX,
  question: { encode: encodeJson, decode: (bytes) => ({ ok: true, value: decodeQuestion(bytes) }) },
  answer: { encode: encodeJson, decode: (bytes) => ({ ok: true, value: decodeAnswer(bytes) }) },
}

/** Returns null for a malformed question, and for one of a later version. */
export function decodeQuestion(bytes: Uint8Array): PeerQuestion | null {
  const { ask, processId, key, database, name, transcript, proof } = parseFields(bytes)
  if (
    (ask === 'cancel' || ask === 'end') &&
    typeof processId === 'number' &&
    typeof key === 'string'
  )
    return { ask, processId, key }
  if (ask === 'session' && typeof processId === 'number' && typeof database === 'string')
    return { ask, database, processId }
  if (ask === 'code' && typeof database === 'string') return { ask, database }
  if (typeof database !== 'string' || typeof name !== 'string') return null
  if (ask === 'role') return { ask, database, name }
  // The name goes into a startup packet.
  if (name === '' || name.includes('\0')) return null
  if (ask === 'challenge') return { ask, database, name }
  if (ask === 'proof' && typeof transcript === 'string' && typeof proof === 'string')
    return { ask, database, name, transcript, proof }
  return null
}

export function decodeAnswer(bytes: Uint8Array): PeerAnswer {
  const { isCancelled, role, challenge, keys, codeVersion, session } = parseFields(bytes)
  const { nodeRole, isOtherRole } = fieldsOf(role)
  const hasRole = typeof nodeRole === 'string' && !nodeRole.includes('\0')
  return {
    isCancelled: typeof isCancelled === 'boolean' ? isCancelled : null,
    role: hasRole ? { nodeRole, isOtherRole: isOtherRole === true } : null,
    ...(typeof challenge === 'object' &&
      challenge !== null && { challenge: readChallenge(challenge) }),
    ...(typeof codeVersion === 'string' && { codeVersion }),
    ...(session !== undefined && { session: readSession(session) }),
    ...(keys !== undefined && { keys: keys === false ? false : readKeys(fieldsOf(keys)) }),
  }
}

function readSession(session: unknown): FoundSession | null {
  const { role, key } = fieldsOf(session)
  return typeof key === 'string' && (role === null || typeof role === 'string')
    ? { role, key }
    : null
}

function readChallenge(challenge: object): ScramChallenge {
  const { salt, iterations } = fieldsOf(challenge)
  return typeof salt === 'string' && typeof iterations === 'number' ? { salt, iterations } : {}
}

/** Asks a peer. Never rejects: a peer that fails gives `NO_ANSWER`. */
export type AskPeer = (peerId: string, question: PeerQuestion) => Promise<PeerAnswer>
