/**
 * `/reedbase/postgres-clients/1.0`: what a node asks a peer on behalf of its PostgreSQL clients.
 * A question and its answer are one JSON object each.
 */
import { fieldsOf, parseFields } from '../../../base/json-fields.ts'
import type { ServerRole } from '../../../engines/postgres/engine-options.ts'

export const CLIENTS_PROTOCOL = '/reedbase/postgres-clients/1.0'
export const QUESTION_BYTES_MAX = 2_048

export type PeerQuestion =
  /** Passes on a cancel request. `key` is in hexadecimal. */
  | { readonly ask: 'cancel'; readonly processId: number; readonly key: string }
  /** Asks whether the name is a role of the server behind the peer's copy. */
  | { readonly ask: 'role'; readonly database: string; readonly name: string }

/** A field is null if the question did not ask for it, or the peer does not know. */
export interface PeerAnswer {
  readonly isCancelled: boolean | null
  readonly role: ServerRole | null
}

export const NO_ANSWER: PeerAnswer = { isCancelled: null, role: null }

export function encodeExchange(value: PeerQuestion | PeerAnswer): Uint8Array {
  return Buffer.from(JSON.stringify(value))
}

/** Returns null for a malformed question, and for one of a later version. */
export function decodeQuestion(bytes: Uint8Array): PeerQuestion | null {
  const { ask, processId, key, database, name } = parseFields(bytes)
  if (ask === 'cancel' && typeof processId === 'number' && typeof key === 'string')
    return { ask, processId, key }
  if (ask === 'role' && typeof database === 'string' && typeof name === 'string')
    return { ask, database, name }
  return null
}

export function decodeAnswer(bytes: Uint8Array): PeerAnswer {
  const { isCancelled, role } = parseFields(bytes)
  const { nodeRole, isOtherRole } = fieldsOf(role)
  const hasRole = typeof nodeRole === 'string' && !nodeRole.includes('\0')
  return {
    isCancelled: typeof isCancelled === 'boolean' ? isCancelled : null,
    role: hasRole ? { nodeRole, isOtherRole: isOtherRole === true } : null,
  }
}

/** Asks a peer. Never rejects: a peer that fails or is too old gives `NO_ANSWER`. */
export type AskPeer = (peerId: string, question: PeerQuestion) => Promise<PeerAnswer>
