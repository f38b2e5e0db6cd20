/**
 * Shortens a long statement for the parser, without changing whether it reads or writes. Statements
 * get long by their data: lists of values, rows to insert, strings. The parser takes a second and
 * 100 MB for 100,000 values.
 *
 * Long strings become empty. When list items differ only in their literals, the first few stay.
 */
import { SqlLexer } from '../../../sql/lexer.ts'

/** No more than this many arguments are required by any syntax: NULLIF takes two. */
const ALIKE_MAX = 8
const TEXT_CHARACTERS_MAX = 32

const VALUE_WORD = /^(?:null|true|false|default)$/i
const SIGNS: ReadonlySet<string | undefined> = new Set(['+', '-'])
const BEFORE_ITEM: ReadonlySet<string | undefined> = new Set([',', '(', '['])
/** Placeholder for a literal when items are compared. */
const LITERAL = '0'

export interface ShortenedStatement {
  readonly sql: string
  /** Maps a position in the shortened statement to the original. */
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
  const lexer = new SqlLexer(sql, 'postgres')
  const add = (token: string, shape = token): void => {
    tokens.push(token)
    shapes.push(shape)
    origins.push(lexer.start)
  }
  const addNumber = (number: string): void => {
    // The sign of an item belongs to its literal, so that 1 and -1 are alike.
    const isSigned = SIGNS.has(shapes.at(-1)) && BEFORE_ITEM.has(shapes.at(-2))
    if (isSigned) {
      tokens[tokens.length - 1] += number
      shapes[shapes.length - 1] = LITERAL
    } else add(number, LITERAL)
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
  while (lexer.next() !== null) {
    const { kind, text } = lexer
    if (text === ',') {
      endItem()
      list.itemStart = tokens.length
      add(text)
    } else if (text === '(' || text === '[') {
      add(text)
      outer.push(list)
      list = newList()
    } else if (text === ')' || text === ']') {
      endItem()
      list = outer.pop() ?? newList()
      add(text)
    } else if (kind === 'number') addNumber(text)
    else if (kind === 'string') {
      const prefix = text.startsWith('$') ? '' : text.slice(0, text.indexOf("'"))
      const isLong = text.length - prefix.length > TEXT_CHARACTERS_MAX
      add(isLong ? `${prefix}''` : text, prefix + LITERAL)
    } else add(text, kind === 'parameter' || VALUE_WORD.test(text) ? LITERAL : text)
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
