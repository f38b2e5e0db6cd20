/**
 * Reads texts, and caches the last short ones. Messages repeat names, statements and keys, and
 * comparing bytes with a string that exists is several times faster than making a new one.
 */
import type { Buffer } from 'node:buffer'

const slotCount = 256
/** Longer texts repeat less, and comparing them costs more. */
const cachedBytesMax = 48

export class RepeatedTexts {
  readonly #slots: string[] = new Array<string>(slotCount).fill('')

  /** Replaces invalid UTF-8 with U+FFFD. */
  read(buffer: Buffer, start: number, end: number): string {
    const length = end - start
    if (length === 0) return ''
    if (length > cachedBytesMax) return buffer.toString(undefined, start, end)
    const slot = (31 * length + 7 * (buffer[start] ?? 0) + (buffer[end - 1] ?? 0)) % slotCount
    const known = this.#slots[slot] ?? ''
    if (known.length === length && isSame(known, buffer, start)) return known
    return (this.#slots[slot] = buffer.toString(undefined, start, end))
  }
}

/** Compares characters with bytes, which is right for ASCII only; other texts never match. */
function isSame(text: string, buffer: Buffer, start: number): boolean {
  for (let index = 0; index < text.length; index++) {
    const code = text.charCodeAt(index)
    if (code !== buffer[start + index] || code > 127) return false
  }
  return true
}
