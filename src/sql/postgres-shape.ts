/**
 * Statements for PostgreSQL that differ only in their literals and comments have one shape, and are
 * analysed once. Whoever learns something about a shape keeps it in a `WeakMap`, so that the bound
 * on the shapes holds for all of it.
 */
import { createCache } from '../base/core/cache.ts'
import { RecentMap } from '../base/core/recent-map.ts'
import { dependsOnStringSetting, SqlLexer } from './lexer.ts'

export interface Shape {
  /** SQL of the same kind, which is never sent. It keeps its values if one of them may matter. */
  readonly text: string
}

/** Words that the server reads as a time, by the clock of the transaction. */
export const MOMENT = /\b(?:now|today|tomorrow|yesterday)\b/i
/** In other commands a string may be code, or the value of a setting. */
const COMMAND = /^(?:SELECT|WITH|VALUES|INSERT|UPDATE|DELETE|MERGE|BEGIN|COMMIT|ROLLBACK)$/
/** The strings of these functions name settings or hold SQL. An escape could spell such a name. */
const TAKES_STRINGS = /set_config|current_setting|crosstab|connectby|xpath_table|u&/i
/** Matches a string that names a time, or that a function may run as SQL. */
const MATTERS = new RegExp(`${MOMENT.source}|\\bset\\b|${TAKES_STRINGS.source}`, 'i')
/** One statement without quotes, comments and lists of numbers, which needs no lexer. */
const PLAIN = /^(?:SELECT|UPDATE|DELETE) (?:[\w .()*=<>+]|,(?! ?\d)){1,500};?$/i
const INTEGER = /\b\d+\b/g
const DECIMAL = /^[\d.]+$/
/** No syntax needs a longer list of literals. */
const LISTED_MAX = 4
const CHARACTERS_MAX = 64 << 10
const OUTLINE_CHARACTERS_MAX = 1_000
const VALUES = /'[^']*'|\b\d[\d., ]*/g
const RECENT_MAX = 16
/** Up to this length, scanning a text costs no more than searching the recent ones. */
const SHORT_CHARACTERS_MAX = 128

const shapes = createCache<Shape>(4_096, 4 << 20)
/** Long texts are kept apart, so that a bulk load displaces no other shape. */
const longShapes = createCache<Shape>(64, 8 << 20)
const takesStrings = perShape((text) => TAKES_STRINGS.test(text))
const outlineOfShape = perShape((text) =>
  // Copy the slice. Otherwise V8 would keep the whole long text in memory.
  text.slice(-OUTLINE_CHARACTERS_MAX).toLowerCase().split('').join('').replace(VALUES, '?'),
)
/** A statement is looked up several times on its way. Comparing costs less than a hash. */
const recent = Array.from({ length: RECENT_MAX }, () => ({ sql: '', shape: { text: '' } }))
/** A short text with parameters usually comes again unchanged. */
const withParameters = new RecentMap<string, Shape>(512)
let newest = 0
let lastLong: Shape = { text: '' }

export function shapeOf(sql: string): Shape {
  if (sql.length > CHARACTERS_MAX)
    return (lastLong = sql === lastLong.text ? lastLong : recordOf(sql, longShapes))
  const compared = sql.length > SHORT_CHARACTERS_MAX ? RECENT_MAX : 1
  for (let age = 0; age < compared; age++) {
    const known = recent[(newest + age) % RECENT_MAX]
    if (known?.sql === sql) return known.shape
  }
  const shape = compared === 1 && sql.includes('$1') ? scanOnce(sql) : scan(sql)
  recent[(newest = (newest || RECENT_MAX) - 1)] = { sql, shape }
  return shape
}

/** Returns the key of a statement's times, for any engine: its end, with `?` for each literal. */
export function outlineOf(sql: string): string {
  return outlineOfShape(shapeOf(sql))
}

/** Whether the SQL may have a string such as `'today'`. A name or a comment is no time. */
export function hasMomentString(sql: string): boolean {
  if (!MOMENT.test(sql)) return false
  // The session's encoding and settings decide where a string with a backslash ends.
  if (sql.includes('\\')) return true
  const lexer = new SqlLexer(sql, 'postgres')
  while (lexer.next() !== null) if (lexer.kind === 'string' && MOMENT.test(lexer.text)) return true
  return false
}

/** Returns a function that runs `analyse` once for each shape. */
export function perShape<Found>(analyse: (text: string) => Found): (shape: Shape) => Found {
  const known = new WeakMap<Shape, Found>()
  return (shape) => {
    let found = known.get(shape)
    if (found === undefined) known.set(shape, (found = analyse(shape.text)))
    return found
  }
}

function scanOnce(sql: string): Shape {
  let shape = withParameters.get(sql)
  if (shape === undefined) withParameters.set(sql, (shape = scan(sql)))
  return shape
}

function scan(sql: string): Shape {
  const shape = recordOf(withoutValues(sql) ?? sql)
  return takesStrings(shape) ? recordOf(sql) : shape
}

function recordOf(text: string, records = shapes): Shape {
  let shape = records.get(text)
  if (shape === undefined) records.set(text, (shape = { text }))
  return shape
}

function withoutValues(sql: string): string | null {
  if (PLAIN.test(sql)) return sql.replace(INTEGER, '1')
  if (dependsOnStringSetting(sql) || sql.includes('\0')) return null
  const lexer = new SqlLexer(sql, 'postgres')
  let [text, copied, isFirst, listed] = ['', 0, true, 0]
  while ((isFirst ? lexer.nextWithComments() : lexer.nextAfterNames()) !== null) {
    const { kind } = lexer
    if (!lexer.isClosed) return null
    if (kind !== 'comment') {
      if (isFirst && !COMMAND.test(lexer.keyword)) return null
      isFirst = lexer.isMark(';')
    }
    if (kind === 'string' && MATTERS.test(lexer.text)) return null
    const blank = blankFor(lexer)
    if (blank === null) continue
    const before = sql.slice(copied, lexer.start)
    listed = kind === 'comment' ? 0 : before === ',' || before === ', ' ? listed + 1 : 1
    if (listed <= LISTED_MAX) text += before + blank
    copied = lexer.end
  }
  text += sql.slice(copied)
  return text.length > CHARACTERS_MAX ? null : text
}

/** Null keeps the token. Spaces keep a replacement from joining its neighbours. */
function blankFor(token: SqlLexer): string | null {
  if (token.kind === 'comment') return ' '
  if (token.kind === 'number') return DECIMAL.test(token.text) ? ' 1 ' : null
  return token.kind === 'string' && token.text.startsWith("'") ? " '' " : null
}
