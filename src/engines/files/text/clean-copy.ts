/** Writes the rows of a text as UTF-8 and plain CSV, whatever its encoding and its oddities. */
import { type FileHandle, open } from 'node:fs/promises'
import type { TableRows } from './table-rows.ts'
import type { RecordSplitter } from './text-records.ts'

const CHUNK_BYTES = 2 ** 20

export interface TextRange {
  readonly encoding: string
  readonly start: number
  readonly end: number
  /** Whether zero bytes, and bytes that the encoding does not have, are errors. */
  readonly isStrict: boolean
}

/** @throws TypeError for zero bytes or invalid bytes in a strict range */
export async function writeCleanCopy(
  source: FileHandle,
  { encoding, start, end, isStrict }: TextRange,
  splitter: RecordSplitter,
  table: TableRows,
  path: string,
  signal: AbortSignal,
): Promise<void> {
  const decoder = new TextDecoder(encoding, { fatal: isStrict })
  const chunk = Buffer.allocUnsafe(CHUNK_BYTES)
  const target = await open(path, 'wx', 0o600)
  try {
    for (let position = start, isLast = false; !isLast;) {
      signal.throwIfAborted()
      const length = Math.min(CHUNK_BYTES, end - position)
      const { bytesRead } = await source.read(chunk, 0, length, position)
      position += bytesRead
      isLast = bytesRead === 0 || position === end
      const text = decoder.decode(chunk.subarray(0, bytesRead), { stream: !isLast })
      if (isStrict && text.includes('\0')) throw new TypeError('The text has a zero byte.')
      await target.appendFile(table.write(splitter.push(text, isLast)))
    }
    table.end()
  } finally {
    await target.close()
  }
}
