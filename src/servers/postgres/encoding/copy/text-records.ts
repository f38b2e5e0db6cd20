/** Reads the text and CSV formats of COPY. */
import { StringDecoder } from 'node:string_decoder'
import { SessionError } from '../../engine-session/session-error.ts'
import type { CopyFormat } from './copy-format.ts'
import { type CopyRecord, RECORD_BYTES_MAX, type RecordReader } from './record-reader.ts'

export interface TextField {
  readonly text: string
  /** Whether the field was quoted. In CSV, a quoted field is not null. */
  readonly isQuoted: boolean
}

const END_OF_DATA = '\\.'

export class TextRecords implements RecordReader<TextField> {
  readonly #format: CopyFormat
  readonly #isCsv: boolean
  readonly #decoder = new StringDecoder('utf8')
  /** 1 at the code of each ASCII character that has a meaning in the format. */
  readonly #isSpecial = new Uint8Array(128)
  #fields: TextField[] = []
  #text = ''
  #bytes = 0
  #isQuoted = false
  #isInQuotes = false
  /** True after a character that may escape the next one. */
  #isEscaped = false
  #isAfterReturn = false
  #isOver = false
  #line = 1

  constructor(format: CopyFormat) {
    this.#format = format
    this.#isCsv = format.kind === 'csv'
    const marks = this.#isCsv ? [format.quote, format.escape] : ['\\']
    for (const char of ['\n', '\r', format.delimiter, ...marks])
      this.#isSpecial[char.charCodeAt(0)] = 1
  }

  *push(data: Buffer): Iterable<CopyRecord<TextField>> {
    this.#bytes += data.length
    const text = this.#decoder.write(data)
    // A plain run of characters is added at once.
    let start = 0
    for (let at = 0; at < text.length && !this.#isOver; at++) {
      if (!this.#isEscaped && !this.#isAfterReturn) at = this.#nextSpecial(text, at)
      const char = text[at]
      if (char === undefined) break
      this.#text += text.slice(start, at)
      start = at + 1
      if (!this.#handle(char)) continue
      this.#bytes = 0
      yield* this.#endRecord()
    }
    if (!this.#isOver) this.#text += text.slice(start)
    if (this.#bytes > RECORD_BYTES_MAX)
      throw new SessionError('54000', `line ${this.#line} is longer than 64 MB`, {
        hint: 'A quotation mark without its end may be the reason.',
      })
  }

  end(): Array<CopyRecord<TextField>> {
    if (this.#isEscaped && this.#isCsv && this.#format.escape === this.#format.quote)
      this.#isInQuotes = false
    if (this.#isInQuotes && !this.#isOver)
      throw new SessionError('22P04', 'unterminated CSV quoted field')
    const isEmpty = this.#text === '' && this.#fields.length === 0 && !this.#isQuoted
    return isEmpty || this.#isOver ? [] : this.#endRecord()
  }

  /** Returns the offset of the next character with a meaning, or the length of the text. */
  #nextSpecial(text: string, from: number): number {
    const isSpecial = this.#isSpecial
    let at = from
    while (at < text.length && isSpecial[text.charCodeAt(at)] !== 1) at++
    return at
  }

  /** Returns true at the end of a record. */
  #handle(char: string): boolean {
    const isAfterReturn = this.#isAfterReturn
    this.#isAfterReturn = false
    if (isAfterReturn && char === '\n') return false
    if (this.#isEscaped) {
      this.#isEscaped = false
      if (this.#unescape(char)) return false
    }
    const { delimiter, quote, escape } = this.#format
    if (this.#isInQuotes) {
      if (char === escape) this.#isEscaped = true
      else if (char === quote) this.#isInQuotes = false
      else this.#add(char)
      return false
    }
    if (char === '\n' || char === '\r') {
      this.#isAfterReturn = char === '\r'
      return true
    }
    if (char === delimiter) this.#endField()
    else if (this.#isCsv && char === quote) this.#isQuoted = this.#isInQuotes = true
    else if (!this.#isCsv && char === '\\') this.#isEscaped = true
    else this.#add(char)
    return false
  }

  /** Handles the character after an escape. Returns whether it was consumed. */
  #unescape(char: string): boolean {
    const { quote, escape } = this.#format
    if (!this.#isCsv) {
      // Keep the backslash: null is recognized by its text before escapes are decoded.
      this.#add(`\\${char}`)
      return true
    }
    if (char === quote || char === escape) {
      this.#add(char)
      return true
    }
    // The previous character escaped nothing: it was the closing quote, or a literal.
    if (escape === quote) this.#isInQuotes = false
    else this.#text += escape
    return false
  }

  #add(text: string): void {
    if (text.endsWith('\n')) this.#line++
    this.#text += text
  }

  #endField(): void {
    this.#fields.push({ text: this.#text, isQuoted: this.#isQuoted })
    this.#text = ''
    this.#isQuoted = false
  }

  #endRecord(): Array<CopyRecord<TextField>> {
    const isEnd = this.#fields.length === 0 && this.#text === END_OF_DATA && !this.#isQuoted
    this.#endField()
    const fields = this.#fields
    this.#fields = []
    this.#isOver = isEnd
    return isEnd ? [] : [{ fields, line: this.#line++ }]
  }
}

const LETTERS: Readonly<Record<string, string>> = {
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
}
const ESCAPE = /\\(?:x([\da-fA-F]{1,2})|([0-7]{1,3})|([^]))/g

/** Decodes the text format's escapes. Numbers are bytes; several may form one character. */
export function unescapeText(text: string): string {
  if (!text.includes('\\')) return text
  const bytes = Buffer.from(text).toString('latin1')
  const read = bytes.replaceAll(ESCAPE, (_, hex?: string, octal?: string, other?: string) => {
    if (other !== undefined) return LETTERS[other] ?? other
    return String.fromCharCode(
      (hex === undefined ? parseInt(octal ?? '', 8) : parseInt(hex, 16)) & 0xff,
    )
  })
  return Buffer.from(read, 'latin1').toString()
}
