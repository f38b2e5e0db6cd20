/** Users of PostgreSQL clients, as the login needs them. */
import { checkDatabase, type ClientRights } from '../../../query-protocol/core/client-rights.ts'
import { MeshError } from '../../../base/errors.ts'
import type { UserDirectory } from '../../access/users/user-directory.ts'
import type { ReportFields } from '../../../postgres-protocol/wire/server-messages.ts'
import type { Login } from '../../../postgres-protocol/session.ts'
import { readVerifier, type ScramVerifier } from './scram.ts'

export interface PostgresUsers {
  /** True without users: the node's own Unix user then needs no password. */
  readonly isEmpty: boolean
  verifierOf(user: string): ScramVerifier | null
  /** Returns the user's rights; null if they are unlimited. */
  rightsOf(user: string): ClientRights | null
  /** Seeds the fake salts of unknown users. Without it, they change at each start. */
  readonly decoySecret?: Uint8Array
  /**
   * Calls the listener when a user is removed or the user's rights change, so that open sessions
   * end. Returns a function that unsubscribes it.
   */
  observe?(listener: { handleRightsChanged(user: string): void }): () => void
}

/**
 * Returns a client's rights in the mesh; null if they are unlimited. A role that its server has
 * checked need not be a user, but has the limits of a user with its name.
 */
export function rightsOf(users: PostgresUsers, user: string, isRole: boolean): ClientRights | null {
  return isRole && users.verifierOf(user) === null ? null : users.rightsOf(user)
}

/** Returns the error for a user who may not use the session's database, or null. */
export function databaseRefusal(rights: ClientRights | null, login: Login): ReportFields | null {
  try {
    if (rights !== null) checkDatabase(rights, login.database)
    return null
  } catch (error) {
    if (!(error instanceof MeshError)) throw error
    return { C: '42501', M: error.message }
  }
}

/** Adapts the users of the mesh for the login. */
export function usersOfMesh(directory: UserDirectory): PostgresUsers {
  return {
    get isEmpty() {
      return directory.isEmpty
    },
    verifierOf: (user) => {
      const access = directory.accessOf(user)
      return access === null ? null : readVerifier(access.verifier)
    },
    rightsOf: (user) => {
      const access = directory.accessOf(user)
      if (access !== null) {
        const { databases, writes, monitors = false } = access
        return { client: user, credential: 'user', databases, writes, monitors }
      }
      // A user who was removed during the login gets no rights.
      return directory.isEmpty ? null : { client: user, databases: 'none', writes: false }
    },
    decoySecret: directory.decoySecret,
    observe: (listener) => directory.observe(listener),
  }
}
