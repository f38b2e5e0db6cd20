/** Decides which errors of a server its client gets. */
import { type ReportFields, ServerMessages } from '../wire/server-messages.ts'
import { isFatal, readReport, SHUTDOWN_CODES } from './report.ts'

/** SQLSTATE `invalid_sql_statement_name`. */
const UNKNOWN_STATEMENT = '26000'

export class ServerErrors {
  /** The error with which the server has ended the connection. */
  fatal: ReportFields | null = null
  /** Why the server has refused a statement that the client had prepared elsewhere. */
  refusal: ReportFields | null = null
  #replacement: Buffer | null = null

  /** Returns the message to send in place of a suppressed one, or null. */
  takeReplacement(): Buffer | null {
    const replacement = this.#replacement
    this.#replacement = null
    return replacement
  }

  /** Whether a notice announces an immediate shutdown, which the server sends as a warning. */
  announcesEnd(chunk: Buffer, at: number): boolean {
    const report = readReport(chunk, at)
    if (!SHUTDOWN_CODES.has(report['C'])) return false
    this.fatal = report
    return true
  }

  /** Returns whether the error passes unchanged. `isHidden` means that it answers the relay. */
  handle(report: ReportFields, isHidden: boolean): boolean {
    // Hold back a fatal error: the client's error depends on what becomes of its work.
    if (isFatal(report)) this.fatal = report
    if (isHidden || this.fatal !== null) return false
    if (report['C'] !== UNKNOWN_STATEMENT || this.refusal === null) return true
    // The client did prepare the statement, so report why this server refused it instead.
    this.#replacement = new ServerMessages().error(this.refusal).take()
    this.refusal = null
    return false
  }
}
