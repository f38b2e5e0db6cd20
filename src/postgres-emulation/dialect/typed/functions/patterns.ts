/** LIKE, SIMILAR TO and regular expressions. */
import { sqlString } from '../../../../sql/quoting.ts'
import { DIALECT_HINT } from '../../two-meanings.ts'
import type { Context } from '../context.ts'
import { fill, refusalSql } from '../sql-text.ts'
import { spellingOf, TEXT, type Value } from '../types.ts'
import { mayMatchNothing, type Regex, regexOf, regexOfSimilar } from './regex.ts'
import { type Call, constantIn, type Rules } from './rule.ts'
import { ASCII_LOWER } from './texts.ts'

/** Writes the operator `~~` or one of its three relatives. */
export function likeSql(
  operator: string,
  hasAsciiCase: boolean,
  text: Value,
  pattern: Value,
  escape?: Value,
): string {
  if (hasAsciiCase && operator.endsWith('*')) {
    const lower = (value: Value): Value => ({ ...value, sql: fill(ASCII_LOWER, value.sql) })
    if (escape === undefined || /^[^a-z]?$/i.test(escape.constant?.text ?? 'a'))
      return likeSql(operator.slice(0, -1), false, lower(text), lower(pattern), escape)
    // The escape may be a letter, whose case counts. No text of PostgreSQL has a NUL.
    const template = String.raw`CASE WHEN $2 = '\' THEN $1 WHEN $2 = '' THEN replace($1, '\', '\\') ELSE
      replace(replace(replace(replace(replace($1, $2 || $2, chr(0)), $2 || '\', '\'), '\', '\\'), $2, '\'), chr(0), '\' || $2) END`
    return likeSql(operator, true, text, {
      sql: fill(template, pattern.sql, escape.sql),
      type: TEXT,
    })
  }
  const keyword = `${operator.startsWith('!') ? 'NOT ' : ''}${operator.endsWith('*') ? 'I' : ''}LIKE`
  // DuckDB is faster without ESCAPE.
  const isPlain = escape === undefined && pattern.constant?.text.includes('\\') === false
  return `(${text.sql} ${keyword} ${pattern.sql}${isPlain ? '' : ` ESCAPE ${escape?.sql ?? "'\\'"}`})`
}

function like({ name, args: [text, pattern], context, hasAsciiCase }: Call): string {
  // Frameworks escape only these three characters. Any other backslash may be meant as itself.
  if (pattern.constant?.text.replaceAll(/\\[\\%_]/g, '').includes('\\') === true)
    context.warns({
      message:
        'a backslash in LIKE escapes the next character, as in PostgreSQL; DuckDB matches it',
      hint: DIALECT_HINT,
    })
  return likeSql(name, hasAsciiCase, text, pattern)
}

function checkBoundaries({ constant }: Value, context: Context): void {
  if (/\\b/i.test(constant?.text.replaceAll('\\\\', '') ?? ''))
    context.differs(
      'DuckDB reads \\b as the edge of a word, and PostgreSQL as a backspace',
      String.raw`Write (^|\W) or (\W|$).`,
    )
}

function matches({ name, args: [text, pattern], context, hasAsciiCase }: Call): string {
  const [ignoresCase, constant] = [name.endsWith('*'), spellingOf(pattern)]
  const regex = typeof constant === 'string' ? regexOf(constant, ignoresCase, hasAsciiCase) : null
  checkBoundaries(pattern, context)
  if (typeof constant === 'string' && regex === null)
    context.differs(
      'DuckDB lacks a part of this regular expression',
      'Write it without lookaheads, references and flags.',
    )
  const refusal = refusalSql('a computed regular expression with classes, flags or escaped letters')
  const unlike = String.raw`\\[^d[:punct:]]|\[[:.=]|\(\?[^:]|^\*{3}${ignoresCase ? '|[[:^ascii:]]' : ''}`
  const checked = `CASE WHEN regexp_matches($1, '${unlike}') THEN ${refusal} ELSE $1 END`
  const given = constant === undefined ? fill(checked, pattern.sql) : pattern.sql
  const source = regex === null ? `${given}, 's${ignoresCase ? 'i' : ''}'` : sqlString(regex.source)
  const sql = `regexp_matches(${text.sql}, ${source})`
  return name.startsWith('!') ? `(NOT ${sql})` : sql
}

interface Search extends Regex {
  readonly isGlobal: boolean
}

/** Reads the pattern of a function that depends on where a match ends; null if that may differ. */
function searchOf(
  call: Call,
  flagsAt: number,
  isRepeated = false,
  skipsEmpty = false,
): Search | null {
  checkBoundaries(call.args[1], call.context)
  const given = call.args[flagsAt]
  const [pattern, flags] = [
    constantIn(call, call.args[1], 'x'),
    given ? constantIn(call, given) : '',
  ]
  if (pattern === null || flags === null || !/^[gi]*$/.test(flags)) return null
  const [regex, isGlobal] = [
    regexOf(pattern, flags.includes('i'), call.hasAsciiCase),
    flags.includes('g'),
  ]
  if (regex?.hasSameExtent !== true) return null
  return (isGlobal || isRepeated) && !skipsEmpty && mayMatchNothing(pattern)
    ? null
    : { ...regex, isGlobal }
}

function replace(call: Call): string | null {
  const [text, , replacement] = call.args
  // An empty match that is replaced by nothing does not show.
  const search = searchOf(call, 3, false, replacement.constant?.text === '')
  if (search === null) return null
  const refusal = refusalSql('a computed replacement with a backslash')
  const escaped = replacement.constant?.text.replaceAll(
    /\\([1-9&\\]?)/g,
    (written, next: string) => {
      if (next === '&') return '\\0'
      if (next === '') return '\\\\'
      return Number(next) > search.groups ? '' : written
    },
  )
  const groups = '123456789'.slice(0, search.groups)
  const rewrite =
    escaped === undefined
      ? fill(
          String.raw`CASE WHEN regexp_matches($1, '\\([^\\${groups}]|$)') THEN ${refusal} ELSE $1 END`,
          replacement.sql,
        )
      : sqlString(escaped)
  const options = search.isGlobal ? ", 'g'" : ''
  return `regexp_replace(${text.sql}, ${sqlString(search.source)}, ${rewrite}${options})`
}

/** Returns a list of all matches, or of the first. Each is a list of its groups, or of itself. */
function allMatches(call: Call): string | null {
  const search = searchOf(call, 2)
  if (search === null) return null
  const names = Array.from({ length: search.groups }, (_, at) => `'g${at}'`)
  const [groups, items] =
    names.length === 0
      ? ['0', 'match_']
      : [`[${names.join(', ')}]`, names.map((name) => `struct_extract(match_, ${name})`).join(', ')]
  const found = `regexp_extract_all(${call.args[0].sql}, ${sqlString(search.source)}, ${groups})`
  const lists = `list_transform(${found}, lambda match_: [${items}])`
  if (call.name === 'regexp_match') return `${lists}[1]`
  return search.isGlobal ? lists : `${lists}[1:1]`
}

export const PATTERN_RULES: Rules = {
  'regexp_matches regexp_match': allMatches,
  '~~ !~~ ~~* !~~* (text,text)': like,
  '~ !~ ~* !~* (text,text)': matches,
  'similar_to_escape (text)': (call) => {
    const pattern = constantIn(call, call.args[0])
    const text = pattern === null ? null : regexOfSimilar(pattern)
    return text === null ? null : { sql: sqlString(text), type: TEXT, constant: { text } }
  },
  'regexp_replace (text,text,text(,text)?)': replace,
  'substring (text,text)': (call) => {
    const search = searchOf(call, 2)
    if (search === null) return null
    const group = Math.min(search.groups, 1)
    return `regexp_extract_all(${call.args[0].sql}, ${sqlString(search.source)}, ${group})[1]`
  },
  'regexp_split_to_array regexp_split_to_table': (call) => {
    const search = searchOf(call, 2, true)
    // DuckDB searches the rest of the text anew, so that `^` would match again.
    if (search === null || /(?<!\[)\^|\\A/.test(search.source)) return null
    return `string_split_regex(${call.args[0].sql}, ${sqlString(search.source)})`
  },
}
