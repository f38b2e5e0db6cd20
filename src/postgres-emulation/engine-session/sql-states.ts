/**
 * Errors of the mesh and its engines as PostgreSQL reports them: programs decide by the SQLSTATE
 * whether to retry, reconnect or give up.
 */
import { type ErrorCode, ERRORS, MeshError } from '../../base/errors.ts'
import { isLockTimeout } from '../../engines/engine-errors.ts'
import { COLUMNS_CHANGED } from '../../sql/column-marks.ts'
import { ProtocolViolation } from '../../postgres-protocol/wire/client-messages.ts'
import type { ReportFields } from '../../postgres-protocol/wire/server-messages.ts'
import { SettingError } from '../../postgres-protocol/settings/setting-error.ts'
import { readViolation } from './violations.ts'
import { SessionError } from '../../postgres-protocol/session-error.ts'

/** SQLSTATEs for the error codes that map to exactly one. */
const MESH_STATES: Readonly<Partial<Record<ErrorCode, string>>> = {
  ERR_DATABASE_UNKNOWN: '3D000',
  ERR_DRAINING: '57P01',
  ERR_NODE_STOPPED: '57P01',
  ERR_ENGINE_CRASHED: '54001',
  ERR_FORBIDDEN: '42501',
  ERR_NO_HEALTHY_PEER: '57P03',
  ERR_NO_PRIMARY: '57P03',
  ERR_NOT_PRIMARY: '25006',
  ERR_NOT_SERVING: '57P03',
  ERR_OPTION_INVALID: '22023',
  ERR_OVERLOADED: '53000',
  ERR_PEER_UNREACHABLE: '57P03',
  ERR_PROTOCOL: '08P01',
  ERR_QUERY_AMBIGUOUS: '40003',
  // Drivers and frameworks repeat a transaction that fails with 40001.
  ERR_QUERY_BROKEN: '40001',
  ERR_QUERY_TOO_LARGE: '54000',
  ERR_QUORUM_LOST: '57P03',
  ERR_READ_ONLY: '25006',
  ERR_TABLE_FILE: '58030',
  ERR_TOO_STALE: '57P03',
  ERR_TRANSACTION_ABORTED: '25P02',
  ERR_TRANSACTION_BUSY: '55006',
  ERR_TRANSACTION_CONFLICT: '40001',
  ERR_TRANSACTION_LOST: '40001',
  ERR_TRANSACTION_UNSUPPORTED: '0A000',
  ERR_WRITE_LOST: '40001',
}

/** PostgreSQL's own wording for errors that clients recognize by their message. */
const KNOWN_MESSAGES: Readonly<Partial<Record<ErrorCode, string>>> = {
  ERR_QUERY_CANCELLED: 'canceling statement due to user request',
  ERR_QUERY_TIMEOUT: 'canceling statement due to statement timeout',
}

/** DuckDB's kinds of error, each with the messages that have a code of their own. */
const KINDS: Readonly<Record<string, ReadonlyArray<readonly [RegExp, string]>>> = {
  Parser: [[/ /, '42601']],
  Syntax: [[/ /, '42601']],
  Catalog: [
    [/this table is main key table/, '0A000'],
    [/already exists/, '42P07'],
    [/function .* does not exist/i, '42883'],
    [/type .* does not exist/i, '42704'],
    [/schema .* does not exist/i, '3F000'],
    [/column .* does not exist/i, '42703'],
    [/table .* does not exist/i, '42P01'],
    [/does not exist/, '42704'],
  ],
  Binder: [
    [/ambiguous/i, '42702'],
    [/referenced table|table .* (?:not found|does not)/i, '42P01'],
    [/referenced column|column .* (?:not found|does not)|does not have a column/i, '42703'],
    [/group by/i, '42803'],
    [/no function matches .*'(?:@>|<@|\?[|&]?|#>>?|#-|@@)\(JSON/i, '0A000'],
    [/no function matches|best candidate function/i, '42883'],
    [/compare|cannot (?:mix|combine)/i, '42804'],
    [/ /, '42000'],
  ],
  Constraint: [
    [/foreign key/i, '23503'],
    [/not null/i, '23502'],
    [/check constraint/i, '23514'],
    [/duplicate|unique|primary key/i, '23505'],
    [/ /, '23000'],
  ],
  Conversion: [
    [/out of range/i, '22003'],
    [/date|time/i, '22007'],
    [/ /, '22P02'],
  ],
  'Out of Range': [
    [/division by zero/i, '22012'],
    [/ /, '22003'],
  ],
  'Divide by Zero': [[/ /, '22012']],
  'Invalid Input': [
    [/: relation ".*" does not exist$/, '42P01'],
    [/: unrecognized configuration parameter "/, '42704'],
    [/: MERGE command cannot affect row a second time$/, '21000'],
    [/: value too long for type character/, '22001'],
    [/ /, '22023'],
  ],
  'Invalid type': [
    [/for index key/, '0A000'],
    [/ /, '42804'],
  ],
  'Mismatch Type': [[/ /, '42804']],
  Parameter: [[/ /, '08P01']],
  'Parameter Not Resolved': [[/ /, '42P18']],
  'Parameter Not Allowed': [[/ /, '42P02']],
  'Not implemented': [[/ /, '0A000']],
  Dependency: [[/ /, '2BP01']],
  Permission: [
    [/temporary objects/, '0A000'],
    [/ /, '42501'],
  ],
  'Out of Memory': [[/ /, '53200']],
  IO: [[/ /, '58030']],
  TransactionContext: [[/ /, '25P02']],
  Sequence: [[/ /, '55000']],
  Settings: [[/ /, '42704']],
  [COLUMNS_CHANGED]: [[/ /, '40001']],
}

/** Builds an ErrorResponse. `offset` is the statement's offset in the client's text. */
export function reportError(error: unknown, offset: number): ReportFields {
  const { code, message, detail, hint, position, names } = describeError(error)
  return {
    S: 'ERROR',
    V: 'ERROR',
    C: code,
    M: message,
    D: detail,
    H: hint,
    ...names,
    P: position === undefined ? undefined : String(offset + position + 1),
  }
}

/** Whether the error is a bug in this program, which must be logged. */
export function isBug(error: unknown): boolean {
  return !(
    error instanceof SessionError ||
    error instanceof SettingError ||
    error instanceof ProtocolViolation ||
    (error instanceof MeshError && error.code !== 'ERR_INTERNAL')
  )
}

interface Described {
  readonly code: string
  readonly message: string
  readonly detail?: string | undefined
  readonly hint?: string | undefined
  readonly position?: number | undefined
  /** The fields that name a table, a column and a constraint. */
  readonly names?: ReportFields
}

function describeError(error: unknown): Described {
  if (error instanceof SessionError)
    return { ...error.fields, code: error.code, message: error.message }
  if (error instanceof SettingError)
    return { code: error.sqlState, message: error.message, hint: error.hint }
  if (error instanceof ProtocolViolation) return { code: '08P01', message: error.message }
  if (!(error instanceof MeshError)) return { code: 'XX000', message: 'this program has a bug' }
  const { code, message, nextStep, details } = error
  if (isLockTimeout(error))
    return { code: '55P03', message: 'canceling statement due to lock timeout' }
  if (details['reason'] === 'stalled') return { code: '57014', message, hint: nextStep }
  const known = KNOWN_MESSAGES[code]
  const { blocked } = details
  // Many drivers show only the message, so it names the cause after PostgreSQL's own words.
  if (known !== undefined && typeof blocked === 'string')
    return { code: '57014', message: `${known}: ${blocked}`, hint: nextStep }
  if (known !== undefined) return { code: '57014', message: known }
  if (code !== 'ERR_SQL')
    return { code: MESH_STATES[code] ?? 'XX000', message, hint: nextStep, detail: `code ${code}` }
  const { kind, position } = details
  const violation = readViolation(message)
  const remedy = details['reason'] === 'text-column' ? nextStep : undefined
  if (violation !== null) return { ...violation, hint: remedy }
  const [first = '', ...rest] = message.split('\n')
  const ends = endsOf(message)
  return {
    code: KINDS[String(kind)]?.find(([pattern]) => pattern.test(ends))?.[1] ?? '42000',
    message: first.replace(/^[A-Z][A-Za-z ]* Error: /, ''),
    // The general hint would only repeat that the statement is wrong.
    hint:
      remedy ||
      rest.join('\n').trim() ||
      (nextStep.startsWith(ERRORS.ERR_SQL.nextStep) ? undefined : nextStep),
    position: typeof position === 'number' ? position : undefined,
  }
}

/** A message may quote a client's text of any length, on which the patterns would be slow. */
function endsOf(message: string): string {
  const endLength = 2048
  if (message.length <= 2 * endLength) return message
  return message.slice(0, endLength) + message.slice(-endLength)
}
