/** The errors of statements as logs and traces may show them. */
import { MeshError } from '../base/errors.ts'
import { holdsSecret } from '../sql/secrets.ts'

export const WITHHELD_MESSAGE = 'the message is withheld, because the statement holds a secret'

/**
 * Returns the error, without its message if the statement holds a secret. Engines quote any part of
 * a statement or a parameter, cut or decoded, so the secret cannot be found in a message.
 */
export function loggedError(error: unknown, sql: string): unknown {
  if (!holdsSecret(sql)) return error
  const logged = new MeshError(
    error instanceof MeshError ? error.code : 'ERR_INTERNAL',
    WITHHELD_MESSAGE,
  )
  // The stack starts with the message, and its frames follow.
  if (error instanceof Error && error.stack?.includes(error.message) === true) {
    const framesAt = error.stack.indexOf(error.message) + error.message.length
    logged.stack = `${error.name}: ${WITHHELD_MESSAGE}${error.stack.slice(framesAt)}`
  }
  return logged
}
