/** Functions of texts and bytes. */
import { sqlString } from '../../../../sql/quoting.ts'
import { DIALECT_HINT, isNegative } from '../../two-meanings.ts'
import { convert } from '../casts.ts'
import { NotPostgres } from '../context.ts'
import { fill, listSql } from '../sql-text.ts'
import { textOf } from '../text-forms.ts'
import { TEXT } from '../types.ts'
import { type Call, constantIn, type Rules, SAME } from './rule.ts'

/** PostgreSQL counts the positions before the first character; DuckDB counts from the end. */
function substring({ args, context }: Call): string {
  if (isNegative(args[1]))
    context.warns({
      message:
        'a negative start lies before the text, as in PostgreSQL; DuckDB counts from the end',
      hint: DIALECT_HINT,
    })
  if (Number(args[1].constant?.text) >= 1) return `substr(${listSql(args)})`
  const start = 'CASE WHEN $2 < 1 THEN 1 ELSE $2 END'
  const length = `CASE WHEN $2 >= 1 THEN $3 WHEN CAST($2 AS BIGINT) + $3 < 1 THEN 0 ELSE $2 + $3 - 1 END`
  const template = args.length > 2 ? `substr($1, ${start}, ${length})` : `substr($1, ${start})`
  return fill(template, ...args.map(({ sql }) => sql))
}

/** DuckDB splits at each character if the delimiter is empty, and has an empty field 0. */
function splitPart({ args, context }: Call): string {
  const [, delimiter, position] = args
  if (position.constant && Number(position.constant.text) === 0)
    context.differs('split_part() has no field 0', 'Count the fields from 1.')
  const mayBeEmpty = (delimiter.constant?.text ?? '') === ''
  const separator = mayBeEmpty ? "CASE WHEN $2 = '' THEN chr(0) ELSE $2 END" : '$2'
  return fill(`split_part($1, ${separator}, $3)`, ...args.map(({ sql }) => sql))
}

function concat({ name, args, context }: Call): string {
  return `${name}(${listSql(args.map((each) => textOf(each, context)))})`
}

const QUOTED = String.raw`coalesce(CASE WHEN contains($1, '\') THEN 'E''' ELSE '''' END || replace(replace($1, '\', '\\'), '''', '''''') || '''', 'NULL')`

function format(call: Call): string | null {
  const [pattern, ...values] = call.args
  const text = constantIn(call, pattern)
  if (text === null) return null
  if (values.length > 0 && /\{[^{}\n\r]*\}/.test(text) && !text.includes('%'))
    call.context.differs("format() fills {} only in DuckDB's SQL", `Use %s. ${DIALECT_HINT}`)
  let next = 0
  const parts = text.split(/(%(?:\d+\$)?.?)/s).map((part, at) => {
    if (at % 2 === 0 || part === '%%') return sqlString(at % 2 === 0 ? part : '%')
    const [, position, kind] = /^%(?:(\d+)\$)?([sL])$/.exec(part) ?? []
    next = position === undefined ? next + 1 : Number(position)
    const value = values[next - 1]
    if (kind === undefined) return null
    if (value === undefined) throw new NotPostgres(part)
    return fill(kind === 'L' ? QUOTED : '$1', textOf(value, call.context).sql)
  })
  return parts.includes(null) ? null : `concat(${parts.join(', ')})`
}

function byEncoding(templates: Readonly<Record<string, string>>): (call: Call) => string | null {
  return (call) => {
    const template = templates[constantIn(call, call.args[1], 'hex')?.toLowerCase() ?? '']
    return typeof template === 'string' ? fill(template, call.args[0].sql) : null
  }
}

/** Each piece is a word, or one other character. DuckDB has a capital ß, unlike PostgreSQL. */
const CAPITALIZED = `list_aggregate(list_transform(regexp_extract_all($1, '(?s)[\\pL\\p{Nd}\\p{Nl}]+|.|^$'),
  lambda word_: if(word_ ^@ 'ß', 'ß', upper(left(word_, 1))) || lower(substr(word_, 2))), 'string_agg', '')`

/** DuckDB has a capital ß. No text of PostgreSQL has a NUL. */
const UPPER = "replace(upper(replace($1, 'ß', chr(0))), chr(0), 'ß')"
const ALPHABET = 'abcdefghijklmnopqrstuvwxyz'
const ASCII_UPPER = `translate($1, '${ALPHABET}', '${ALPHABET.toUpperCase()}')`
export const ASCII_LOWER = `translate($1, '${ALPHABET.toUpperCase()}', '${ALPHABET}')`
const ASCII_CAPITALIZED = `list_aggregate(list_transform(regexp_extract_all($1, '(?s)[[:alnum:]]+|.|^$'),
  lambda word_: if(unicode(word_) > 127, word_, upper(left(word_, 1)) || lower(substr(word_, 2)))), 'string_agg', '')`

export const TEXT_RULES: Rules = {
  '|| (text,text|bytea,bytea)': SAME,
  '|| (anynonarray,text|text,anynonarray)': ({ args, context }) =>
    `(${args.map((each) => convert(each, TEXT, context).sql).join(' || ')})`,
  'concat concat_ws': concat,
  format,
  'ascii chr left repeat replace right translate starts_with strpos md5': SAME,
  'length char_length character_length bit_length (text)': SAME,
  'length octet_length (bytea)': 'octet_length($1)',
  'octet_length (text)': 'strlen($1)',
  '^@': 'starts_with($1, $2)',
  'position (text,text)': 'strpos($1, $2)',
  lower: ({ args, hasAsciiCase }) => fill(hasAsciiCase ? ASCII_LOWER : 'lower($1)', args[0].sql),
  upper: ({ args, hasAsciiCase }) => fill(hasAsciiCase ? ASCII_UPPER : UPPER, args[0].sql),
  initcap: ({ args, hasAsciiCase }) =>
    fill(hasAsciiCase ? ASCII_CAPITALIZED : CAPITALIZED, args[0].sql),
  // DuckDB keeps a letter and its accents together.
  reverse: "array_to_string(list_reverse(string_split($1, '')), '')",
  'substr substring (text,int4.*)': substring,
  'overlay (text,text,int4)': '(left($1, $3 - 1) || $2 || substr($1, $3 + length($2)))',
  'overlay (text,text,int4,int4)':
    '(left($1, $3 - 1) || $2 || substr($1, CASE WHEN $3 + $4 < 1 THEN 1 ELSE $3 + $4 END))',
  // DuckDB would trim all of Unicode's spaces.
  'btrim (text)': "trim($1, ' ')",
  'ltrim (text)': "ltrim($1, ' ')",
  'rtrim (text)': "rtrim($1, ' ')",
  'btrim (text,text)': 'trim($1, $2)',
  'ltrim rtrim (text,text)': SAME,
  'lpad rpad (text,int4)': ({ name, args }) => `${name}(${listSql(args)}, ' ')`,
  'lpad rpad': ({ name, args: [text, length, padding] }) =>
    fill(
      `CASE WHEN $3 = '' AND $2 > length($1) THEN $1 ELSE ${name}($1, $2, $3) END`,
      ...[text.sql, length.sql, padding.sql],
    ),
  split_part: splitPart,
  'string_to_array (text,text)':
    "CASE WHEN $1 = '' THEN [] ELSE string_split($1, CASE WHEN $2 = '' THEN chr(0) ELSE coalesce($2, '') END) END",
  sha256: 'from_hex(sha256($1))',
  encode: byEncoding({
    hex: 'lower(hex($1))',
    base64: String.raw`regexp_replace(to_base64($1), '[^=]{76}', '\0' || chr(10), 'g')`,
  }),
  decode: byEncoding({ hex: 'from_hex($1)', base64: 'from_base64($1)' }),
  gen_random_uuid: SAME,
}
