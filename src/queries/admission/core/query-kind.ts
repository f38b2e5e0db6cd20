const kindCharactersMax = 256
const literals = /'(?:[^']|'')*'|\b\d+(?:\.\d+)?\b/g
const spaces = /\s+/g

/**
 * Names the kind of a query, so that queries of one kind take about as long: the start of its text
 * without literals. A wrong guess only blurs the long-term service times, so a pattern is enough:
 * the lexer takes twice as long. The length and the work are bounded.
 */
export function queryKind(database: string, sql: string): string {
  if (last.sql === sql && last.database === database) return last.kind
  const kind = findKind(database, sql)
  last = { database, sql, kind }
  return kind
}

/** Caches the last result, because a statement often comes many times in a row. */
let last = { database: '', sql: '', kind: ':' }

function findKind(database: string, sql: string): string {
  const head = sql
    .slice(0, 2 * kindCharactersMax)
    .replace(literals, '?')
    .replace(spaces, ' ')
  return `${database}:${head.slice(0, kindCharactersMax)}`
}
