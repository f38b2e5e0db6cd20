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

  /** Returns what takes the place of the message that does not pass. */
  takeReplacement(): Buffer | null {
    const replacement = this.#replacement
    this.#replacement = null
    return replacement
  }

  /** An immediate shutdown is told by a warning. */
  announcesEnd(chunk: Buffer, at: number): boolean {
    const report = readReport(chunk, at)
    if (!SHUTDOWN_CODES.has(report['C'])) return false
    this.fatal = report
    return true
  }

  /** Returns whether the error passes as it is. `isHidden`: it answers the relay itself. */
  handle(report: ReportFields, isHidden: boolean): boolean {
    // What the client is told depends on what becomes of its work.
    if (isFatal(report)) this.fatal = report
    if (isHidden || this.fatal !== null) return false
    if (report['C'] !== UNKNOWN_STATEMENT || this.refusal === null) return true
    // The client has prepared the statement, and the server had a reason to refuse it here.
    this.#replacement = new ServerMessages().error(this.refusal).take()
    this.refusal = null
    return false
  }
}
