/** Finds the first syntax error in JSON, which may be one value or a sequence of values. */
import { jsonTokens } from './json-tokens.ts'

export interface JsonFault {
  /** Counted from 1. */
  readonly line: number
  readonly what: string
}

export async function findFault(chunks: AsyncIterable<Buffer>): Promise<JsonFault | null> {
  const check = new JsonCheck()
  let line = 1
  let hasLines = false
  for await (const tokens of jsonTokens(chunks))
    for (const token of tokens) {
      if (token !== '\n') {
        const what = check.next(token)
        if (what !== null) return { line, what }
        continue
      }
      if (line === 1) hasLines = !check.isOpen
      if (hasLines && check.isOpen) return { line, what: 'the line ends in the middle of a record' }
      line++
    }
  return check.isOpen ? { line, what: 'the file ends in the middle of a value' } : null
}

/** The token that may come next. At the top level, values follow each other without commas. */
type Expected = 'value' | 'first value' | 'key' | 'first key' | 'colon' | 'comma'

interface Open {
  readonly close: ']' | '}'
  readonly keys: Set<string>
}

const SCALAR = /^(?:"[^]+"|""|-?\d[\d.eE+-]*|true|false|null|-?(?:nan|inf|infinity))$/i

/** Matches one half of an escaped surrogate pair such as \ud83d\ude00 without the other. */
const HALF_PAIR =
  /\\u[dD][89abAB][0-9a-fA-F]{2}(?!\\u[dD][c-fC-F])|(?<!\\u[dD][89abAB][0-9a-fA-F]{2})\\u[dD][c-fC-F]/

class JsonCheck {
  readonly #open: Open[] = []
  #expected: Expected = 'value'

  get isOpen(): boolean {
    return this.#open.length > 0
  }

  /** Returns what is wrong with the token, or null. */
  next(token: string): string | null {
    const inner = this.#open.at(-1)
    const expected = this.#expected
    if (token === inner?.close && /^first|comma/.test(expected)) {
      this.#open.pop()
      return this.#afterValue()
    }
    if (expected === 'comma' || expected === 'colon') {
      if (token !== (expected === 'comma' ? ',' : ':')) return misplaced(token, `a ${expected}`)
      this.#expected = expected === 'comma' && inner?.close === '}' ? 'key' : 'value'
      return null
    }
    if (expected === 'key' || expected === 'first key') {
      if (!/^".*"$/.test(token)) return misplaced(token, 'a key in quotes')
      if (inner?.keys.has(token) === true) return `the key ${token} occurs twice in an object`
      inner?.keys.add(token)
      this.#expected = 'colon'
      return null
    }
    if (token === '{' || token === '[') {
      this.#open.push({ close: token === '{' ? '}' : ']', keys: new Set() })
      this.#expected = token === '{' ? 'first key' : 'first value'
      return null
    }
    if (HALF_PAIR.test(token)) return `the text ${shorten(token)} has half of an escaped character`
    return SCALAR.test(token) ? this.#afterValue() : misplaced(token, 'a value')
  }

  #afterValue(): null {
    this.#expected = this.isOpen ? 'comma' : 'value'
    return null
  }
}

function misplaced(token: string, expected: string): string {
  return token === '"'
    ? 'a text has no closing quote'
    : `${shorten(token)} stands where ${expected} belongs`
}

function shorten(token: string): string {
  return token.length > 40 ? `${token.slice(0, 40)}…` : token
}
