/** Splits the text of a query into statements. */
import { createCache } from '../../../base/core/cache.ts'
import { outlineSql, type SqlToken } from '../../../sql/outline.ts'
import { splitAtSemicolons } from '../../../sql/statements.ts'
import { type LockCall, readLockCalls, splitSettings } from '../locks/lock-statement.ts'
import { type Command, readCommand } from './commands.ts'

export interface Statement {
  /** The statement with its leading comments, which may hold hints. */
  readonly sql: string
  /** Offset of `sql` in the query's text, for positions in errors. */
  readonly offset: number
  readonly command: Command
  /** The highest number of a parameter: `$3` makes three. */
  readonly parameters: number
  /** Calls of advisory lock functions, which the session makes itself. */
  readonly lockCalls: readonly LockCall[]
  /** A query that changes settings before the locks are taken. */
  readonly settingSql?: string
}

const KEPT_CHARACTERS_MAX = 8_192
const kept = createCache<readonly Statement[]>(1_024, 1 << 20)

/** Returns no statement for a text that is empty. @throws SessionError for a malformed command */
export function readStatements(text: string): readonly Statement[] {
  if (text.length > KEPT_CHARACTERS_MAX) return readAnew(text)
  let statements = kept.get(text)
  if (statements === undefined) kept.set(text, (statements = readAnew(text)))
  return statements
}

function readAnew(text: string): Statement[] {
  const statements: Statement[] = []
  let offset = 0
  for (const sql of splitAtSemicolons(text, 'duckdb')) {
    const { tokens } = outlineSql(sql)
    if (tokens.length > 0) {
      const command = readCommand(sql, tokens)
      const own = splitSettings(sql) ?? { sql }
      const lockCalls = command.kind === 'query' ? readLockCalls(own.sql, tokens) : []
      // The parameters in PREPARE get their values from EXECUTE.
      const parameters = command.kind === 'prepare' ? 0 : countParameters(tokens)
      statements.push({ ...own, offset, command, lockCalls, parameters })
    }
    offset += sql.length + 1
  }
  return statements
}

function countParameters(tokens: readonly SqlToken[]): number {
  let count = 0
  for (const { kind, text } of tokens)
    if (kind === 'mark' && text.startsWith('$')) count = Math.max(count, Number(text.slice(1, 6)))
  return count
}
