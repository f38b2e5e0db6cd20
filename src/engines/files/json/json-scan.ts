/**
 * Scans the bytes of JSON for what DuckDB's reader cannot handle and does not report: nesting that
 * overflows its stack, and numbers with more digits than a DOUBLE keeps. The scan does not check
 * the syntax.
 */
import { isUnsafeInteger, keepsDigits } from '../columns/number-digits.ts'

/** Kinds of bytes. All others are 0. */
const DIGIT = 1
/** Characters of a number other than its digits. */
const SIGN = 2
const QUOTE = 3
const OPEN = 4
const CLOSE = 5
const LINE_END = 6
const EXPONENT = 7

const KINDS = new Uint8Array(256)
for (const [characters, kind] of [
  ['0123456789', DIGIT],
  ['.+-', SIGN],
  ['eE', EXPONENT],
  ['"', QUOTE],
  ['{[', OPEN],
  ['}]', CLOSE],
  ['\n', LINE_END],
] as const)
  for (const character of characters) KINDS[character.charCodeAt(0)] = kind

const QUOTE_CODE = 0x22
const BACKSLASH_CODE = 0x5c
/** A DOUBLE keeps any number with fewer digits. */
const LONG_DIGITS = 16
/** An exponent counts as so many digits, so that 1e400 is long: it is beyond a DOUBLE's range. */
const EXPONENT_DIGITS = 12

export class JsonScan {
  lineEnds = 0
  /** Whether no value continues on the next line. */
  hasWholeLines = true
  /** Levels of the deepest nesting. */
  deepest = 0
  /** Whether a number with a fraction or an exponent has digits that a DOUBLE does not keep. */
  hasLongFraction = false
  /** Whether an integer has digits that a DOUBLE does not keep. */
  hasLongInteger = false
  #depth = 0
  #isInString = false
  #isEscaped = false
  #digits = 0
  /** The part of a long number that earlier chunks held. */
  #number = ''
  /** The bytes that are being read, as text. */
  #text: string | null = null

  read(bytes: Buffer): void {
    const end = bytes.length
    let at = this.#isInString ? this.#endOfString(bytes, 0) : 0
    let depth = this.#depth
    let digits = this.#digits
    while (at < end) {
      const kind = KINDS[bytes[at] as number]
      if (kind === DIGIT) digits++
      else if (kind === EXPONENT) digits += EXPONENT_DIGITS
      else if (kind !== SIGN) {
        if (digits >= LONG_DIGITS) this.#judge(bytes, at)
        digits = 0
        if (kind === QUOTE) {
          at = this.#endOfString(bytes, at + 1)
          continue
        }
        if (kind === OPEN) {
          depth++
          if (depth > this.deepest) this.deepest = depth
        } else if (kind === CLOSE) depth--
        else if (kind === LINE_END) {
          this.lineEnds++
          if (depth > 0) this.hasWholeLines = false
        }
      }
      at++
    }
    this.#number = digits > 0 ? this.#numberBefore(bytes, end) : ''
    this.#text = null
    this.#depth = depth
    this.#digits = digits
  }

  /** Call it after the last chunk. */
  end(): void {
    if (this.#digits >= LONG_DIGITS) this.#judge(Buffer.alloc(0), 0)
  }

  /** Returns the offset after the closing quote, or after the last byte if the string continues. */
  #endOfString(bytes: Buffer, start: number): number {
    const end = bytes.length
    let at = start
    if (this.#isEscaped && at < end) {
      this.#isEscaped = false
      at++
    }
    for (; at < end; at++) {
      const code = bytes[at]
      if (code === QUOTE_CODE) {
        this.#isInString = false
        return at + 1
      }
      if (code === BACKSLASH_CODE && ++at === end) this.#isEscaped = true
    }
    this.#isInString = true
    return end
  }

  #judge(bytes: Buffer, end: number): void {
    if (this.hasLongFraction) return
    const number = this.#numberBefore(bytes, end)
    if (isUnsafeInteger(number)) this.hasLongInteger = true
    else if (losesDigits(number)) this.hasLongFraction = true
  }

  #numberBefore(bytes: Buffer, end: number): string {
    // Decoding all bytes at once is faster than doing it for each number.
    this.#text ??= bytes.toString('latin1')
    let start = end
    while (start > 0 && isNumberByte(bytes[start - 1] as number)) start--
    return (start === 0 ? this.#number : '') + this.#text.slice(start, end)
  }
}

function isNumberByte(code: number): boolean {
  const kind = KINDS[code]
  return kind === DIGIT || kind === SIGN || kind === EXPONENT
}

/** Whether a DOUBLE would not keep the digits of a token. False for one that is no number. */
export function losesDigits(token: string): boolean {
  const value = Number(token)
  if (Number.isNaN(value) || !/^-?\d/.test(token)) return false
  return isUnsafeInteger(token) || (String(value) !== token && !keepsDigits(token))
}
