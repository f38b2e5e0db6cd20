/** Defaults that libpq takes from the user's account. A container's user may have no account. */
import { homedir, userInfo } from 'node:os'
import { MeshError } from '../../../base/errors.ts'

/** Returns the root folder for a user without a home, as Docker does. */
export function homeFolder(): string {
  try {
    return homedir()
  } catch {
    return '/'
  }
}

/** @throws MeshError ERR_DATABASE_PATH if the user has no name */
export function systemUserName(): string {
  try {
    return userInfo().username
  } catch (cause) {
    throw new MeshError(
      'ERR_DATABASE_PATH',
      "no PostgreSQL user is given, and the node's system user has no name",
      {
        nextStep: 'Name the user in the URI, as in postgresql://USER@host/database, or set PGUSER.',
        cause,
      },
    )
  }
}
