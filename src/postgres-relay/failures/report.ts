/** Errors in the protocol's form: the server's own, and those of the mesh. */
import { MeshError } from '../../base/errors.ts'
import type { SettingError } from '../../postgres-protocol/settings/setting-error.ts'
import type { ReportFields } from '../../postgres-protocol/wire/server-messages.ts'
import { reportFieldsAt } from '../../postgres-protocol/wire/message-fields.ts'
import { MESSAGE_HEAD_BYTES, messageEnd } from '../../postgres-protocol/wire/message-splitter.ts'
import { BackendMessage } from '../../postgres-protocol/wire/message-types.ts'

/** SQLSTATEs of a server that stops or has lost a process. Other errors concern the session. */
export const SHUTDOWN_CODES: ReadonlySet<string | undefined> = new Set([
  '57P01',
  '57P02',
  '57P03',
  '57P05',
])

/** Reads an ErrorResponse that begins at `at`. */
export function readReport(bytes: Buffer, at: number): ReportFields {
  return reportFieldsAt(bytes, at + MESSAGE_HEAD_BYTES)
}

/** Reads the error or notice with which the bytes begin; null if they begin with no whole one. */
export function leadingReport(bytes: Buffer): ReportFields | null {
  const isWhole = bytes.length >= MESSAGE_HEAD_BYTES && messageEnd(bytes, 0) <= bytes.length
  const isReport = bytes[0] === BackendMessage.error || bytes[0] === BackendMessage.notice
  return isWhole && isReport ? readReport(bytes, 0) : null
}

/**
 * Whether a server ends a connection as in a fast shutdown. An immediate shutdown and the death of
 * the postmaster have the same SQLSTATE, but come from other routines.
 */
export function isOrderlyEnd({ C, R }: ReportFields): boolean {
  return C === '57P01' && R === 'ProcessInterrupts'
}

/** Whether a server ends a connection for an immediate shutdown, or the death of a process. */
export function isCrashEnd({ C, R }: ReportFields): boolean {
  return C === '57P02' || (C === '57P01' && /^(?:quickdie|secure_read|secure_write)$/.test(R ?? ''))
}

/** Whether the server ends the connection after the error. `V` is `S` in English. */
export function isFatal({ V, S }: ReportFields): boolean {
  const severity = V ?? S
  return severity === 'FATAL' || severity === 'PANIC'
}

/** An error of the server that concerns the session, such as a setting that it refuses. */
export class ServerRefusal extends MeshError {
  readonly report: ReportFields

  constructor(report: ReportFields) {
    const { M: message = '', C: sqlstate = '' } = report
    super('ERR_SQL', message, { details: { sqlstate } })
    this.report = report
  }
}

export function refusalOf({ sqlState, message, hint }: SettingError): ServerRefusal {
  return new ServerRefusal({ S: 'ERROR', V: 'ERROR', C: sqlState, M: message, H: hint })
}

/** SQLSTATEs by the mesh's error code; all others become `connection_failure`. */
const SQLSTATES: Readonly<Record<string, string>> = {
  ERR_OPTION_INVALID: '22023',
  ERR_OVERLOADED: '53300',
  ERR_QUERY_CANCELLED: '57014',
  ERR_NOT_PRIMARY: '25006',
  ERR_NO_PRIMARY: '25006',
  ERR_DATABASE_UNKNOWN: '3D000',
  ERR_FORBIDDEN: '42501',
  ERR_QUORUM_LOST: '57P03',
  // No other error of the node has this code, and no driver hides it by a silent retry.
  ERR_WRITE_LOST: '58000',
}

/** Builds an error that fails the batch and leaves the session open. */
export function reportOf(error: unknown): ReportFields {
  if (error instanceof ServerRefusal) return error.report
  if (!(error instanceof MeshError)) throw error
  const { blocked } = error.details
  return {
    S: 'ERROR',
    V: 'ERROR',
    C: SQLSTATES[error.code] ?? '08006',
    M: error.message,
    ...(typeof blocked === 'string' && { D: blocked }),
    H: error.nextStep,
  }
}

/** Builds an error that ends the session. */
export function fatal(sqlstate: string, message: string, hint?: string): ReportFields {
  return { S: 'FATAL', V: 'FATAL', C: sqlstate, M: message, H: hint }
}

/** Returns the same error as one that ends the session. */
export function asFatal(report: ReportFields): ReportFields {
  return { ...report, S: 'FATAL', V: 'FATAL' }
}
