/**
 * A comment by which the port says that the last column of an INSERT's result has the IDs that a
 * sequence gave its rows. An engine that repeats the statement can then use the same IDs.
 */
import { SqlLexer } from './lexer.ts'
import { sqlIdentifier, sqlString } from './quoting.ts'

export interface DrawnColumn {
  readonly column: string
  readonly sequence: string
}

const MARK = /\n\/\*reedbase:drawn (\w+) ([\w.]+)\*\//

/** Returns the end for the statement; nothing for names that would need quotes. */
export function drawnMark({ column, sequence }: DrawnColumn): string {
  const mark = `\n/*reedbase:drawn ${column} ${sequence}*/`
  return MARK.exec(mark)?.[0] === mark ? mark : ''
}

/** Reads only what follows the last string and the last column of the result. */
export function readDrawnMark(sql: string): DrawnColumn | null {
  const [, column, sequence = ''] =
    MARK.exec(sql.slice(Math.max(sql.lastIndexOf("'"), sql.lastIndexOf(' AS ')))) ?? []
  return column === undefined ? null : { column, sequence }
}

/** Adds an ID to each row of `INSERT INTO t (…) VALUES`. Returns any other text as it is. */
export function withIds(sql: string, drawn: DrawnColumn, ids: readonly bigint[]): string {
  const column = sqlIdentifier(drawn.column)
  // Only a transaction that uses a sequence writes its state to the log.
  const values = ids.map((id) => `if(nextval(${sqlString(drawn.sequence)}) IS NULL, NULL, ${id})`)
  const lexer = new SqlLexer(sql, 'duckdb')
  /** The closing parentheses of the list of columns, and of each row. */
  const ends: number[] = []
  for (let depth = 0; lexer.next() !== null;) {
    depth += Number(lexer.isMark('(')) - Number(lexer.isMark(')'))
    if (depth > 0) continue
    if (['WITH', 'ON', 'RETURNING'].includes(lexer.keyword)) break
    if (lexer.isMark(')')) ends.push(lexer.start)
    if (lexer.keyword === 'DEFAULT' && ids.length === 1)
      return (
        sql.slice(0, lexer.start) +
        sql.slice(lexer.end).replace('VALUES', `(${column}) VALUES (${values[0]})`)
      )
  }
  if (ids.length === 0 || ends.length !== ids.length + 1) return sql
  const parts = [column, ...values].map(
    (added, at) => `${sql.slice(ends[at - 1], ends[at])}, ${added}`,
  )
  return parts.join('') + sql.slice(ends.at(-1))
}
