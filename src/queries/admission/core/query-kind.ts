import { SqlLexer } from '../../../sql/lexer.ts'

const kindCharactersMax = 256

/**
 * Names the kind of a query, so that queries of one kind take about as long: the start of its text
 * without literals. A wrong guess only blurs the long-term service times, so no parser is needed.
 * The length and the work are bounded.
 */
export function queryKind(database: string, sql: string): string {
  if (last.sql === sql && last.database === database) return last.kind
  const kind = findKind(database, sql)
  last = { database, sql, kind }
  return kind
}

/** The same statement often comes many times in a row. */
let last = { database: '', sql: '', kind: ':' }

function findKind(database: string, sql: string): string {
  const text = sql.slice(0, 2 * kindCharactersMax)
  const lexer = new SqlLexer(text, 'duckdb')
  let head = ''
  let from = 0
  for (let kind = lexer.next(); kind !== null; kind = lexer.next()) {
    if (kind !== 'string' && kind !== 'number') continue
    head += `${text.slice(from, lexer.start)}?`
    from = lexer.end
  }
  head = (head + text.slice(from)).replace(/\s+/g, ' ')
  return `${database}:${head.slice(0, kindCharactersMax)}`
}
