/** Tables that an engine makes of data files: the settings for them, and the reports about them. */

/**
 * Settings of one table, for files whose content leaves a doubt. They come from the configuration
 * file, and win over what the content suggests.
 */
export interface TableSettings {
  /** A WHATWG label, such as `windows-1250`. Default: `encoding` of the database, or UTF-8. */
  readonly encoding?: string
  /** One character between the cells of a line. */
  readonly delimiter?: string
  /** The character that encloses cells. `none`: quotes are ordinary characters. */
  readonly quote?: '"' | "'" | 'none'
  /** Whether a backslash escapes quotes or, where there are none, is as in PostgreSQL's COPY. */
  readonly escape?: 'backslash' | 'none'
  readonly decimal?: '.' | ','
  /** A strftime format for the dates of all columns, such as `%d/%m/%Y`. */
  readonly dateFormat?: string
  /** Whether the first line that is not skipped holds the names of the columns. */
  readonly header?: boolean
  /** Lines to skip at the start of each file. */
  readonly skip?: number
  /** Lines to skip at the end of each file. */
  readonly footer?: number
  /** Whether a header that is one cell short lacks the name of the first column, as R writes it. */
  readonly rowNames?: boolean
  /** DuckDB types by column name. */
  readonly types?: Readonly<Record<string, string>>
  /**
   * With false, texts such as `Sep 28, 2019` or `12 %` stay text. With true, codes such as
   * `2019-Q3` are converted too. Default: `convertText` of the database.
   */
  readonly convertText?: boolean
  /** Kinds of notices that are no doubts for this table, such as `line-too-long`. */
  readonly accept?: readonly string[]
  /**
   * Whether assumptions such as a title that is left out fail queries too. Default: `strict` of the
   * database.
   */
  readonly strict?: boolean
}

/** Something about a file that its owner should know, and may settle by a setting. */
export interface TableNotice {
  /** Stable and short, such as `ambiguous-dates`. */
  readonly kind: string
  readonly message: string
  readonly nextStep: string | null
  readonly file: string | null
  /** From 1. Null when the notice is about more than one line. */
  readonly line: number | null
  readonly column: string | null
  /**
   * In a report, true if the notice fails the queries that it can change, and otherwise it only
   * informs. A reader sets it to false for a harmless case of a kind that is usually refused.
   */
  readonly isDoubt?: boolean
}

export interface TableColumn {
  readonly name: string
  /** The type as DuckDB writes it. */
  readonly type: string
}

/** `unread`: no query has needed the table yet. `failed`: see `error`. */
export type TableState = 'unread' | 'reading' | 'ready' | 'failed'

export interface TableReport {
  readonly name: string
  readonly state: TableState
  /** Share of the files that has been read, from 0 to 1. */
  readonly progress: number
  readonly columns: readonly TableColumn[]
  /** Null while it is unknown. */
  readonly rows: number | null
  /**
   * Paths relative to the folder of the database, or the path of the one file. Empty for tables
   * inside a DuckDB file.
   */
  readonly files: readonly string[]
  /** Names such as `utf-8`; empty for files that are not text. */
  readonly encodings: readonly string[]
  readonly notices: readonly TableNotice[]
  /**
   * Files and subfolders of the database that belong to no table and are not read. Only the first
   * report of a database has them.
   */
  readonly passedOver?: readonly TableNotice[]
  /** Message and next step of the last failure. */
  readonly error: { readonly message: string; readonly nextStep: string } | null
  /** Equal digests mean equal columns and rows, in any order. Null while it is unknown. */
  readonly digest: string | null
}

/** The digest by which nodes compare their copies of a table. */
export type TableDigest = Pick<TableReport, 'name' | 'digest'>
