/** Splits the text of a query into statements. */
import { outlineSql, type SqlToken } from '../../../../sql/outline.ts'
import { type Command, readCommand } from './commands.ts'

export interface Statement {
  /** With the comments in front of it, which may hold hints. */
  readonly sql: string
  /** Characters of the query's text in front of `sql`, for positions in errors. */
  readonly offset: number
  readonly command: Command
  /** The highest number of a parameter: `$3` makes three. */
  readonly parameters: number
}

/** Returns no statement for a text that is empty. @throws SessionError for a malformed command */
export function readStatements(text: string): Statement[] {
  const { tokens } = outlineSql(text)
  const statements: Statement[] = []
  let offset = 0
  let own: SqlToken[] = []
  const end = (at: number): void => {
    const sql = text.slice(offset, at)
    if (own.length > 0) {
      const command = readCommand(sql, own)
      statements.push({ sql, offset, command, parameters: countParameters(sql, own) })
    }
    own = []
    offset = at + 1
  }
  for (const token of tokens) {
    if (token.kind === 'mark' && token.text === ';') end(token.start)
    else own.push({ ...token, start: token.start - offset })
  }
  end(text.length)
  return statements
}

function countParameters(sql: string, tokens: readonly SqlToken[]): number {
  let count = 0
  if (!sql.includes('$')) return count
  for (const { kind, text, start } of tokens) {
    if (kind !== 'mark' || text !== '$') continue
    const number = /^\$(\d{1,5})/.exec(sql.slice(start, start + 6))?.[1]
    count = Math.max(count, Number(number ?? 0))
  }
  return count
}
