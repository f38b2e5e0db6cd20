/** Rights of a client with credentials: an HTTP token, or a user of a database protocol. */
import { MeshError } from '../../base/errors.ts'
import { type Allowed, isAllowed } from '../../base/core/allowed.ts'

/** `user`: the password of a user of the mesh, or of a PostgreSQL role. `peer`: a node's key. */
export type Credential = 'user' | 'token' | 'peer'

export interface ClientRights {
  /** Name of the credentials, for the query log and refusals. */
  readonly client: string
  /** The credential that proved the name; absent for a PostgreSQL client without a password. */
  readonly credential?: Credential
  /** Set if the client runs as its own PostgreSQL role. */
  readonly isRole?: true
  /** Name that the program gives itself, for the query log. */
  readonly application?: string
  readonly databases: Allowed
  /** False: only statements that read. */
  readonly writes: boolean
  /** True: the client may read the statements of all clients, and not only its own. */
  readonly monitors?: boolean
}

/**
 * Checks a request whose response covers every database.
 * @param what completes "… may not"
 * @throws MeshError ERR_FORBIDDEN
 */
export function checkAllDatabases({ client, databases }: ClientRights, what: string): void {
  if (databases === 'all') return
  throw forbidden(`${client} may not ${what}`, `${client} is limited to ${describe(databases)}`)
}

/** @throws MeshError ERR_FORBIDDEN */
export function checkDatabase({ client, databases }: ClientRights, database: string): void {
  if (isAllowed(databases, database)) return
  throw forbidden(
    `${client} may not use the database ${database}`,
    `${client} is limited to ${describe(databases)}`,
  )
}

/**
 * Refuses everything but reads to a client that may only read, also statements that no parser here
 * understood.
 * @throws MeshError ERR_FORBIDDEN
 */
export function checkAccess(rights: ClientRights, access: 'read' | 'write' | 'unknown'): void {
  if (!rights.writes && access !== 'read') throw writeForbidden(rights, access)
}

/** The error for a statement of a read-only client that writes, or may. */
export function writeForbidden({ client }: ClientRights, access: 'write' | 'unknown'): MeshError {
  return forbidden(
    access === 'write'
      ? `${client} may not write, and the statement writes`
      : `${client} may not write, and this node cannot tell whether the statement does`,
    readOnlyRule(client),
  )
}

export function isWriteForbidden(error: unknown, { client }: ClientRights): boolean {
  return error instanceof MeshError && error.details['rule'] === readOnlyRule(client)
}

function readOnlyRule(client: string): string {
  return `${client} is read-only`
}

/** An error that names the rule behind it. */
export function forbidden(message: string, rule: string): MeshError {
  return new MeshError('ERR_FORBIDDEN', `${message}: ${rule}`, {
    details: { rule, started: 'no' },
  })
}

function describe(databases: Allowed): string {
  return typeof databases === 'string'
    ? `${databases} databases`
    : `the databases ${databases.join(', ')}`
}
