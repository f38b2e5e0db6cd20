/** LIKE, SIMILAR TO and regular expressions. */
import { sqlString } from '../../../../../sql/quoting.ts'
import { fill, refusalSql } from '../sql-text.ts'
import { TEXT, type Value } from '../types.ts'
import { mayMatchNothing, type Regex, regexOf, regexOfSimilar } from './regex.ts'
import { type Call, constantIn, type Rules } from './rule.ts'

/** Writes the operator `~~` or one of its three relatives. */
export function likeSql(operator: string, text: Value, pattern: Value, escape?: Value): string {
  const keyword = `${operator.startsWith('!') ? 'NOT ' : ''}${operator.endsWith('*') ? 'I' : ''}LIKE`
  // DuckDB is faster without ESCAPE.
  const isPlain = escape === undefined && pattern.constant?.includes('\\') === false
  return `(${text.sql} ${keyword} ${pattern.sql}${isPlain ? '' : ` ESCAPE ${escape?.sql ?? "'\\'"}`})`
}

function matches({ name, args: [text, pattern], context }: Call): string {
  const [ignoresCase, { constant }] = [name.endsWith('*'), pattern]
  const regex = typeof constant === 'string' ? regexOf(constant, ignoresCase) : null
  if (typeof constant === 'string' && regex === null)
    context.differs('DuckDB reads this regular expression by the rules of RE2')
  const refusal = refusalSql('a computed regular expression with classes or options')
  const checked = String.raw`CASE WHEN regexp_matches($1, '\\[a-ce-zA-CE-Z0-9]|\[[:.=]|\(\?[^:]') THEN ${refusal} ELSE $1 END`
  const given = constant === undefined ? fill(checked, pattern.sql) : pattern.sql
  const source = regex === null ? `${given}, 's${ignoresCase ? 'i' : ''}'` : sqlString(regex.source)
  const sql = `regexp_matches(${text.sql}, ${source})`
  return name.startsWith('!') ? `(NOT ${sql})` : sql
}

interface Search extends Regex {
  readonly isGlobal: boolean
}

/** Reads the pattern of a function that depends on where a match ends; null if that may differ. */
function searchOf(call: Call, flagsAt: number, isRepeated = false): Search | null {
  const given = call.args[flagsAt]
  const [pattern, flags] = [
    constantIn(call, call.args[1], 'x'),
    given ? constantIn(call, given) : '',
  ]
  if (pattern === null || flags === null || !/^[gi]*$/.test(flags)) return null
  const [regex, isGlobal] = [regexOf(pattern, flags.includes('i')), flags.includes('g')]
  if (regex?.hasSameExtent !== true) return null
  return (isGlobal || isRepeated) && mayMatchNothing(pattern) ? null : { ...regex, isGlobal }
}

function replace(call: Call): string | null {
  const [text, , replacement] = call.args
  const search = searchOf(call, 3)
  if (search === null) return null
  const refusal = refusalSql('a computed replacement with a backslash')
  const escaped = replacement.constant?.replaceAll(/\\([1-9&\\]?)/g, (written, next: string) => {
    if (next === '&') return '\\0'
    if (next === '') return '\\\\'
    return Number(next) > search.groups ? '' : written
  })
  const rewrite =
    escaped === undefined
      ? fill(`CASE WHEN contains($1, '\\') THEN ${refusal} ELSE $1 END`, replacement.sql)
      : sqlString(escaped)
  const options = search.isGlobal ? ", 'g'" : ''
  return `regexp_replace(${text.sql}, ${sqlString(search.source)}, ${rewrite}${options})`
}

export const PATTERN_RULES: Rules = {
  '~~ !~~ ~~* !~~* (text,text)': ({ name, args: [text, pattern] }) => likeSql(name, text, pattern),
  '~ !~ ~* !~* (text,text)': matches,
  'similar_to_escape (text)': (call) => {
    const pattern = constantIn(call, call.args[0])
    const constant = pattern === null ? null : regexOfSimilar(pattern)
    return constant === null ? null : { sql: sqlString(constant), type: TEXT, constant }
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
