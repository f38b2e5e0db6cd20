/**
 * The JSON record in a table's comment, in which the PostgreSQL port keeps what DuckDB forgets. The
 * engine reads the foreign keys from it.
 */

export const RECORD_START = '{"postgres":'

/** Finds a table's comment by its schema and name. Data files have no record, and are not read. */
export const TABLE_RECORD_QUERY = `SELECT comment FROM duckdb_tables()
  WHERE database_name = current_database() AND lower(schema_name) = lower($1) AND lower(table_name) = lower($2)`

/** Finds a table's comment and CREATE statement. */
export const TABLE_DEFINITION_QUERY = TABLE_RECORD_QUERY.replace('comment', 'comment, sql')

/** Finds a view's CREATE statement by its schema and name. */
export const VIEW_DEFINITION_QUERY = TABLE_RECORD_QUERY.replace('comment', 'sql').replaceAll(
  'table',
  'view',
)

export function asksForRecord(sql: string): boolean {
  return [TABLE_RECORD_QUERY, TABLE_DEFINITION_QUERY, VIEW_DEFINITION_QUERY].includes(sql)
}

/** Returns the parameters of `TABLE_RECORD_QUERY` for a table's name in SQL. */
export function recordParameters(relation: string): [schema: string, table: string] {
  const parts = Array.from(
    relation.matchAll(/"((?:[^"]|"")+)"|[^."]+/g),
    ([plain, quoted]) => quoted?.replaceAll('""', '"') ?? plain,
  )
  return [parts.at(-2) ?? 'main', parts.at(-1) ?? '']
}

export interface RecordedConstraint {
  readonly columns: readonly string[]
  readonly reference?: {
    readonly table: { readonly schema: string; readonly name: string }
    readonly columns: readonly string[]
    readonly keptBy: string
  }
}

interface RecordLists {
  readonly columns: readonly unknown[]
  readonly constraints: readonly RecordedConstraint[]
  readonly indexes: readonly unknown[]
  readonly quoted?: readonly string[] | undefined
}

type Check = (value: unknown) => boolean

const isText: Check = (value) => typeof value === 'string'

function optional(check: Check): Check {
  return (value) => value === undefined || check(value)
}

function listOf(check: Check): Check {
  return (value) => Array.isArray(value) && value.every(check)
}

function objectWith(fields: Readonly<Record<string, Check>>): Check {
  const checks = Object.entries(fields)
  return (value) =>
    typeof value === 'object' &&
    value !== null &&
    checks.every(([name, check]) => check((value as Record<string, unknown>)[name]))
}

const isNamed = objectWith({ name: isText })
const isTexts = listOf(isText)
const isReference = objectWith({
  table: objectWith({ schema: isText, name: isText }),
  columns: isTexts,
})
/** Checks the names and lists that readers of a record rely on. */
const isRecord = objectWith({
  columns: listOf(
    objectWith({ name: isText, declared: optional(isNamed), sequence: optional(isNamed) }),
  ),
  constraints: listOf(
    objectWith({ name: isText, columns: isTexts, reference: optional(isReference) }),
  ),
  indexes: listOf(objectWith({ name: isText, keys: listOf(objectWith({ sql: isText })) })),
  quoted: optional(isTexts),
})

/** Returns null for an ordinary comment. */
export function parseTableRecord<Parsed extends RecordLists>(
  comment: string | null,
): Parsed | null {
  if (comment?.startsWith(RECORD_START) !== true) return null
  try {
    const { postgres: record } = JSON.parse(comment) as { postgres: Parsed }
    return isRecord(record) ? record : null
  } catch {
    return null // A user wrote a comment that happens to begin like the record.
  }
}

/** Holds the tables that the triggers of foreign keys write to. */
export const KEYS_SCHEMA = 'reedbase_keys'

/**
 * Ends a statement that the PostgreSQL port sends untranslated, so that the engine updates the
 * records for it. The port's other statements include those updates.
 */
export const UNTRANSLATED_MARK = '\n/*reedbase:untranslated*/'
