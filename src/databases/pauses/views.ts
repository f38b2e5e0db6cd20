/** A database whose new transactions and logins wait. */
export interface PauseView {
  readonly database: string
  /** The time at which the database resumes by itself. */
  readonly untilWallMs: number
  /** Clients and queries that wait at this node. */
  readonly waiting: number
}
