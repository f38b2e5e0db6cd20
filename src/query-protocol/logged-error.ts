/** The errors of statements as logs and traces may show them. */
import { MeshError } from '../base/errors.ts'
import { holdsSecret } from '../sql/secrets.ts'
import type { QueryRequest } from './wire/types.ts'

export const WITHHELD_MESSAGE = 'the message is withheld, because the statement holds a secret'

/** The texts of a query: the one that runs, and the client's if that was translated. */
export type QueryTexts = Pick<QueryRequest, 'sql' | 'clientSql'>

/** Whether either text holds a secret. A translation can hide one, and can reveal one. */
export function queryHoldsSecret({ sql, clientSql }: QueryTexts): boolean {
  return holdsSecret(sql) || (clientSql !== undefined && holdsSecret(clientSql))
}

/**
 * Returns the error, without its message if the statement holds a secret. Engines quote any part of
 * a statement or a parameter, cut or decoded, so the secret cannot be found in a message.
 */
export function loggedError(error: unknown, query: QueryTexts): unknown {
  if (!queryHoldsSecret(query)) return error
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
