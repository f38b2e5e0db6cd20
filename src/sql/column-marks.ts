/**
 * Comments by which a translated statement names the columns that its translation has assumed. The
 * engine refuses it if a table has other columns by then, so that they can be cached elsewhere.
 */
import { MeshError } from '../base/errors.ts'
import { SqlLexer } from './lexer.ts'

const MARK = /\/\*reedbase:(columns|type|exists|view) /

/** The `kind` of the error ERR_SQL for such a refusal. */
export const COLUMNS_CHANGED = 'Columns changed'

/**
 * The engine answers with the version of its schema, and that of its rows. The query reads the
 * catalogue so that it is as fresh as a list of tables.
 */
export const SCHEMA_VERSION_QUERY =
  "SELECT '' AS schema_version, '' AS data_version FROM duckdb_databases() LIMIT 1"

export interface AssumedColumns {
  /** The default is `columns`. */
  readonly kind?: 'columns' | 'type' | 'exists' | 'view'
  /** The name of a table, a view or a type, in SQL. */
  readonly relation: string
  /** The `columnsDigest`. For `exists`, it is `true` or `false`; for `view`, see `viewDigest`. */
  readonly digest: string
  /** The table's `recordDigest`. For `exists`, the `namesDigest` of all objects with the name. */
  readonly record?: string | undefined
  /** The `definitionDigest`. Only writes depend on it, so other copies may differ in it. */
  readonly definition?: string | undefined
}

export function columnsMark(assumed: AssumedColumns): string {
  const { kind = 'columns', relation, digest, record, definition } = assumed
  const digests = [digest, record, definition].filter(Boolean).join(' ')
  return `/*reedbase:${kind} ${encodeURIComponent(relation).replaceAll('*', '%2A')} ${digests}*/`
}

/** Returns the query whose columns a mark describes. */
export function columnsQuery(name: string, isType: boolean): string {
  return isType ? `SELECT CAST(NULL AS ${name}) AS v` : `SELECT * FROM ${name}`
}

/** Whether the engine has refused a statement for a mark. Its transaction goes on. */
export function isStaleMark(error: unknown): error is MeshError {
  return error instanceof MeshError && error.details['kind'] === COLUMNS_CHANGED
}

const NAME = String.raw`(?:\w+|"(?:[^"]|"")+")`
const RELATION = new RegExp(String.raw`^${NAME}(?:\.${NAME}){0,2}$`)

/** Any client can write such a comment, so one that holds more than a name is passed over. */
export function readColumnMarks(sql: string): AssumedColumns[] {
  const marks: AssumedColumns[] = []
  if (!MARK.test(sql)) return marks
  const lexer = new SqlLexer(sql, 'duckdb')
  while (lexer.nextWithComments() !== null) {
    const start = lexer.kind === 'comment' ? MARK.exec(lexer.text) : null
    if (start?.index !== 0) continue
    const kind = start[1] as NonNullable<AssumedColumns['kind']>
    const [, name = '', digest = '', record, definition] = lexer.text.slice(0, -2).split(' ')
    const relation = decoded(name)
    if (RELATION.test(relation)) marks.push({ kind, relation, digest, record, definition })
  }
  return marks
}

function decoded(name: string): string {
  try {
    return decodeURIComponent(name)
  } catch {
    return '' // The port has not written this comment.
  }
}
