/** Reads the bytes of a text file once, to detect its encoding and count its lines. */
import { isAscii, isUtf8 } from 'node:buffer'
import type { TableNotice, TableSettings } from '../../file-tables.ts'
import { fileError } from '../file-error.ts'
import type { TextBytes } from './text-bytes.ts'
import { createDecoder, encodingOfStart } from '../../../base/files/text-encoding.ts'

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
/** So many first bytes show whether a file is binary. */
const START_BYTES = 1024
const BACKSPACE = 0x08
const LINE_FEED = 0x0a
const CARRIAGE_RETURN = 0x0d
const QUOTE = 0x22
const BACKSLASH = 0x5c

/** @param label the WHATWG encoding label from the settings */
export async function surveyText(
  { size, read }: TextBytes,
  name: string,
  label: string | undefined,
  signal: AbortSignal,
): Promise<TextSurvey> {
  let position = 0
  const census = new LineCensus()
  let hasUnicode = false
  let hasZeros = false
  const survey = (encoding: string, more: Partial<TextSurvey> = {}): TextSurvey => {
    const usual = { isPlain: false, isGuess: false, damagedLine: null }
    return { encoding, bytes: size, census, ...usual, ...more }
  }
  while (position < size) {
    signal.throwIfAborted()
    const bytes = await read(position, Math.min(CHUNK_BYTES, size - position))
    if (bytes.length === 0) break
    if (position === 0) {
      const encoding = label === undefined ? encodingOfStart(bytes) : encodingOfLabel(label, name)
      if (encoding !== null && encoding !== 'utf-8') return survey(encoding)
      if (isBinary(bytes)) throw binaryError(name, bytes)
    }
    hasZeros ||= bytes.includes(0)
    const whole = position + bytes.length < size ? bytes.subarray(0, wholeCharacters(bytes)) : bytes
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
  return survey('utf-8', { isPlain: !census.hasOnlyReturns && !hasZeros })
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

function encodingOfLabel(label: string, file: string): string {
  try {
    return createDecoder(label).encoding
  } catch (error) {
    throw fileError(
      { file },
      `the setting encoding is "${label}", which names no encoding.`,
      'Set it to a name such as windows-1252, windows-1250, shift_jis or utf-16le.',
      error,
    )
  }
}

/** Whether zero bytes show a file that is no text at all, rather than one with damaged lines. */
function isBinary(bytes: Buffer): boolean {
  const start = bytes.subarray(0, START_BYTES)
  const zero = start.indexOf(0)
  if (zero === -1) return false
  const lineEnd = start.indexOf(LINE_FEED)
  return lineEnd === -1 || zero < lineEnd || start.some((byte) => byte > 0 && byte < BACKSPACE)
}

function binaryError(file: string, bytes: Buffer): Error {
  return bytes.subarray(0, 2).toString('latin1') === 'PK'
    ? fileError(
        { file },
        'this is a workbook or a ZIP archive, not text.',
        'Rename a workbook to end in .xlsx, or unpack the archive.',
      )
    : fileError(
        { file },
        'the text has a zero byte.',
        'Save the file as text again, or take it out of the folder.',
      )
}

export function encodingNotices(
  file: string,
  { encoding, isGuess, damagedLine }: TextSurvey,
  settings: TableSettings,
): TableNotice[] {
  const common = {
    nextStep: `Set encoding of the table: to ${encoding} if the letters look right.`,
    file,
    column: null,
    isDoubt: settings.encoding === undefined,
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
  /** False if no two double quotes stand side by side. */
  mayHaveQuotePairs = false
  hasBackslashes = false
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
      const length = this.#lineBytes + end - start
      if (length === 0 || (length === 1 && bytes[end - 1] === CARRIAGE_RETURN)) this.blankLines++
      const last = bytes[bytes[end - 1] === CARRIAGE_RETURN ? end - 2 : end - 1] ?? 0
      this.lastBytes[last] = (this.lastBytes[last] ?? 0) + 1
      this.lineEnds++
      this.#lineBytes = 0
      start = end + 1
    }
    this.#lineBytes += bytes.length - start
    this.hasQuotes ||= bytes.includes(QUOTE)
    this.mayHaveQuotePairs ||= this.hasQuotes && (bytes.at(-1) === QUOTE || bytes.includes('""'))
    this.hasBackslashes ||= bytes.includes(BACKSLASH)
    this.hasOnlyReturns = this.lineEnds === 0 && bytes.includes(CARRIAGE_RETURN)
  }
}
