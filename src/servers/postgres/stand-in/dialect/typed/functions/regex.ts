/** Translates PostgreSQL's regular expressions for RE2, which DuckDB uses. */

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
const TOKEN = /\[\^?\]?(?:\[:\w+:\]|\\.|[^\]\\])*\]|\\u[\da-f]{4}|\\.|\(\?.|\{\d+,?\d*\}|./gisu
const CLASS_ITEM = /\[:\w+:\]|\[[.=]|\\u[\da-f]{4}|\\.|./gisu
const QUANTIFIER = /^(?:[*+?]|\{.+)$/

function character(token: string): string | null {
  if (/^\\u.{4}$/.test(token)) return `\\x{${token.slice(2)}}`
  if (token.startsWith('\\')) return /^\\(?:[afnrtv]|[ -/:-@[-`{-~])$/.test(token) ? token : null
  return Array.from(token).length === 1 ? token : null
}

function translated(token: string): string | null {
  if (token === '(?:' || token === '\\A' || QUANTIFIER.test(token)) return token
  if (token === '\\Z') return '\\z'
  if (/^\\[dws]$/i.test(token))
    return `[${token === token.toLowerCase() ? '' : '^'}${CLASSES[token.toLowerCase()]}]`
  if (!token.startsWith('[')) return character(token)
  const items = (token.slice(1, -1).match(CLASS_ITEM) ?? []).map(
    (item) => CLASSES[item] ?? character(item),
  )
  return items.includes(null) ? null : `[${items.join('')}]`
}

/** Whether no two branches, and no two counts of a group, can match at one place. */
function isUnambiguous(tokens: readonly string[]): boolean {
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
export function regexOf(pattern: string, ignoresCase: boolean): Regex | null {
  if (pattern.startsWith('(?i)')) return regexOf(pattern.slice(4), true)
  const tokens: readonly string[] = pattern.match(TOKEN) ?? []
  const parts = tokens.map(translated)
  if (parts.includes(null) || pattern.startsWith('***')) return null
  return {
    source: `(?s${ignoresCase ? 'i' : ''})${parts.join('')}`,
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
