/** The schemas of a DuckDB database that clients neither see nor name. */
import { MeshError } from '../base/errors.ts'
import { SqlLexer } from './lexer.ts'
import { nameValue, stringValue } from './quoting.ts'

/** Holds the decisions of transactions across databases. */
export const DECISIONS_SCHEMA = 'reedbase_transactions'

/** Each session of the PostgreSQL port keeps its temporary tables in a schema with such a name. */
export const TEMPORARY_PATTERN = 'pg_temp_[0-9a-f]{16}'
/** Ends a statement whose temporary schemas the PostgreSQL port has checked. */
export const TEMPORARY_MARK = '\n/*reedbase:temporary*/'

const temporaryName = new RegExp(`^${TEMPORARY_PATTERN}$`, 'i')
/** Finds the names, and the quotes that can spell one with escapes or in pieces. */
const mayName = new RegExp(
  String.raw`${DECISIONS_SCHEMA}|pg_temp_|\be'|'[^\S\n\r]*(?:[\n\r]|--)`,
  'i',
)
/** DuckDB's functions that show values of a table, whose name they take as a string. */
export const READS_BY_NAME =
  /^(?:query_table|histogram(?:_values)?|duckdb_table_sample|pragma_storage_info)$/
const schemaInString = new RegExp(`(?<=^|\\.)${DECISIONS_SCHEMA}(?=\\.)|${TEMPORARY_PATTERN}`)

export function isTemporarySchema(name: string | undefined): boolean {
  return temporaryName.test(name ?? '')
}

/** Call it for statements of clients other than the PostgreSQL port. @throws MeshError ERR_SQL */
export function refuseForgedMark(sql: string): void {
  if (sql.includes(TEMPORARY_MARK)) refuseHiddenSchemas(sql, () => false)
}

/**
 * Refuses a client's statement that names a hidden schema. A string is a name before a dot, after
 * the word SCHEMA, and after a function such as `query_table`. Elsewhere, it may filter a list.
 * @param isOwn whether a temporary schema belongs to the client
 * @throws MeshError ERR_SQL
 */
export function refuseHiddenSchemas(
  sql: string,
  isOwn: (schema: string) => boolean = () => sql.endsWith(TEMPORARY_MARK),
): void {
  if (!mayName.test(sql)) return
  const lexer = new SqlLexer(sql, 'duckdb')
  let isAboutSchemas = false
  let readsByName = false
  let kind = lexer.next()
  while (kind !== null) {
    const { text, start } = lexer
    const isString = kind === 'string'
    const written = isString ? stringValue(text) : kind === 'name' ? nameValue(text) : text
    const whole = written?.toLowerCase() ?? ''
    readsByName ||= READS_BY_NAME.test(whole)
    const inner = readsByName ? schemaInString.exec(whole.replaceAll('"', ''))?.[0] : undefined
    const name = inner ?? whole
    isAboutSchemas ||= lexer.keyword === 'SCHEMA'
    kind = lexer.next()
    if (isString && inner === undefined && !isAboutSchemas && !lexer.isMark('.')) continue
    const details = { kind: 'Permission', position: start, started: 'no' } as const
    if (name === DECISIONS_SCHEMA)
      throw new MeshError('ERR_SQL', `the schema ${DECISIONS_SCHEMA} belongs to the mesh`, {
        nextStep: 'Use another name. rdb transactions lists the transactions in doubt.',
        details,
      })
    if (isTemporarySchema(name) && !isOwn(name))
      throw new MeshError('ERR_SQL', 'cannot access temporary tables of other sessions', {
        nextStep: 'Use a permanent table for rows that several sessions need.',
        details,
      })
  }
}
