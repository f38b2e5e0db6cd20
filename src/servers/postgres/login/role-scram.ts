/**
 * Checks a role's SCRAM login against the verifier of its server. The node beside that server does
 * so, and the verifier never leaves it. A right proof reveals the client's key, with which the
 * nodes then log in to the servers.
 */
import type { ScramKeys } from '../../../engines/postgres/connections/scram-keys.ts'
import type { PostgresEngine } from '../../../engines/postgres/engine-options.ts'
import { keysOfProof, readVerifier, type ScramProof } from './scram.ts'

/** The public part of a verifier, with the salt in base64. Empty for a role without a verifier. */
export type ScramChallenge =
  { readonly salt: string; readonly iterations: number } | { readonly salt?: undefined }

type Verifiers = Pick<PostgresEngine, 'verifierOf'>

/** Returns null if the role cannot log in by SCRAM. */
export async function challengeAt(engine: Verifiers, user: string): Promise<ScramChallenge | null> {
  const text = await engine.verifierOf(user)
  if (text === null) return null
  const verifier = readVerifier(text)
  return verifier === null
    ? {}
    : { salt: verifier.salt.toString('base64'), iterations: verifier.iterations }
}

/** Returns false for a wrong proof, and null if the server does not answer. */
export async function checkProofAt(
  engine: Verifiers,
  user: string,
  proof: ScramProof,
): Promise<ScramKeys | false | null> {
  const text = await engine.verifierOf(user)
  if (text === null) return null
  const verifier = readVerifier(text)
  return (verifier && keysOfProof(verifier, proof)) ?? false
}
