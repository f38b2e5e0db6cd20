/**
 * Shortens a long statement for the parser, without changing what it says about reading and
 * writing. Statements get long by their data: lists of values, rows to insert, texts. The parser
 * takes a second and 100 MB for 100,000 values.
 *
 * Long texts become empty. Of items of a list that are alike but for their literals the first few
 * stay.
 */

/** No more than this many arguments are required by any syntax: NULLIF takes two. */
const ALIKE_MAX = 8
const TEXT_CHARACTERS_MAX = 32

const SPACE = /(?:\s|--[^\n]*)+/y
const WORD = /[\p{L}_\u0080-\uffff][\p{L}\p{N}_$\u0080-\uffff]*/uy
const NUMBER = /(?:\d[\d_]*\.?\d*|\.\d+)(?:e[+-]?\d+)?\w*/iy
const SIGNED_NUMBER = /[+-]\s*(?:\d[\d_]*\.?\d*|\.\d+)(?:e[+-]?\d+)?\w*/iy
const PARAMETER = /\$\d+/y
const DOLLAR_QUOTE = /\$(?:[\p{L}_][\p{L}\p{N}_]*)?\$/uy
const OPERATOR = /(?:(?!--|\/\*)[^\s\w'"$()[\],;\u0080-\uffff])+/y
const VALUE_WORD = /^(?:null|true|false|default)$/i
/** What literals look like when items are compared. */
const LITERAL = '0'

export interface ShortenedStatement {
  readonly sql: string
  /** Position in the original statement of one in the shortened. */
  readonly originOf: (position: number) => number
}

interface Item {
  start: number
  end: number
}

/** Items between commas, in one pair of brackets. */
interface List {
  itemStart: number
  readonly last: Item
  alike: number
}

export function shortenStatement(sql: string): ShortenedStatement {
  const tokens: string[] = []
  const shapes: string[] = []
  const origins: number[] = []
  const newList = (): List => ({
    itemStart: tokens.length,
    last: { start: 0, end: 0 },
    alike: 0,
  })
  let list = newList()
  const outer: List[] = []
  let at = 0
  const add = (token: string, shape = token): void => {
    tokens.push(token)
    shapes.push(shape)
    origins.push(at)
  }
  const endItem = (): void => {
    const { itemStart, last } = list
    const length = tokens.length - itemStart
    let isAlike = length === last.end - last.start
    for (let index = 0; isAlike && index < length; index++)
      isAlike = shapes[itemStart + index] === shapes[last.start + index]
    list.alike = isAlike ? list.alike + 1 : 0
    if (list.alike >= ALIKE_MAX) {
      tokens.length = shapes.length = origins.length = itemStart
      return
    }
    last.start = itemStart
    last.end = tokens.length
  }
  while (at < sql.length) {
    const end = endOfSpace(sql, at)
    if (end > at) {
      at = end
      continue
    }
    const character = sql.charAt(at)
    if (character === ',') {
      endItem()
      list.itemStart = tokens.length
      add(character)
      at++
    } else if (character === '(' || character === '[') {
      add(character)
      outer.push(list)
      list = newList()
      at++
    } else if (character === ')' || character === ']') {
      endItem()
      list = outer.pop() ?? newList()
      add(character)
      at++
    } else at = addToken(sql, at, shapes.at(-1), add)
  }
  return { sql: tokens.join(' '), originOf: (position) => originOf(tokens, origins, position) }
}

function originOf(tokens: readonly string[], origins: readonly number[], position: number): number {
  let start = 0
  for (const [index, token] of tokens.entries()) {
    if (position <= start + token.length) return (origins[index] as number) + position - start
    start += token.length + 1
  }
  return position
}

/** White space and comments, which nest. */
function endOfSpace(sql: string, start: number): number {
  let at = matchEnd(SPACE, sql, start)
  while (sql.startsWith('/*', at)) {
    let depth = 0
    do {
      const open = sql.indexOf('/*', at)
      const close = sql.indexOf('*/', at)
      if (close < 0) return sql.length
      const isOpen = open >= 0 && open < close
      depth += isOpen ? 1 : -1
      at = (isOpen ? open : close) + 2
    } while (depth > 0)
    at = matchEnd(SPACE, sql, at)
  }
  return at
}

/** Returns its end. */
function addToken(
  sql: string,
  at: number,
  before: string | undefined,
  add: (token: string, shape?: string) => void,
): number {
  const character = sql.charAt(at)
  if (character === "'") return addText(sql, at, at, add)
  if (character === '"') {
    const end = endOfQuoted(sql, at + 1, '"')
    add(sql.slice(at, end))
    return end
  }
  if (character === '$') {
    const parameter = matchEnd(PARAMETER, sql, at)
    const opened = matchEnd(DOLLAR_QUOTE, sql, at)
    if (opened > at) {
      const tag = sql.slice(at, opened)
      const close = sql.indexOf(tag, opened)
      add("''", LITERAL)
      return close < 0 ? sql.length : close + tag.length
    }
    const end = Math.max(parameter, at + 1)
    add(sql.slice(at, end), LITERAL)
    return end
  }
  const isValue = before === ',' || before === '(' || before === '['
  const number = Math.max(
    matchEnd(NUMBER, sql, at),
    isValue ? matchEnd(SIGNED_NUMBER, sql, at) : at,
  )
  if (number > at) {
    add(sql.slice(at, number), LITERAL)
    return number
  }
  const word = matchEnd(WORD, sql, at)
  if (word > at) {
    const text = sql.slice(at, word)
    // Prefixes such as E'…' and U&'…' stand right before the quote.
    if (/^[ebxn]$/i.test(text) && sql[word] === "'") return addText(sql, at, word, add)
    if (/^u$/i.test(text) && sql.startsWith("&'", word)) return addText(sql, at, word + 1, add)
    add(text, VALUE_WORD.test(text) ? LITERAL : text)
    return word
  }
  const end = Math.max(matchEnd(OPERATOR, sql, at), at + 1)
  add(sql.slice(at, end))
  return end
}

/** A text whose prefix starts at `start`, and whose quote is at `quote`. */
function addText(
  sql: string,
  start: number,
  quote: number,
  add: (token: string, shape?: string) => void,
): number {
  const prefix = sql.slice(start, quote)
  const end = endOfQuoted(sql, quote + 1, "'", /^e$/i.test(prefix))
  add(end - quote > TEXT_CHARACTERS_MAX ? `${prefix}''` : sql.slice(start, end), prefix + LITERAL)
  return end
}

/** Behind the closing quote; a doubled one is part of the text. */
function endOfQuoted(sql: string, start: number, quote: string, hasEscapes = false): number {
  let at = start
  for (;;) {
    const close = sql.indexOf(quote, at)
    if (close < 0) return sql.length
    const isDoubled = sql[close + 1] === quote
    if (!hasEscapes) {
      if (!isDoubled) return close + 1
      at = close + 2
      continue
    }
    let backslashes = 0
    while (close - backslashes > start && sql[close - backslashes - 1] === '\\') backslashes++
    if (backslashes % 2 === 1) at = close + 1
    else if (isDoubled) at = close + 2
    else return close + 1
  }
}

/** `at` if nothing matches there. */
function matchEnd(pattern: RegExp, sql: string, at: number): number {
  pattern.lastIndex = at
  return pattern.test(sql) ? pattern.lastIndex : at
}
