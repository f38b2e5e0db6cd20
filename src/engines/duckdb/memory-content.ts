/** What the node itself puts into a database in memory. */

/** A statement of the node itself, which nothing checks. */
export interface OwnStatement {
  readonly sql: string
  readonly parameters?: readonly string[]
}

export interface MemoryContent {
  /** Make the tables and views when the database opens. */
  readonly statements: readonly OwnStatement[]
  /** Files, and folders with all that is in them, that the views read. */
  readonly files: readonly string[]
  readonly folders: readonly string[]
}
