/** Turns passwords into verifiers. Nodes store only the verifiers. */
import { preparePassword } from '../../../engines/postgres/connections/scram-keys.ts'
import { createVerifier, readVerifier, writeVerifier } from './scram.ts'

/**
 * Returns a verifier in PostgreSQL's form. A text that is already a verifier stays unchanged, as
 * with `CREATE ROLE … PASSWORD`, so that users can be copied from `pg_authid`.
 */
export function verifierOfPassword(text: string): string {
  return readVerifier(text) === null ? writeVerifier(createVerifier(preparePassword(text))) : text
}
