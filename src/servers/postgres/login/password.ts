/** Turns passwords into verifiers, which are all that nodes keep. */
import saslprep from '@mongodb-js/saslprep'
import { createVerifier, readVerifier, writeVerifier } from './scram.ts'

/**
 * Returns a verifier in PostgreSQL's form. As with `CREATE ROLE … PASSWORD`, a text that is one
 * already stays as it is, so that a user can move here from `pg_authid`.
 */
export function verifierOfPassword(text: string): string {
  return readVerifier(text) === null ? writeVerifier(createVerifier(preparePassword(text))) : text
}

/**
 * Normalizes a password (SASLprep, RFC 4013), so that it is the same from every keyboard. Like
 * PostgreSQL's clients, it leaves alone what the rules do not allow.
 */
export function preparePassword(password: string): string {
  try {
    const prepared = saslprep(password)
    return prepared === '' ? password : prepared
  } catch {
    return password
  }
}
