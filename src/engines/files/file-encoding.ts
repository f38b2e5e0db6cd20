/** A text has the encoding of its byte order mark, else that of the settings, else UTF-8. */
import { isAscii, isUtf8 } from 'node:buffer'
import { createDecoder, markedEncoding } from '../../base/files/text-encoding.ts'
import type { TableSettings } from '../file-tables.ts'
import { readBytes } from './file-bytes.ts'
import { fileError } from './file-error.ts'
import type { SourceFile } from './types.ts'

const DAMAGED = 'damaged-letters'
/** So many first bytes show whether a file is binary. */
const START_BYTES = 1024
const BACKSPACE = 0x08

/** Whether bytes that the encoding lacks fail the table. Otherwise they become U+FFFD. */
export function refusesDamage({ accept = [] }: TableSettings): boolean {
  return !accept.includes(DAMAGED)
}

/** @throws MeshError ERR_TABLE_FILE if the first bytes are no text in that encoding */
export function encodingOf(start: Buffer, file: string, settings: TableSettings): string {
  const marked = markedEncoding(start)
  const { encoding } = createDecoder(marked ?? settings.encoding ?? 'utf-8')
  if (encoding === 'utf-8' && isBinary(start)) throw binaryError(file, start)
  // Most legacy encodings take any bytes, so their decoders cannot refuse a text in UTF-8.
  const lines = start.subarray(0, start.lastIndexOf('\n') + 1 || start.length)
  if (!encoding.startsWith('utf') && refusesDamage(settings) && isUtf8(lines) && !isAscii(lines))
    throw fileError(
      { file, kind: DAMAGED },
      `the text is UTF-8, and reading it as ${encoding} would garble its letters.`,
      'Set encoding: utf-8 for the table, or save all its files in one encoding.',
    )
  return encoding
}

export function isUndecodable(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).code === 'ERR_ENCODING_INVALID_ENCODED_DATA'
}

/** Finds the first line with bytes that the encoding lacks. */
export async function undecodableError({ path, name }: SourceFile, label: string): Promise<Error> {
  const decoder = createDecoder(label)
  let line = 1
  for await (const bytes of readBytes(path)) {
    const [sound = '', rest] = decoder.decode(bytes, { stream: true }).split('\ufffd', 2)
    line += sound.split('\n').length - 1
    if (rest !== undefined) break
  }
  return fileError(
    { file: name, line, kind: DAMAGED },
    `the text is not ${label.toUpperCase()}, and its encoding cannot be known from its bytes.`,
    'Save the file as UTF-8, or name its encoding for the table or the database, such as encoding: windows-1252 (Western Europe and America), windows-1250, windows-1251 or shift_jis.',
  )
}

/** Whether zero bytes show a file that is no text at all, rather than one with damaged lines. */
function isBinary(bytes: Buffer): boolean {
  const start = bytes.subarray(0, START_BYTES)
  const zero = start.indexOf(0)
  if (zero === -1) return false
  const lineEnd = start.indexOf('\n')
  return lineEnd === -1 || zero < lineEnd || start.some((byte) => byte > 0 && byte < BACKSPACE)
}

function binaryError(file: string, bytes: Buffer): Error {
  return bytes.toString('latin1', 0, 2) === 'PK'
    ? fileError(
        { file },
        'this is a workbook or a ZIP archive, not text.',
        'Rename a workbook to end in .xlsx, or unpack the archive.',
      )
    : fileError(
        { file },
        'the text has a zero byte.',
        'Save the file as UTF-8, or name its encoding, such as encoding: utf-16le.',
      )
}
