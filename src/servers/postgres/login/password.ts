/** Turns passwords into verifiers. Nodes store only the verifiers. */
import saslprep from '@mongodb-js/saslprep'
import { createVerifier, readVerifier, writeVerifier } from './scram.ts'

/**
 * Returns a verifier in PostgreSQL's form. A text that is already a verifier stays unchanged, as
 * with `CREATE ROLE … PASSWORD`, so that users can be copied from `pg_authid`.
 */
export function verifierOfPassword(text: string): string {
  return readVerifier(text) === null ? writeVerifier(createVerifier(preparePassword(text))) : text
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
