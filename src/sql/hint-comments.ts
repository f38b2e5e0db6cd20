/**
 * Reads route hints from the comments of a statement. Any client can put them before its first
 * word or right after it:
 *
 *     /*+ rdb: zone=eu-west/r1, max-staleness=5s, strategy=peak-ewma *\/ SELECT …
 *     SELECT /*+ rdb: local-only *\/ …
 *
 * Hints in other places are errors, because an ignored hint is worse than none. The same text in
 * strings, quoted names and other comments is no hint.
 *
 * The scanner follows the lexical rules that PostgreSQL and DuckDB share: nested comments, doubled
 * quotes, E'…' with backslashes, $tag$ … $tag$. There are no strings before the first word, so text
 * in a string can never become a hint, even on a server with other rules.
 */
import { MeshError } from '../base/errors.ts'
import { decodeHints, type RouteHints, NO_HINTS } from './hints.ts'

export interface HintComments {
  /** The hints after `rdb:`, in source order. */
  readonly texts: readonly string[]
  /** Indexes of these comments. */
  readonly starts: readonly number[]
  /** Index of the first hint in a wrong place, or null. */
  readonly strayAt: number | null
}

const NONE: HintComments = Object.freeze({ texts: [], starts: [], strayAt: null })

const anywhere = /\/\*\+\s*rdb:/
const opening = /\/\*\+\s*rdb:/y
const whiteSpace = /\s/

const code = {
  tab: 9,
  newline: 10,
  carriageReturn: 13,
  space: 32,
  doubleQuote: 34,
  dollar: 36,
  quote: 39,
  star: 42,
  plus: 43,
  dash: 45,
  slash: 47,
  backslash: 92,
  underscore: 95,
} as const
const asciiEnd = 128

/**
 * Combines the hints of a statement and its request. Later comments override earlier ones, and the
 * request overrides all comments. Within one comment, hints must not contradict each other.
 * @throws MeshError ERR_OPTION_INVALID
 */
export function readHints(sql: string, requestHints: Partial<RouteHints>): RouteHints {
  const { texts, strayAt } = findHintComments(sql)
  if (strayAt !== null)
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `the hint at character ${strayAt + 1} is in the middle of the statement, where hints are not read`,
      {
        nextStep:
          'Put /*+ rdb: … */ at the beginning of the statement, or right after its first word: SELECT /*+ rdb: … */ ….',
        details: { started: 'no', position: strayAt },
      },
    )
  let hints = NO_HINTS
  for (const text of texts) hints = { ...hints, ...decodeHints(text) }
  return { ...hints, ...requestHints }
}

/**
 * Refuses hints in a statement of a transaction, which always runs where the transaction began.
 * @throws MeshError ERR_OPTION_INVALID
 */
export function refuseHints(sql: string): void {
  const { texts, strayAt } = findHintComments(sql)
  if (texts.length === 0 && strayAt === null) return
  throw new MeshError(
    'ERR_OPTION_INVALID',
    'a statement of a transaction cannot have hints: it runs where the transaction began',
    {
      nextStep:
        'Give the hints to the begin: route, priority or session in the options of transaction(), or --route.',
      details: { started: 'no' },
    },
  )
}

/**
 * Takes linear time. It compares characters, because a regular expression at each word took 0.1 s
 * for a statement that fills a frame.
 */
export function findHintComments(sql: string): HintComments {
  // Nearly all statements have no hints: leave early.
  if (!sql.includes('/*+') || !anywhere.test(sql)) return NONE
  const texts: string[] = []
  const starts: number[] = []
  let tokens = 0
  for (let at = 0; at < sql.length;) {
    const next = skipSpace(sql, at)
    if (next > at) {
      at = next
      continue
    }
    if (isComment(sql, at)) {
      const end = endOfComment(sql, at)
      // The comment is not closed. The engine will report that.
      if (end === null) break
      const textAt = textOfHint(sql, at)
      if (textAt !== null) {
        texts.push(sql.slice(textAt, end - 2))
        starts.push(at)
      }
      at = end
      continue
    }
    // After the first word and its comments, no more hints are read.
    if (tokens++ > 0 || !isNameStart(sql.charCodeAt(at)))
      return { texts, starts, strayAt: findStray(sql, at) }
    at = endOfWord(sql, at)
  }
  return { texts, starts, strayAt: null }
}

/** Index of the next hint outside of strings, quoted names and other comments. */
function findStray(sql: string, from: number): number | null {
  for (let at = from; at < sql.length;) {
    const first = sql.charCodeAt(at)
    if (isNameStart(first)) at = endOfWord(sql, at)
    else if (first === code.quote) at = behind(sql, "'", at + 1)
    // A doubled quote counts as the end of one string and the start of the next.
    else if (first === code.doubleQuote) at = behind(sql, '"', at + 1)
    else if (first === code.dollar) at = endOfDollarQuote(sql, at)
    else if (isLineComment(sql, at)) at = endOfLine(sql, at)
    else if (isComment(sql, at)) {
      const end = endOfComment(sql, at)
      if (end === null) return null
      if (textOfHint(sql, at) !== null) return at
      at = end
    } else at++
  }
  return null
}

/** Index after white space, or after a line comment. */
function skipSpace(sql: string, at: number): number {
  if (isLineComment(sql, at)) return endOfLine(sql, at)
  while (at < sql.length && isSpace(sql.charCodeAt(at))) at++
  return at
}

function isLineComment(sql: string, at: number): boolean {
  return sql.charCodeAt(at) === code.dash && sql.charCodeAt(at + 1) === code.dash
}

function endOfLine(sql: string, from: number): number {
  let at = from
  while (
    at < sql.length &&
    sql.charCodeAt(at) !== code.newline &&
    sql.charCodeAt(at) !== code.carriageReturn
  )
    at++
  return at
}

function isComment(sql: string, at: number): boolean {
  return sql.charCodeAt(at) === code.slash && sql.charCodeAt(at + 1) === code.star
}

/** Index after the comment, or null if it is not closed. */
function endOfComment(sql: string, from: number): number | null {
  let depth = 1
  for (let at = from + 2; at < sql.length; at++) {
    if (sql.charCodeAt(at) === code.star && sql.charCodeAt(at + 1) === code.slash) depth--
    else if (isComment(sql, at)) depth++
    else continue
    at++
    if (depth === 0) return at + 1
  }
  return null
}

/** Index of the hint's first word, or null for other comments. */
function textOfHint(sql: string, commentAt: number): number | null {
  if (sql.charCodeAt(commentAt + 2) !== code.plus) return null
  opening.lastIndex = commentAt
  return opening.test(sql) ? opening.lastIndex : null
}

/** An unclosed quote reaches to the end. A dollar without a tag is an ordinary character. */
function endOfDollarQuote(sql: string, from: number): number {
  const end = isTagStart(sql.charCodeAt(from + 1)) ? endOfTag(sql, from + 2) : from + 1
  return sql.charCodeAt(end) === code.dollar
    ? behind(sql, sql.slice(from, end + 1), end + 1)
    : from + 1
}

function endOfTag(sql: string, from: number): number {
  let at = from
  while (at < sql.length && isTagPart(sql.charCodeAt(at))) at++
  return at
}

/** Index after a name, or after a string with escapes if the name is its prefix. */
function endOfWord(sql: string, from: number): number {
  let at = from + 1
  while (at < sql.length && (isTagPart(sql.charCodeAt(at)) || sql.charCodeAt(at) === code.dollar))
    at++
  const isEscapePrefix =
    at === from + 1 && (sql[from] === 'e' || sql[from] === 'E') && sql.charCodeAt(at) === code.quote
  return isEscapePrefix ? endOfEscaped(sql, at + 1) : at
}

/** Index after E'…'. `from` is the index after the first quote. */
function endOfEscaped(sql: string, from: number): number {
  for (let at = from; at < sql.length; at++) {
    const character = sql.charCodeAt(at)
    if (character === code.backslash) at++
    else if (character === code.quote) {
      if (sql.charCodeAt(at + 1) !== code.quote) return at + 1
      at++
    }
  }
  return sql.length
}

function behind(sql: string, text: string, from: number): number {
  const at = sql.indexOf(text, from)
  return at < 0 ? sql.length : at + text.length
}

function isSpace(character: number): boolean {
  return (
    character === code.space ||
    (character >= code.tab && character <= code.carriageReturn) ||
    (character >= asciiEnd && whiteSpace.test(String.fromCharCode(character)))
  )
}

function isNameStart(character: number): boolean {
  return isTagStart(character) && (character < asciiEnd || !isSpace(character))
}

function isTagStart(character: number): boolean {
  return (
    (character >= 97 && character <= 122) ||
    (character >= 65 && character <= 90) ||
    character === code.underscore ||
    character >= asciiEnd
  )
}

function isTagPart(character: number): boolean {
  return isTagStart(character) || (character >= 48 && character <= 57)
}
