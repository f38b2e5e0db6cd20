/** Reads the bytes of a text file once, to detect its encoding and count its lines. */
import { isAscii, isUtf8 } from 'node:buffer'
import type { FileHandle } from 'node:fs/promises'
import type { TableNotice } from '../../file-tables.ts'
import { fileError } from '../file-error.ts'

export interface TextSurvey {
  /** A WHATWG encoding name, such as utf-8. */
  readonly encoding: string
  /** Whether DuckDB can read the bytes as they are. */
  readonly isPlain: boolean
  /** Whether the encoding is a fallback, because detection failed. */
  readonly isGuess: boolean
  /** First line with bytes that the encoding does not have. */
  readonly damagedLine: number | null
  readonly bytes: number
  /** Line counts, which are complete only for a plain text. */
  readonly census: LineCensus
}

const CHUNK_BYTES = 2 ** 20
const LINE_FEED = 0x0a
const CARRIAGE_RETURN = 0x0d
const QUOTE = 0x22

/** @param label the WHATWG encoding label from the settings */
export async function surveyText(
  file: FileHandle,
  name: string,
  label: string | undefined,
  signal: AbortSignal,
): Promise<TextSurvey> {
  const chunk = Buffer.allocUnsafe(CHUNK_BYTES)
  const { size } = await file.stat()
  let position = 0
  const census = new LineCensus()
  let hasUnicode = false
  const survey = (encoding: string, more: Partial<TextSurvey> = {}): TextSurvey => {
    const usual = { isPlain: false, isGuess: false, damagedLine: null }
    return { encoding, bytes: size, census, ...usual, ...more }
  }
  while (position < size) {
    signal.throwIfAborted()
    const { bytesRead } = await file.read(
      chunk,
      0,
      Math.min(CHUNK_BYTES, size - position),
      position,
    )
    if (bytesRead === 0) break
    const bytes = chunk.subarray(0, bytesRead)
    if (position === 0) {
      const encoding = label === undefined ? encodingOfStart(bytes) : encodingOfLabel(label, name)
      if (encoding !== null && encoding !== 'utf-8') return survey(encoding)
    }
    const nul = bytes.indexOf(0)
    if (nul !== -1) {
      census.add(bytes.subarray(0, nul))
      throw binaryError(name, census.lineEnds + 1, bytes)
    }
    const whole = position + bytesRead < size ? bytes.subarray(0, wholeCharacters(bytes)) : bytes
    if (!isUtf8(whole)) {
      const damage = damageOf(whole)
      if (label === undefined && !hasUnicode && !damage.isRare)
        return survey('windows-1252', { isGuess: true })
      return survey('utf-8', { damagedLine: census.lineEnds + damage.line })
    }
    hasUnicode ||= !isAscii(whole)
    census.add(whole)
    position += whole.length
  }
  return survey('utf-8', { isPlain: !census.hasOnlyReturns })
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

/** Finds the first line with invalid UTF-8, and whether most other letters are valid. */
function damageOf(bytes: Buffer): { readonly line: number; readonly isRare: boolean } {
  const text = new TextDecoder().decode(bytes)
  const damaged = text.match(/\ufffd/g)?.length ?? 0
  const letters = text.match(/[\u0080-\ufffc]/g)?.length ?? 0
  const line = text.slice(0, text.indexOf('\ufffd')).split('\n').length
  return { line, isRare: letters > 4 * damaged }
}

/** Detects the encoding by a byte-order mark or by the zeros of UTF-16. */
function encodingOfStart(bytes: Uint8Array): string | null {
  if (bytes[0] === 0xff && bytes[1] === 0xfe) return 'utf-16le'
  if (bytes[0] === 0xfe && bytes[1] === 0xff) return 'utf-16be'
  if (bytes[0] === 0xef && bytes[1] === 0xbb && bytes[2] === 0xbf) return 'utf-8'
  const start = bytes.subarray(0, 1024)
  const zeros = [0, 0]
  start.forEach((byte, index) => {
    if (byte === 0) zeros[index % 2] = (zeros[index % 2] ?? 0) + 1
  })
  const [even = 0, odd = 0] = zeros
  if (odd > start.length / 5 && even === 0) return 'utf-16le'
  return even > start.length / 5 && odd === 0 ? 'utf-16be' : null
}

function encodingOfLabel(label: string, file: string): string {
  try {
    return new TextDecoder(label).encoding
  } catch (error) {
    throw fileError(
      { file },
      `the setting encoding is "${label}", which names no encoding.`,
      'Set it to a name such as windows-1252, windows-1250, shift_jis or utf-16le.',
      error,
    )
  }
}

function binaryError(file: string, line: number, bytes: Buffer): Error {
  return bytes.subarray(0, 2).toString('latin1') === 'PK'
    ? fileError(
        { file },
        'this is a workbook or a ZIP archive, not text.',
        'Rename a workbook to end in .xlsx, or unpack the archive.',
      )
    : fileError(
        { file, line },
        'the text has a zero byte.',
        'Save the file as text again, or take it out of the folder.',
      )
}

export function encodingNotices(
  file: string,
  { encoding, isGuess, damagedLine }: TextSurvey,
): TableNotice[] {
  const common = {
    nextStep: 'Set encoding of the table if letters look wrong.',
    file,
    column: null,
  }
  if (isGuess)
    return [
      {
        ...common,
        kind: 'guessed-encoding',
        message: `The text is not UTF-8 and was read as ${encoding}.`,
        line: null,
      },
    ]
  return damagedLine === null
    ? []
    : [
        {
          ...common,
          kind: 'damaged-letters',
          message: `Line ${damagedLine} has bytes that are not valid ${encoding}. They became \ufffd.`,
          line: damagedLine,
        },
      ]
}

/** Counts the lines of a text that arrives in chunks. */
export class LineCensus {
  lineEnds = 0
  blankLines = 0
  hasQuotes = false
  /** Whether the lines end with carriage returns alone, as on old Macs. */
  hasOnlyReturns = false
  #lineBytes = 0

  /** The number of lines, including a last one without a line end. */
  get lines(): number {
    return this.lineEnds + (this.#lineBytes === 0 ? 0 : 1)
  }

  add(bytes: Buffer): void {
    let start = 0
    for (let end = bytes.indexOf(LINE_FEED); end !== -1; end = bytes.indexOf(LINE_FEED, start)) {
      const length = this.#lineBytes + end - start
      if (length === 0 || (length === 1 && bytes[end - 1] === CARRIAGE_RETURN)) this.blankLines++
      this.lineEnds++
      this.#lineBytes = 0
      start = end + 1
    }
    this.#lineBytes += bytes.length - start
    this.hasQuotes ||= bytes.includes(QUOTE)
    this.hasOnlyReturns = this.lineEnds === 0 && bytes.includes(CARRIAGE_RETURN)
  }
}
