/** Reads json, which keeps its text, and jsonb, which PostgreSQL normalizes. */
import { parseJson } from '../../../base/json-fields.ts'
import { SessionError } from '../../../postgres-protocol/session-error.ts'
import { unsupported, wrongSyntax } from './input-errors.ts'
import { plainNumeric } from './number-reader.ts'

/** Limit for the digits that exponents add to one value: `1e100000` is a short text. */
const ADDED_DIGITS_MAX = 1 << 20
const DEPTH_MAX = 1_000
/** Matches an escaped backslash, a surrogate pair, or (as a group) half of a pair. */
const SURROGATES = /\\\\|\\ud[89ab]..\\ud[c-f]..|(\\ud[89a-f])/gi
const NUMBER_OR_WORD = /[\w.+-]+/y

/** @throws SessionError */
export function jsonText(text: string): string {
  checkSyntax(text)
  if (hasLoneSurrogate(text))
    throw unsupported('json', text, 'Write both halves of each surrogate pair.')
  return text
}

/**
 * Returns the text that PostgreSQL prints for a jsonb.
 * @throws SessionError
 */
export function jsonbText(text: string): string {
  checkSyntax(text)
  if (hasLoneSurrogate(text)) throw wrongSyntax('json', text)
  return new JsonbPrinter(text).value(0)
}

function checkSyntax(text: string): void {
  if (parseJson(text) === undefined) throw wrongSyntax('json', text)
}

function hasLoneSurrogate(text: string): boolean {
  return (
    text.includes('\\u') && [...text.matchAll(SURROGATES)].some(([, half]) => half !== undefined)
  )
}

/** Walks a text that is valid JSON. The result of `JSON.parse` would lack the numbers' digits. */
class JsonbPrinter {
  readonly #text: string
  #at = 0
  #addedDigits = 0

  constructor(text: string) {
    this.#text = text
  }

  value(depth: number): string {
    if (depth > DEPTH_MAX)
      throw unsupported('json', this.#text, `Nest at most ${DEPTH_MAX} levels.`)
    const first = this.#peek()
    if (first === '"') return JSON.stringify(this.#string())
    if (first === '[') return `[${this.#members(']', () => this.value(depth + 1)).join(', ')}]`
    if (first !== '{') return this.#numberOrWord()
    // The last of several values for a key wins.
    const fields = new Map(this.#members('}', () => [this.#string(), this.value(depth + 1)]))
    const sorted = [...fields].sort(([one], [other]) => compareKeys(one, other))
    return `{${sorted.map(([key, value]) => `${JSON.stringify(key)}: ${value}`).join(', ')}}`
  }

  /** Skips blanks and separators, and returns the next character. */
  #peek(): string {
    while (' \t\n\r,:'.includes(this.#text[this.#at] as string)) this.#at++
    return this.#text[this.#at] as string
  }

  #members<Member>(end: string, read: () => Member): Member[] {
    const members: Member[] = []
    this.#at++
    while (this.#peek() !== end) members.push(read())
    this.#at++
    return members
  }

  #string(): string {
    const text = this.#text
    const start = ++this.#at
    while (text[this.#at] !== '"') this.#at += text[this.#at] === '\\' ? 2 : 1
    const written = text.slice(start, this.#at++)
    if (!written.includes('\\')) return written
    const value = JSON.parse(`"${written}"`) as string
    if (!value.includes('\0')) return value
    throw new SessionError('22P05', 'unsupported Unicode escape sequence', {
      detail: '\\u0000 cannot be converted to text.',
    })
  }

  #numberOrWord(): string {
    NUMBER_OR_WORD.lastIndex = this.#at
    const [written] = NUMBER_OR_WORD.exec(this.#text) as RegExpExecArray
    this.#at += written.length
    if (/^[tfn]|^[\d.]+$/.test(written)) return written
    const number = plainNumeric(written)
    this.#addedDigits += number.length - written.length
    if (this.#addedDigits > ADDED_DIGITS_MAX)
      throw unsupported('json', this.#text, 'Write numbers with large exponents as strings.')
    return number
  }
}

/** Orders keys by their length in UTF-8, then by their bytes. */
function compareKeys(one: string, other: string): number {
  const bytes = Buffer.byteLength(one)
  const difference = bytes - Buffer.byteLength(other)
  if (difference !== 0) return difference
  if (bytes === one.length) return one < other ? -1 : 1
  return Buffer.compare(Buffer.from(one), Buffer.from(other))
}
