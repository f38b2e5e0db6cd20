/** Chooses the database for a request that does not name one. */
import { MeshError } from '../base/errors.ts'
import type { QueryHandler } from '../query-protocol/types.ts'

const namesShownMax = 20

/**
 * Returns the name of the mesh's only database.
 * @param names the names of all databases in the mesh
 * @throws MeshError ERR_OPTION_INVALID for several databases, ERR_DATABASE_UNKNOWN for none
 */
export function onlyDatabase(names: readonly string[]): string {
  const [first, second] = names
  if (first === undefined)
    throw new MeshError('ERR_DATABASE_UNKNOWN', 'no node of the mesh serves a database', {
      nextStep: 'Start a node with one, as in rdb start ./data, or add it with rdb db:register.',
      details: { started: 'no' },
    })
  if (second === undefined) return first
  const shown = names.slice(0, namesShownMax).join(', ')
  const others = names.length - namesShownMax
  throw new MeshError(
    'ERR_OPTION_INVALID',
    `no database is named, and there are several: ${shown}${others > 0 ? ` and ${others} more` : ''}`,
    { nextStep: `Name one of them, such as ${first}.`, details: { started: 'no' } },
  )
}

/** Wraps `handler`, so that a request without a database name gets the mesh's only database. */
export function withOnlyDatabase(
  handler: QueryHandler,
  databaseNames: () => readonly string[],
): QueryHandler {
  return async (request, context) =>
    await handler(
      request.database === '' ? { ...request, database: onlyDatabase(databaseNames()) } : request,
      context,
    )
}
