/** Translates PostgreSQL's regular expressions for RE2, which DuckDB uses. */
import { otherCases } from './letter-cases.ts'

interface Letters {
  readonly ignoresCase: boolean
  /** Whether only ASCII has letters, as under the collation "C". */
  readonly isAscii: boolean
}

export interface Regex {
  readonly source: string
  readonly groups: number
  /**
   * Whether both find the same part of a text. PostgreSQL takes the longest match, and RE2 the one
   * that the pattern prefers.
   */
  readonly hasSameExtent: boolean
}

/** RE2 has no name for the signs that count as letters, such as the vowels of Indic scripts. */
const SIGNS = Array.from({ length: 0xd800 }, (_, code) => String.fromCharCode(code))
  .join('')
  .match(/(?:(?!\p{L})\p{Alphabetic})+/gu)
  ?.map((run) => `${run[0]}-${run.at(-1)}`)
const LETTERS = `\\pL${SIGNS?.join('')}`
const SPACES = String.raw`\s\v\x{1680}\x{2000}-\x{2006}\x{2008}-\x{200a}\x{2028}\x{2029}\x{205f}\x{3000}`
/** RE2's own classes hold only ASCII. */
const CLASSES: Readonly<Record<string, string>> = {
  '\\d': '0-9',
  '\\w': `${LETTERS}\\p{Nd}_`,
  '\\s': SPACES,
  '[:digit:]': '0-9',
  '[:xdigit:]': '0-9a-fA-F',
  '[:alpha:]': LETTERS,
  '[:alnum:]': `${LETTERS}\\p{Nd}`,
  '[:upper:]': '\\p{Lu}\\p{Lt}',
  '[:lower:]': '\\p{Ll}',
  '[:space:]': SPACES,
  '[:ascii:]': '[:ascii:]',
}
/** Matches one token of a regular expression. */
const TOKEN =
  // An unclosed bracket takes the rest of the pattern, so that rest is scanned only once.
  // eslint-disable-next-line regexp/no-super-linear-move
  /\[\^?\]?(?:\[:\w+:\]|\\.|[^\]\\])*(?:\]|\\?$)|\\u[\da-f]{4}|\\.|\(\?.|\{\d+(?:,\d*)?\}|./gisu
const CLASS_ITEM = /\[:\w+:\]|\[[.=]|\\u[\da-f]{4}|\\.|./gisu
const QUANTIFIER = /^(?:[*+?]|\{.+)$/

function character(token: string): string | null {
  if (/^\\u.{4}$/.test(token)) return `\\x{${token.slice(2)}}`
  if (token.startsWith('\\')) return /^\\(?:[afnrtv]|[ -/:-@[-`{-~])$/.test(token) ? token : null
  return Array.from(token).length === 1 ? token : null
}

function classOf(token: string, { ignoresCase, isAscii }: Letters): string | undefined {
  const name = ignoresCase && /^\[:(?:upp|low)er:\]$/.test(token) ? '[:alpha:]' : token
  if (!isAscii || !(name in CLASSES)) return CLASSES[name]
  return name === '\\s' ? '[:space:]' : name
}

const CONTROLS: Readonly<Record<string, number>> = { a: 7, t: 9, n: 10, v: 11, f: 12, r: 13 }

function codeOf(token: string): number {
  if (token.startsWith('\\u')) return Number.parseInt(token.slice(2), 16)
  if (token.startsWith('\\')) return CONTROLS[token.slice(1)] ?? token.charCodeAt(1)
  return token.codePointAt(0) ?? 0
}

/** Returns the letters that the items of a bracket match only because case is ignored. */
function otherCasesIn(items: readonly string[], { ignoresCase, isAscii }: Letters): string {
  let others = ''
  for (let at = 0; ignoresCase && at < items.length; at++) {
    const first = items[at] as string
    if (first in CLASSES) continue
    if (items[at + 1] === '-' && at + 2 < items.length) at += 2
    others += otherCases(
      codeOf(first),
      Math.min(codeOf(items[at] as string), isAscii ? 127 : Infinity),
    )
  }
  return others
}

function translated(token: string, letters: Letters): string | null {
  if (token === '(?:' || token === '\\A' || QUANTIFIER.test(token)) return token
  if (token === '\\Z') return '\\z'
  if (/^\\[dws]$/i.test(token))
    return `[${token === token.toLowerCase() ? '' : '^'}${classOf(token.toLowerCase(), letters)}]`
  if (!token.startsWith('[')) {
    const own = character(token)
    const others = own === null ? '' : otherCasesIn([token], letters)
    return others === '' ? own : `[${own}${others}]`
  }
  if (!token.endsWith(']')) return null
  const start = token.startsWith('[^') ? '[^' : '['
  const written = token.slice(start.length, -1).match(CLASS_ITEM) ?? []
  const items = written.map((item) => classOf(item, letters) ?? character(item))
  if (items.includes(null)) return null
  // A hyphen at the end must not begin a range with the added letters.
  if (items.at(-1) === '-') items.splice(-1, 1, '\\-')
  return `${start}${items.join('')}${otherCasesIn(written, letters)}]`
}

/** The pattern is letters and ends with optional ones, as in `^https?://(www\.)?`. */
const OPTIONAL_WORD = /^\^?(?:(\w)\?(?!\1)[:/ -]|[\w:/ -])*\((?:\?:)?(?:[\w:/ -]|\\\.)+\)\?$/

/** Whether no two branches, and no two counts of a group, can match at one place. */
function isUnambiguous(tokens: readonly string[]): boolean {
  if (OPTIONAL_WORD.test(tokens.join(''))) return true
  const repeatsGroup = tokens.some(
    (token, at) =>
      QUANTIFIER.test(token) && (QUANTIFIER.test(tokens[at - 1] ?? '') || tokens[at - 1] === ')'),
  )
  if (repeatsGroup || !tokens.includes('|')) return !repeatsGroup
  if (tokens.join('') === String.raw`^\s+|\s+$`) return true
  const starts = tokens.flatMap((token, at) => {
    if (token.startsWith('(') || !/^[(|]/.test(tokens[at - 1] ?? '|')) return []
    const isLiteral = /^(?:[^\\^$.|)[]|\\\W)$/u.test(token) && !/^[*?{]/.test(tokens[at + 1] ?? '')
    return isLiteral ? token.slice(-1).toLowerCase() : ''
  })
  return !starts.includes('') && new Set(starts).size === starts.length
}

/** Returns null for a pattern with anything that RE2 lacks or reads otherwise. */
export function regexOf(pattern: string, ignoresCase: boolean, isAscii: boolean): Regex | null {
  if (pattern.startsWith('(?i)')) return regexOf(pattern.slice(4), true, isAscii)
  const tokens: readonly string[] = pattern.match(TOKEN) ?? []
  const parts = tokens.map((token) => translated(token, { ignoresCase, isAscii }))
  if (parts.includes(null) || pattern.startsWith('***')) return null
  // In a branch, RE2 widens [sS] and [kK] by `ſ` and the Kelvin sign. No text has a surrogate.
  const exact = tokens.includes('|')
    ? parts.map((part) => part?.replace(/^\[(ss|kk)\]$/i, '[$1\\x{d800}]'))
    : parts
  return {
    source: `(?s)${exact.join('')}`,
    groups: tokens.filter((token) => token === '(').length,
    hasSameExtent: isUnambiguous(tokens),
  }
}

/** Whether the pattern can match no characters at all. The engines then go on at other places. */
export function mayMatchNothing(pattern: string): boolean {
  const kinds = (pattern.replace(/^\(\?i\)/, '').match(TOKEN) ?? []).map((token) => {
    if (/^(?:[*?]|\{0.*)$/.test(token)) return '?'
    if (/^(?:[()$^+]|\(\?:|\\[AZ]|\{.+)$/.test(token)) return ''
    return token === '|' ? token : 'x'
  })
  return kinds.join('').replaceAll('x?', '').split('|').includes('')
}

/** Converts a pattern of SIMILAR TO to one of PostgreSQL's regular expressions; null if unusual. */
export function regexOfSimilar(pattern: string): string | null {
  if (pattern.includes('\\"')) return null
  const body = pattern.replaceAll(TOKEN, (token) => {
    if (/^[.^$]$/.test(token)) return `\\${token}`
    return { '%': '.*', _: '.', '(': '(?:' }[token] ?? token
  })
  return `^(?:${body})$`
}
