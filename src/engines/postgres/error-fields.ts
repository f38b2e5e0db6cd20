/**
 * Reads the fields of a PostgreSQL error (manual, "Error and Notice Message Fields"), and chooses
 * the next step for it.
 */
import { MeshError, type MeshErrorInit } from '../../base/errors.ts'
import { faultOfSqlState, isFileDenied, RAISING_SOURCE } from '../copy-faults.ts'

/** The server's field, and its name in the details of an error. */
const FIELDS: ReadonlyArray<readonly [field: string, name: string]> = [
  ['detail', 'detail'],
  ['hint', 'hint'],
  ['schema', 'schema'],
  ['table', 'table'],
  ['column', 'columnName'],
  ['constraint', 'constraint'],
  ['dataType', 'dataType'],
  ['where', 'context'],
]
/** All details of an error together must fit into one message to the next node. */
const FIELD_CHARACTERS_MAX = 1_500

/** Next steps by SQLSTATE, then by its class. */
const STEPS: Readonly<Record<string, string>> = {
  '08P01': 'Give one parameter for each placeholder: $1, $2, ….',
  '22': 'Correct the value, or cast it to the type that is wanted.',
  '23': 'Correct the values: a constraint of the database forbids them.',
  '23505': 'Use another value, or add ON CONFLICT to the INSERT.',
  '42501': 'Grant the right to the role that the node logs in with.',
  '42P01': 'Check the name and its schema: without one, the search_path of the role counts.',
  '53': 'Free resources on the database server, then try again.',
  '55': 'Try again when nobody else uses the object.',
}

const ACCOUNT =
  'Correct the user of the database’s URL, or its password in the password file or PGPASSWORD. The node keeps trying.'
const AUTHORITY =
  'Name the authority that signed the certificate of the server with sslrootcert in the URL.'
/** Next steps for a connection that fails or is refused. */
const REFUSAL_STEPS: Readonly<Record<string, string>> = {
  '28': ACCOUNT,
  '28P01':
    'If the password of the node’s role has expired, renew it: ALTER ROLE … VALID UNTIL. Otherwise correct the user of the database’s URL, or its password in the password file or PGPASSWORD. The node keeps trying.',
  '3D000': 'Create the database on the server, or correct its name in the URL.',
  '53300':
    'Raise max_connections of the database server, or lower connections in the URLs of its databases.',
  '57P03': 'Wait until the database server has started.',
  ECONNREFUSED: 'Start the database server, or correct the host and port of its URL.',
  ENOENT: 'Start the database server, or correct the folder of its socket in the URL.',
  ENOTFOUND: 'Correct the host of the database’s URL.',
  ERR_TLS_CERT_ALTNAME_INVALID:
    'Use a host in the URL that the certificate of the server names, with hostaddr for its address if need be.',
  CERT_HAS_EXPIRED: 'Renew the certificate of the database server.',
  DEPTH_ZERO_SELF_SIGNED_CERT: AUTHORITY,
  SELF_SIGNED_CERT_IN_CHAIN: AUTHORITY,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: AUTHORITY,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: AUTHORITY,
}

/** SQLSTATE or the system's code; empty for a connection that just ended. */
export function codeOf(error: unknown): string {
  const code = (error as { readonly code?: unknown } | null)?.code
  return typeof code === 'string' ? code : ''
}

/** Whether the server has terminated the session, or its database was dropped. */
export function endsSession(error: unknown): boolean {
  return /^57P0[14]$/.test(codeOf(error))
}

/** `sql` is the text that the position refers to. */
export function serverDetails(error: unknown, sql: string): Record<string, string | number> {
  const isRaised = (error as { readonly file?: string }).file === RAISING_SOURCE
  const details: Record<string, string | number> = {
    kind: codeOf(error),
    ...locationOf(error, sql),
    ...(deniesFile(error) && { reason: 'file-denied' }),
    ...(isRaised && faultOfSqlState(codeOf(error)) !== null && { reason: 'raised' }),
  }
  for (const [field, name] of FIELDS) {
    const value = (error as Readonly<Record<string, unknown>>)[field]
    if (typeof value === 'string' && value !== '')
      details[name] = value.slice(0, FIELD_CHARACTERS_MAX)
  }
  return details
}

/** Returns the server's hint, or else the next step for the SQLSTATE. */
export function stepFor(error: unknown): Pick<MeshErrorInit, 'nextStep'> {
  const { hint } = error as { readonly hint?: unknown }
  if (typeof hint === 'string' && hint !== '') return { nextStep: hint }
  if (!deniesFile(error)) return stepIn(STEPS, codeOf(error))
  return { nextStep: 'Check the owner of the server’s files, and whether its disk is read-only.' }
}

function deniesFile(error: unknown): boolean {
  return isFileDenied(codeOf(error), (error as { readonly file?: string }).file)
}

/** The next step for a server that cannot be reached, or that refuses the node. */
export function refusalStepFor(error: unknown): Pick<MeshErrorInit, 'nextStep'> {
  // A MeshError, as for the password file or the service file, has its own next step.
  if (error instanceof MeshError) return { nextStep: error.nextStep }
  // This error of `pg` has no code.
  if (error instanceof Error && error.message.includes('does not support SSL'))
    return {
      nextStep:
        'Turn on ssl in postgresql.conf, or choose another sslmode in the URL: prefer does without.',
    }
  return stepIn(REFUSAL_STEPS, codeOf(error))
}

function stepIn(
  steps: Readonly<Record<string, string>>,
  code: string,
): Pick<MeshErrorInit, 'nextStep'> {
  const nextStep = steps[code] ?? steps[code.slice(0, 2)]
  return nextStep === undefined ? {} : { nextStep }
}

/** Locates the error in the statement: position from 0, line and column from 1. */
function locationOf(error: unknown, sql: string): Record<string, number> {
  const reported = Number((error as { readonly position?: unknown }).position ?? Number.NaN)
  return Number.isSafeInteger(reported) && reported > 0 ? locationAt(sql, reported - 1) : {}
}

/** Converts an offset in code points, as the server counts, to position, line and column. */
export function locationAt(sql: string, characters: number): Record<string, number> {
  const position = [...sql].slice(0, characters).join('').length
  const before = sql.slice(0, position)
  return { position, line: before.split('\n').length, column: position - before.lastIndexOf('\n') }
}

/** Whether a replica has refused `pg_current_wal_lsn()`. */
export function isRefusedLogEnd(error: unknown): boolean {
  return (
    codeOf(error) === '55000' && (error as { routine?: string }).routine === 'pg_current_wal_lsn'
  )
}
