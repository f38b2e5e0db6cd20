/**
 * Gives statements that differ only in their literals and comments one text, so that they are
 * analysed once. That text is SQL of the same kind, and is never sent to a server.
 */
import { dependsOnStringSetting, SqlLexer } from '../../../sql/lexer.ts'
import { MOMENT } from './code-text.ts'

/** In other commands a string may be code, or the value of a setting. */
const COMMAND = /^(?:SELECT|WITH|VALUES|INSERT|UPDATE|DELETE|MERGE|BEGIN|COMMIT|ROLLBACK)$/
/** The strings of these functions name settings or hold SQL. An escape could spell such a name. */
const TAKES_STRINGS = /set_config|current_setting|crosstab|connectby|xpath_table|u&|\0/i
/** A function may run such a string. */
const SETS = /\bset\b/i
const DECIMAL = /^[\d.]+$/
const CHARACTERS_MAX = 64 << 10
const RECENT_MAX = 1_024
const RECENT_CHARACTERS_MAX = 1 << 20

/** A statement is looked up several times on its way. */
const recent = new Map<string, string>()
let recentCharacters = 0

/** Returns the text itself if one of its values may matter. */
export function withoutValues(sql: string): string {
  if (sql.length > CHARACTERS_MAX) return sql
  let shared = recent.get(sql)
  if (shared !== undefined) return shared
  if (recent.size >= RECENT_MAX || recentCharacters > RECENT_CHARACTERS_MAX) {
    recent.clear()
    recentCharacters = 0
  }
  recentCharacters += sql.length
  recent.set(sql, (shared = blankValues(sql) ?? sql))
  return shared
}

function blankValues(sql: string): string | null {
  if (dependsOnStringSetting(sql) || TAKES_STRINGS.test(sql)) return null
  const lexer = new SqlLexer(sql, 'postgres')
  let [shared, copied, isFirst] = ['', 0, true]
  while (lexer.nextWithComments() !== null) {
    const { kind } = lexer
    if (!lexer.isClosed) return null
    if (kind !== 'comment') {
      if (isFirst && !COMMAND.test(lexer.keyword)) return null
      isFirst = lexer.isMark(';')
    }
    if (kind === 'string' && (MOMENT.test(lexer.text) || SETS.test(lexer.text))) return null
    const blank = blankFor(lexer)
    if (blank === null) continue
    shared += sql.slice(copied, lexer.start) + blank
    copied = lexer.end
  }
  shared += sql.slice(copied)
  return shared.length > CHARACTERS_MAX ? null : shared
}

/** Null keeps the token. Spaces keep a replacement from joining its neighbours. */
function blankFor(token: SqlLexer): string | null {
  if (token.kind === 'comment') return ' '
  if (token.kind === 'number') return DECIMAL.test(token.text) ? ' 1 ' : null
  return token.kind === 'string' && token.text.startsWith("'") ? " '' " : null
}
