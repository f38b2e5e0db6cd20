/** Reads the bytes of a text file once, to count its lines and see whether DuckDB can read it. */
import { isUtf8 } from 'node:buffer'
import type { TableSettings } from '../../file-tables.ts'
import { encodingOf } from '../file-encoding.ts'
import type { TextBytes } from './text-bytes.ts'
import { countTotalCells } from './total-row.ts'

export interface TextSurvey {
  /** A WHATWG encoding name, such as utf-8. */
  readonly encoding: string
  /** Whether DuckDB can read the bytes as they are. */
  readonly isPlain: boolean
  readonly bytes: number
  /** Line counts, which are complete only for a plain text. */
  readonly census: LineCensus
}

const CHUNK_BYTES = 2 ** 20
const LINE_FEED = 0x0a
const CARRIAGE_RETURN = 0x0d
const QUOTE = 0x22
const BACKSLASH = 0x5c

/** @throws MeshError ERR_TABLE_FILE as `encodingOf` */
export async function surveyText(
  { size, read }: TextBytes,
  name: string,
  settings: TableSettings,
  signal: AbortSignal,
): Promise<TextSurvey> {
  const census = new LineCensus()
  const encoding = encodingOf(await read(0, Math.min(CHUNK_BYTES, size)), name, settings)
  let isPlain = encoding === 'utf-8'
  for (let position = 0; isPlain && position < size;) {
    signal.throwIfAborted()
    const bytes = await read(position, Math.min(CHUNK_BYTES, size - position))
    if (bytes.length === 0) break
    const whole = position + bytes.length < size ? bytes.subarray(0, wholeCharacters(bytes)) : bytes
    isPlain = isUtf8(whole) && !whole.includes(0)
    census.add(whole)
    position += whole.length
  }
  return { encoding, bytes: size, census, isPlain: isPlain && !census.hasOnlyReturns }
}

/** Returns the length without an incomplete last character. */
function wholeCharacters(bytes: Buffer): number {
  for (let back = 1; back <= 3; back++) {
    const byte = bytes[bytes.length - back] ?? 0
    if (byte < 0x80) return bytes.length
    if (byte >= 0xc0) return bytes.length - back
  }
  return bytes.length
}

/** Counts the lines of a text that arrives in chunks. */
export class LineCensus {
  lineEnds = 0
  hasQuotes = false
  /** False if no two double quotes stand side by side. */
  mayHaveQuotePairs = false
  hasBackslashes = false
  totalCells = 0
  /** Whether the lines end with carriage returns alone, as on old Macs. */
  hasOnlyReturns = false
  /** The number of lines that end with each byte. */
  readonly lastBytes = new Uint32Array(256)
  #lineBytes = 0

  /** The number of lines, including a last one without a line end. */
  get lines(): number {
    return this.lineEnds + (this.#lineBytes === 0 ? 0 : 1)
  }

  add(bytes: Buffer): void {
    let start = 0
    for (let end = bytes.indexOf(LINE_FEED); end !== -1; end = bytes.indexOf(LINE_FEED, start)) {
      const last = bytes[bytes[end - 1] === CARRIAGE_RETURN ? end - 2 : end - 1] ?? 0
      this.lastBytes[last] = (this.lastBytes[last] ?? 0) + 1
      this.lineEnds++
      this.#lineBytes = 0
      start = end + 1
    }
    this.#lineBytes += bytes.length - start
    this.hasQuotes ||= bytes.includes(QUOTE)
    this.mayHaveQuotePairs ||= this.hasQuotes && (bytes.at(-1) === QUOTE || bytes.includes('""'))
    this.totalCells += countTotalCells(bytes)
    this.hasBackslashes ||= bytes.includes(BACKSLASH)
    this.hasOnlyReturns = this.lineEnds === 0 && bytes.includes(CARRIAGE_RETURN)
  }
}
