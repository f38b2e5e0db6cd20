/** Counts the rows that an UPDATE is about to change. DuckDB's estimate can be far too high. */
import duckdb from '@duckdb/node-bindings'
import { SqlLexer } from '../../../sql/lexer.ts'
import type { Statement } from '../../engine.ts'
import { bindParameters } from '../parameters/bind-parameters.ts'
import { runStatement, strings } from '../raw-database.ts'

/**
 * Counts up to `limit`, on a connection that is closed afterwards. Returns null for any other
 * statement, and if the condition fails there.
 */
export async function countUpdatedRows(
  connection: duckdb.Connection,
  { sql, parameters }: Statement,
  limit: number,
): Promise<number | null> {
  const { WITH, UPDATE, SET, FROM, WHERE = 'true' } = clausesOf(sql)
  if (UPDATE === undefined || SET === undefined) return null
  // The unused query keeps all parameters in their order, and is never bound.
  const unused = `(WITH unused AS (SELECT ${SET}) SELECT 1)`
  const sources = [UPDATE, unused, ...(FROM === undefined ? [] : [FROM])]
  const rows = `SELECT 1 FROM ${sources.join()} WHERE ${WHERE} LIMIT ${limit}`
  const start = WITH === undefined ? '' : `WITH ${WITH}`
  let prepared: duckdb.PreparedStatement | undefined
  try {
    await runStatement(connection, 'BEGIN TRANSACTION READ ONLY')
    prepared = await duckdb.prepare(connection, `${start} SELECT count(*) FROM (${rows})`)
    bindParameters(prepared, parameters)
    return Number(await strings(await duckdb.execute_prepared(prepared)))
  } catch {
    return null // The statement gets its error when it runs.
  } finally {
    if (prepared !== undefined) duckdb.destroy_prepare_sync(prepared)
  }
}

/** Returns the text of each clause by its keyword; nothing for an upsert or a MERGE. */
function clausesOf(sql: string): Partial<Record<string, string>> {
  const clauses: Record<string, string> = {}
  const lexer = new SqlLexer(sql, 'duckdb')
  let [name, start, depth, before] = ['', 0, 0, '']
  for (; lexer.next() !== null && !lexer.isMark(';'); before = lexer.keyword) {
    depth += Number(lexer.isMark('(')) - Number(lexer.isMark(')'))
    const word = depth === 0 && before !== 'DISTINCT' ? lexer.keyword : ''
    if (word === 'INTO') return {}
    const isClause =
      word === 'WITH' ? name === '' : /^(?:UPDATE|SET|FROM|WHERE|RETURNING)$/.test(word)
    if (isClause) [name, start] = [word, lexer.end]
    else clauses[name] = sql.slice(start, lexer.end)
  }
  return clauses
}
