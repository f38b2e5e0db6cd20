/** Logs in to the server as a client's own role, and reports its verdict. */
import { hash } from 'node:crypto'
import { MeshError } from '../../../base/errors.ts'
import { codeOf } from '../error-fields.ts'
import type { ScramKeys } from './scram-keys.ts'

export interface RoleLogin {
  readonly user: string
  /** Null if the client was not asked for one. A function, so that no log or JSON shows it. */
  readonly password: (() => string) | null
  /** Present instead of the password if the client has logged in by SCRAM. */
  readonly keys?: () => ScramKeys
  /** Whether the client may enter if the server asks for no password (`trust`, `peer`). */
  readonly mayBeTrusted: boolean
  /** A server has accepted this client. Until then, it must meet the present terms of a login. */
  readonly isAccepted?: boolean
  /** Absent for the client of a peer. */
  readonly client?: RoleClient
}

export interface RoleClient {
  isOpen(): boolean
  /** The server has ended a connection of the role, perhaps to lock this client out. */
  handleTerminated(): void
}

const hashes = new WeakMap<RoleLogin, string>()

/** Identifies a login by its role and its secret. */
export function loginOf(role: RoleLogin): string {
  const { user, password, keys, mayBeTrusted } = role
  const known =
    hashes.get(role) ?? hash('sha256', JSON.stringify([user, password?.(), keys?.(), mayBeTrusted]))
  hashes.set(role, known)
  return known
}

export const INVALID_PASSWORD = '28P01'
export const INVALID_AUTHORIZATION = '28000'
export const TOO_MANY_CONNECTIONS = '53300'
/** SQLSTATEs of a server that is unavailable. A pooler refuses a password with 08P01. */
const UNAVAILABLE = /^(?:57|08(?!P01))/

/**
 * Builds the error for a login that is refused. Routing does not retry its code elsewhere, and a
 * tunnel carries its details.
 */
export function roleRefusal(
  sqlState: string,
  message: string,
  { detail, hint }: { readonly detail?: string | undefined; readonly hint?: string | undefined },
): MeshError {
  return new MeshError('ERR_SQL', message, {
    details: { refusedLogin: sqlState, detail: detail ?? null, hint: hint ?? null, started: 'no' },
    ...(hint !== undefined && { nextStep: hint }),
  })
}

export function isFull(error: unknown): boolean {
  return codeOf(error) === TOO_MANY_CONNECTIONS
}

export function isRoleRefusal(error: unknown): error is MeshError {
  return error instanceof MeshError && typeof error.details['refusedLogin'] === 'string'
}

/** Turns the error of a login into a refusal, unless the server is only unavailable. */
export function verdictOf(error: unknown): unknown {
  if (isRoleRefusal(error)) return error
  // A restriction of the URL, such as `require_auth`, forbids the method of this role.
  if (error instanceof MeshError)
    return roleRefusal(INVALID_AUTHORIZATION, error.message, { hint: error.nextStep })
  const isOfServer = error instanceof Error && 'severity' in error
  return isOfServer && !UNAVAILABLE.test(codeOf(error))
    ? roleRefusal(codeOf(error), error.message, error as { detail?: string; hint?: string })
    : error
}

/** @throws MeshError if the client has given none */
export function passwordOf({ user, password }: RoleLogin): string {
  if (password !== null) return password()
  throw roleRefusal(INVALID_PASSWORD, `the server asks for the password of user "${user}"`, {
    hint: 'Connect again, with the password.',
  })
}

export function untrustedError({ user }: RoleLogin): MeshError {
  return roleRefusal(
    INVALID_AUTHORIZATION,
    `the server checks no password for user "${user}", so the node cannot tell who this client is`,
    { hint: "Set scram-sha-256 for this role and the node's address in pg_hba.conf." },
  )
}

export function roleRequired(database: string): MeshError {
  return roleRefusal(
    INVALID_AUTHORIZATION,
    `the node beside the server has roles=server for database "${database}", and this session has not logged in as a role`,
    { hint: 'Connect again.' },
  )
}
