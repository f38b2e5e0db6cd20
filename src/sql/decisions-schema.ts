/** The schema in which a DuckDB database keeps the decisions of transactions across databases. */
import { MeshError } from '../base/errors.ts'
import { SqlLexer } from './lexer.ts'
import { nameValue, stringValue } from './quoting.ts'

export const DECISIONS_SCHEMA = 'reedbase_transactions'

/** Finds the name, and the quotes that can spell it with escapes or in pieces. */
const mayName = new RegExp(String.raw`${DECISIONS_SCHEMA}|\be'|'[^\S\n\r]*(?:[\n\r]|--)`, 'i')

/**
 * Refuses a client's statement that names the schema. A string is a name before a dot, and after
 * the word SCHEMA; elsewhere, it may filter a list of tables.
 * @throws MeshError ERR_SQL
 */
export function refuseDecisionsSchema(sql: string): void {
  if (!mayName.test(sql)) return
  const lexer = new SqlLexer(sql, 'duckdb')
  let isAboutSchemas = false
  let kind = lexer.next()
  while (kind !== null) {
    const { text, start } = lexer
    const isString = kind === 'string'
    const name = isString ? stringValue(text) : kind === 'name' ? nameValue(text) : text
    isAboutSchemas ||= lexer.keyword === 'SCHEMA'
    kind = lexer.next()
    if (
      name?.toLowerCase() === DECISIONS_SCHEMA &&
      (!isString || isAboutSchemas || lexer.isMark('.'))
    )
      throw new MeshError('ERR_SQL', `the schema ${DECISIONS_SCHEMA} belongs to the mesh`, {
        nextStep: 'Use another name. rdb transactions lists the transactions in doubt.',
        details: { kind: 'Permission', position: start, started: 'no' },
      })
  }
}
