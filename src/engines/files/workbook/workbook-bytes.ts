/** Reads the bytes of a workbook, and refuses other files and those too large for memory. */
import { open } from 'node:fs/promises'
import type { MeshError } from '../../../base/errors.ts'
import { accessError, fileError } from '../file-error.ts'

const FILE_BYTES_MAX = 256 * 2 ** 20
/** Parts of a workbook such as its shared strings are unpacked whole. Its sheets are streamed. */
const PART_BYTES_MAX = 256 * 2 ** 20
const SHEET_BYTES_MAX = 2 ** 31

const ZIP = 0x504b0304
/** Signature of Excel files from before 2007, and of encrypted workbooks. */
const COMPOUND = 0xd0cf11e0
const DIRECTORY_END = Buffer.from('PK\x05\x06', 'latin1')
const DIRECTORY_ENTRY = 0x02014b50

/** @throws MeshError ERR_TABLE_FILE */
export async function readWorkbookBytes(path: string, name: string): Promise<Buffer> {
  const bytes = await readAll(path, name)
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
  for (const part of unpackedParts(bytes))
    if (part.bytes > (part.name.includes('/worksheets/') ? SHEET_BYTES_MAX : PART_BYTES_MAX))
      throw tooLarge(name, `${part.name} in it`, part.bytes)
  return bytes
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

/** Lists the sizes in the directory of a ZIP archive. Unpacking never exceeds them. */
function* unpackedParts(
  bytes: Buffer,
): Generator<{ readonly name: string; readonly bytes: number }> {
  const end = bytes.lastIndexOf(DIRECTORY_END)
  if (end === -1 || end + 20 > bytes.length) return
  for (let at = bytes.readUInt32LE(end + 16); at + 46 <= end;) {
    if (bytes.readUInt32LE(at) !== DIRECTORY_ENTRY) return
    const nameEnd = at + 46 + bytes.readUInt16LE(at + 28)
    yield { name: bytes.toString('utf8', at + 46, nameEnd), bytes: bytes.readUInt32LE(at + 24) }
    at = nameEnd + bytes.readUInt16LE(at + 30) + bytes.readUInt16LE(at + 32)
  }
}
