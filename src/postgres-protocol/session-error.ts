/** An error that the session itself reports to its client, with PostgreSQL's code for it. */
export interface SessionErrorFields {
  readonly detail?: string
  readonly hint?: string
  /** The fields `t`, `c` and `n`: the names of the table, the column and the constraint. */
  readonly names?: Readonly<Record<string, string | undefined>>
  /** Whether the session ends, because its client would go on in a state that it does not know. */
  readonly endsSession?: boolean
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
