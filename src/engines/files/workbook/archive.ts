/** A workbook's file as an archive of XML parts. Refuses other files, and those too large. */
import { open } from 'node:fs/promises'
import { crc32 } from 'node:zlib'
import { type Entry, fromBufferPromise, type ZipFile } from 'yauzl'
import type { MeshError } from '../../../base/errors.ts'
import { accessError, fileError } from '../file-error.ts'

const FILE_BYTES_MAX = 256 * 2 ** 20
/** Parts of a workbook such as its shared strings are kept in memory. Its sheets are streamed. */
const PART_BYTES_MAX = 256 * 2 ** 20
const SHEET_BYTES_MAX = 2 ** 31

const PIECE_BYTES = 2 ** 16
/** Encodings by the first byte of their byte order mark. */
const BYTE_ORDERS: Readonly<Record<number, string>> = { 0xff: 'utf-16le', 0xfe: 'utf-16be' }

const ZIP = 0x504b0304
/** Signature of Excel files from before 2007, and of encrypted workbooks. */
const COMPOUND = 0xd0cf11e0

export class Archive {
  readonly #zip: ZipFile
  /** By their names in lower case, because the case of a part's name does not count. */
  readonly #entries: ReadonlyMap<string, Entry>

  private constructor(zip: ZipFile, entries: ReadonlyMap<string, Entry>) {
    this.#zip = zip
    this.#entries = entries
  }

  static async open(path: string, name: string): Promise<Archive> {
    const bytes = await readAll(path, name)
    checkSignature(bytes, name)
    const zip = await fromBufferPromise(bytes)
    const entries = new Map<string, Entry>()
    for await (const entry of zip.eachEntry()) {
      // Unpacking fails when it exceeds this size.
      const { fileName, uncompressedSize } = entry
      if (uncompressedSize > (fileName.includes('/worksheets/') ? SHEET_BYTES_MAX : PART_BYTES_MAX))
        throw tooLarge(name, `${fileName} in it`, uncompressedSize)
      entries.set(fileName.toLowerCase(), entry)
    }
    return new Archive(zip, entries)
  }

  has(part: string): boolean {
    return this.#entries.has(part.toLowerCase())
  }

  /** The text of a part, piece by piece. Throws at its end if its checksum is wrong. */
  async *text(part: string): AsyncGenerator<string> {
    const entry = this.#entries.get(part.toLowerCase())
    if (entry === undefined) throw new Error(`it has no part ${part}`)
    let decoder: InstanceType<typeof TextDecoder> | null = null
    let checksum = 0
    for await (const bytes of (await this.#zip.openReadStreamPromise(
      entry,
    )) as AsyncIterable<Buffer>) {
      checksum = crc32(bytes, checksum)
      decoder ??= new TextDecoder(BYTE_ORDERS[bytes[0] ?? 0] ?? 'utf-8', { fatal: true })
      for (let at = 0; at < bytes.length; at += PIECE_BYTES)
        yield decoder.decode(bytes.subarray(at, at + PIECE_BYTES), { stream: true })
    }
    if (checksum !== entry.crc32) throw new Error(`its part ${part} is damaged`)
  }
}

function checkSignature(bytes: Buffer, name: string): void {
  const signature = bytes.length < 4 ? 0 : bytes.readUInt32BE()
  if (signature === COMPOUND) throw compoundError(bytes, name)
  if (signature !== ZIP)
    throw fileError(
      { file: name },
      'this is not an Excel workbook.',
      'Save it in Excel again, as an Excel workbook (.xlsx) or as CSV.',
    )
  if (bytes.subarray(0, 100).includes('opendocument'))
    throw fileError(
      { file: name },
      'this is an OpenDocument spreadsheet (.ods).',
      'Save it as an Excel workbook (.xlsx) or as CSV.',
    )
}

async function readAll(path: string, name: string): Promise<Buffer> {
  try {
    const file = await open(path)
    try {
      const { size } = await file.stat()
      if (size > FILE_BYTES_MAX) throw tooLarge(name, 'the workbook', size)
      return await file.readFile()
    } finally {
      await file.close()
    }
  } catch (error) {
    throw (error as MeshError).code === 'ERR_TABLE_FILE' ? error : accessError(name, error)
  }
}

function compoundError(bytes: Buffer, name: string): MeshError {
  return bytes.includes(Buffer.from('EncryptedPackage', 'utf16le'))
    ? fileError(
        { file: name },
        'the workbook is protected by a password.',
        'Save it without one: in Excel, File, Info, Protect Workbook, Encrypt with Password.',
      )
    : fileError(
        { file: name },
        'this is a workbook of Excel 97 to 2003 (.xls).',
        'Save it as an Excel workbook (.xlsx) or as CSV.',
      )
}

function tooLarge(file: string, what: string, bytes: number): MeshError {
  return fileError(
    { file },
    `${what} is too large for a table (${Math.ceil(bytes / 2 ** 20)} MB).`,
    'Save each sheet as CSV.',
  )
}
