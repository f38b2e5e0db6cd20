/**
 * Prepares a JSON file for DuckDB, which reads only UTF-8 without a byte-order mark, and refuses a
 * file whose last line is incomplete.
 */
import { constants, createWriteStream } from 'node:fs'
import { copyFile, mkdir, open, truncate } from 'node:fs/promises'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import duckdb from '@duckdb/node-bindings'
import type { TableSettings } from '../../file-tables.ts'
import { strings } from '../../duckdb/raw-database.ts'
import { sqlString } from '../../../sql/quoting.ts'
import { isCompressed, readBytes, SMALL_BYTES } from '../file-bytes.ts'
import type { SourceFile } from '../types.ts'
import { encodingOf, isUndecodable, refusesDamage, undecodableError } from '../file-encoding.ts'
import { createDecoder, markedEncoding } from '../../../base/files/text-encoding.ts'

export interface JsonInput {
  readonly file: SourceFile
  /** The file itself, or a copy of it. */
  readonly path: string
  readonly encoding: string
  /** Whether the file itself is UTF-8 and does not begin with an array. */
  readonly mayGrow: boolean
  /** Whether the file begins with an array that continues on the next line. */
  readonly isLongArray: boolean
  /** Whether the copy lacks the last line, which is not complete yet. */
  readonly isCut: boolean
}

const FIRST_LINE_BYTES_MAX = 2 ** 20
const LAST_LINE_BYTES_MAX = 16 * 2 ** 20
const NEWLINE = 0x0a

export async function openJsonInput(
  connection: duckdb.Connection,
  file: SourceFile,
  copyPath: string,
  settings: TableSettings,
): Promise<JsonInput> {
  const head = await firstBytes(file.path)
  const encoding = encodingOf(head, file.name, settings)
  if (encoding !== 'utf-8' || markedEncoding(head) !== undefined)
    return await convertInput(file, copyPath, encoding, settings)
  const [firstLine = '', ...others] = head.toString('latin1').trimStart().split('\n', 2)
  const isArray = firstLine.startsWith('[')
  const isLines = !isCompressed(file.path) && !isArray
  const isLongArray = isArray && others.length > 0 && !firstLine.trimEnd().endsWith(']')
  const input = { file, encoding: 'utf-8', mayGrow: isLines && !hasPartitions(file), isLongArray }
  const end = isLines ? await endOfLastLine(connection, file.path, head) : null
  if (end === null) return { ...input, path: file.path, isCut: false }
  const path = await prepareCopyPath(file, copyPath)
  await copyFile(file.path, path, constants.COPYFILE_FICLONE)
  await truncate(path, end)
  return { ...input, path, isCut: true }
}

/** Writes a copy in UTF-8 without a byte-order mark. @throws MeshError ERR_TABLE_FILE */
export async function convertInput(
  file: SourceFile,
  copyPath: string,
  encoding: string,
  settings: TableSettings,
): Promise<JsonInput> {
  const decoder = createDecoder(encoding, { fatal: refusesDamage(settings) })
  const path = await prepareCopyPath(file, copyPath)
  await pipeline(
    readBytes(file.path),
    async function* (chunks: AsyncIterable<Buffer>) {
      for await (const chunk of chunks) yield decoder.decode(chunk, { stream: true })
      yield decoder.decode()
    },
    createWriteStream(path),
  ).catch(async (error: unknown) => {
    throw isUndecodable(error) ? await undecodableError(file, encoding) : error
  })
  return { file, path, encoding, mayGrow: false, isLongArray: false, isCut: false }
}

export async function rewriteInput(
  input: JsonInput,
  copyPath: string,
  rewrite: (chunks: AsyncIterable<Buffer>) => AsyncGenerator<string>,
): Promise<JsonInput> {
  const path = await prepareCopyPath(input.file, copyPath)
  await pipeline(readBytes(input.path), rewrite, createWriteStream(path))
  return { ...input, path }
}

/** Creates the folders for a copy, named after its partitions: DuckDB reads them from the path. */
async function prepareCopyPath(file: SourceFile, copyPath: string): Promise<string> {
  const partitions = Object.entries(file.partitions).map(
    ([key, value]) => `${encodeURIComponent(key)}=${encodeURIComponent(value)}`,
  )
  const folder = join(`${copyPath}.d`, ...partitions)
  await mkdir(folder, { recursive: true })
  return join(folder, 'data.json')
}

function hasPartitions({ partitions }: SourceFile): boolean {
  return Object.keys(partitions).length > 0
}

async function firstBytes(path: string): Promise<Buffer> {
  for await (const chunk of readBytes(path)) return chunk
  return Buffer.alloc(0)
}

/**
 * Returns the offset at which the complete lines end, if a program is still writing the last line.
 * Returns null when the last line is complete.
 */
async function endOfLastLine(
  connection: duckdb.Connection,
  path: string,
  head: Buffer,
): Promise<number | null> {
  const firstEnd = head.subarray(0, FIRST_LINE_BYTES_MAX).indexOf(NEWLINE)
  if (firstEnd === -1 || (head.length <= SMALL_BYTES && head.at(-1) === NEWLINE)) return null
  const file = await open(path)
  try {
    const { size } = await file.stat()
    const start = Math.max(0, size - LAST_LINE_BYTES_MAX)
    // Most last lines are short.
    for (let length = 4096; ; length *= 16) {
      const from = Math.max(start, size - length)
      const tail = Buffer.alloc(size - from)
      await file.read(tail, 0, tail.length, from)
      const lastEnd = tail.lastIndexOf(NEWLINE)
      if (lastEnd === tail.length - 1) return null
      if (lastEnd !== -1) {
        const isHalf =
          !(await isJson(connection, tail.subarray(lastEnd + 1))) &&
          (await isJson(connection, head.subarray(0, firstEnd)))
        return isHalf ? from + lastEnd + 1 : null
      }
      if (from === start) return null
    }
  } finally {
    await file.close()
  }
}

async function isJson(connection: duckdb.Connection, bytes: Buffer): Promise<boolean> {
  const text = sqlString(bytes.toString().replaceAll('\0', ''))
  const [[valid] = []] = await strings(await duckdb.query(connection, `SELECT json_valid(${text})`))
  return valid === 'true'
}
