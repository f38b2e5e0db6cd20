/** An error that the session itself reports to its client, with PostgreSQL's code for it. */
export interface SessionErrorFields {
  readonly detail?: string
  readonly hint?: string
  /** Offset in characters from the start of the statement. */
  readonly position?: number
}

export class SessionError extends Error {
  override readonly name = 'SessionError'
  /** SQLSTATE. */
  readonly code: string
  readonly fields: SessionErrorFields

  constructor(code: string, message: string, fields: SessionErrorFields = {}) {
    super(message)
    this.code = code
    this.fields = fields
  }
}
