/** The content that the node puts into an in-memory database. */

/** A statement of the node itself, which bypasses the statement policy. */
export interface OwnStatement {
  readonly sql: string
  readonly parameters?: readonly string[]
}

export interface MemoryContent {
  /** Statements that create the tables and views when the database opens. */
  readonly statements: readonly OwnStatement[]
  /** Files and folders that the views may read. */
  readonly files: readonly string[]
  readonly folders: readonly string[]
}
