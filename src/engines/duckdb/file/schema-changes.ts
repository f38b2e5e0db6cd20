/** Finds out what a write needs besides DuckDB's log to survive a kill. */
import { outlineSql, type SqlToken } from '../../../sql/outline.ts'
import { firstWord } from '../../../sql/statements.ts'
import type { EngineRequest } from '../../engine.ts'
import { explainPrefix } from '../statements/statement-policy.ts'

/**
 * - `rows`: the log has the values.
 * - `schema`: the log has the statement, which earlier versions of DuckDB often cannot replay.
 * - `computed`: a replay would compute a column again, with other results for chance, the clock and
 *   the caller's time zone.
 */
export type WriteKind = 'rows' | 'schema' | 'computed'

const SCHEMA_WORDS: ReadonlySet<string> = new Set(['CREATE', 'ALTER', 'DROP', 'COMMENT'])
/** Words before a parenthesis that call no function. */
const NO_CALL =
  /^(?:USING|DEFAULT|CAST|TRY_CAST|COALESCE|NULLIF|VARCHAR|VARYING|CHAR|DECIMAL|NUMERIC|TIMESTAMP|IN|AND|OR|NOT|WHEN|THEN|ELSE)$/
const CLOCK = /^(?:CURRENT_|LOCALTIME)/

export function kindOfWrite({ sql, timeZone }: Pick<EngineRequest, 'sql' | 'timeZone'>): WriteKind {
  const first = firstWord(sql, 'duckdb')
  if (first !== 'ALTER' && first !== 'EXPLAIN') return SCHEMA_WORDS.has(first) ? 'schema' : 'rows'
  const all = outlineSql(sql).tokens
  const tokens = all.slice(explainPrefix(all))
  const verb = tokens[0]?.text ?? ''
  if (verb !== 'ALTER') return SCHEMA_WORDS.has(verb) ? 'schema' : 'rows'
  const indexOf = (word: string): number =>
    tokens.findIndex(({ kind, text }) => kind === 'word' && text === word)
  const has = (word: string): boolean => indexOf(word) !== -1
  const isFilled = has('ADD') && has('DEFAULT')
  if ((timeZone ?? 'UTC') !== 'UTC' && (has('TYPE') || isFilled)) return 'computed'
  if (has('USING')) return mayVary(tokens.slice(indexOf('USING'))) ? 'computed' : 'schema'
  // DuckDB fills a plain new column by an UPDATE, whose values it logs. With IF NOT EXISTS or NOT
  // NULL it does not.
  return isFilled && has('NOT') && mayVary(tokens.slice(indexOf('DEFAULT'))) ? 'computed' : 'schema'
}

/** Whether a statement makes a temporary object, which never reaches the log. */
export function isTemporary(sql: string): boolean {
  const words = outlineSql(sql)
    .tokens.slice(0, 4)
    .map(({ text }) => text)
  return /^CREATE (?:OR REPLACE )?TEMP(?:ORARY)?(?: |$)/.test(words.join(' '))
}

/** Any call counts, because a macro can have any name. */
function mayVary(tokens: readonly SqlToken[]): boolean {
  return tokens.some(({ kind, text }, at) => {
    const isCall = tokens[at + 1]?.text === '('
    if (kind === 'name') return isCall
    return kind === 'word' && (isCall ? !NO_CALL.test(text) : CLOCK.test(text))
  })
}
