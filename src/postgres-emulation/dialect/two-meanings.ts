/** Finds the texts that PostgreSQL and DuckDB both accept, and read differently. */
import type { QueryValue } from '../../query-protocol/core/query-value.ts'
import { SqlLexer } from '../../sql/lexer.ts'
import type { Difference } from './typed/context.ts'
import type { Value } from './typed/types.ts'

export const DIALECT_HINT = "For DuckDB's own SQL, SET reedbase.dialect = 'duckdb'."

/** Whether a position is written with a minus sign. */
export function isNegative({ constant, sql }: Value): boolean {
  return Number(constant?.text) < 0 || /^(?:CAST\()*\(?-/.test(sql)
}

/** Matches up to 20 tokens of an outline, or groups of them in parentheses. */
const TOKENS = String.raw`(?:[^() ]+ |\( [^()]{0,200}\) ){1,20}?`
const castTo = (type: string): RegExp => new RegExp(String.raw`:: ${type} (?!\()| as ${type} \)`)

type Meaning = readonly [outline: RegExp, message: string]

const MEANINGS: readonly Meaning[] = [
  [
    / (?:i?like|!?~~\*?) (?:(?:\S+ (?:\|\||,)|any|all|concat|lower|upper|array|[([]) ){0,20}'\\x?' (?!(?:\|\| \S+ |\) ){0,20}escape )/,
    'a backslash in LIKE is an ordinary character',
  ],
  [/[\w")\]]\[ (?:(?:\S+ )?: )?- /, 'a negative subscript counts from the end'],
  [
    new RegExp(String.raw` substr(?:ing)? \( ${TOKENS}(?:,|from) - `),
    'a negative start counts from the end of the text',
  ],
  [
    /'\.' (?:::|as) (?:int[248]?|integer|smallint|bigint) /,
    'a text with a fraction is rounded to an integer',
  ],
  [castTo('float'), 'float has 4 bytes'],
  [castTo('(?:numeric|decimal)'), 'numeric has 3 decimal places'],
  [/'\\x'/, '\\x stands before one byte only'],
  [
    new RegExp(String.raw` (?:extract|date_part) \( (?!epoch )${TOKENS}\) / \d+ `),
    'a field of a date is an integer, whose quotient has no fraction',
  ],
]
/** The port translates these even in DuckDB's SQL, if PostgreSQL's parser accepts the statement. */
const UNLESS_RESPELLED: readonly Meaning[] = [
  [/ !?~ '/, '~ must match the whole text'],
  [/ similar to /, 'SIMILAR TO takes a regular expression'],
]
const MAY_MATCH = /[\\[~]|like|substr|float|numeric|decimal|extract|date_part|similar|\$|\d'/i

function stringOutline(text: string): string {
  if (/^(?:e?')?\\+x[\da-f]{4,}'?$/i.test(text)) return String.raw`'\x'`
  if (/^'?[-+]?\d*\.0*[1-9]\d*'?$/.test(text)) return "'.'"
  if (/^'epoch'$/i.test(text)) return 'epoch'
  return text.includes('\\') ? String.raw`'\'` : "''"
}

/** Returns the tokens with spaces between them, without the contents of quotes. */
function outlineOf(sql: string, values: readonly QueryValue[]): string {
  const lexer = new SqlLexer(sql, 'duckdb')
  let outline = ''
  for (let end = 0, before = ''; lexer.next() !== null; end = lexer.end) {
    const { kind, text } = lexer
    const string =
      kind === 'parameter' ? values[Number(text.slice(1)) - 1] : kind === 'string' && text
    // A subscript stays attached to its array, unlike a list.
    const isSubscript = text === '[' && lexer.start === end && before !== 'array'
    before =
      typeof string === 'string'
        ? stringOutline(string)
        : kind === 'name'
          ? '""'
          : text.toLowerCase()
    outline += isSubscript ? before : ` ${before}`
  }
  return `${outline} `
}

/** Returns the warnings for a statement that runs as DuckDB's SQL, perhaps unintentionally. */
export function twoMeaningsIn(
  sql: string,
  values: readonly QueryValue[],
  isRespelled: boolean,
): Difference[] {
  if (!MAY_MATCH.test(sql)) return []
  const outline = outlineOf(sql, values)
  return [...MEANINGS, ...(isRespelled ? [] : UNLESS_RESPELLED)]
    .filter(([pattern]) => pattern.test(outline))
    .map(([, meaning]) => inOwnSql(meaning))
}

export function inOwnSql(meaning: string): Difference {
  return {
    message: `this statement runs as DuckDB's SQL, in which ${meaning}`,
    hint: `Use only PostgreSQL's syntax and functions. ${DIALECT_HINT}`,
  }
}
