/** Explains that a row is too long to import. Each row must fit into one request. */
import { join } from 'node:path'
import { MeshError } from '../../base/errors.ts'
import { REQUEST_FRAME_BYTES_MAX } from '../../base/streams/framing.ts'
import { readBytes } from '../../engines/files/file-bytes.ts'
import type { SourceFiles } from './source-files.ts'

const LINE_FEED = 0x0a
const OUT_OF_MEMORY = /failed to allocate|could not allocate|out of memory/i

/** Returns the error to report for a row that was sent by itself. */
export function explainRefusal(
  error: unknown,
  { table: { files } }: SourceFiles,
  row: number,
  sent: string,
): unknown {
  if (!(error instanceof MeshError) || error.code !== 'ERR_QUERY_TOO_LARGE') return error
  const place = files.length === 1 ? files[0]?.name : `the ${files.length} files together`
  return tooLong(`row ${row} of ${place}`, Buffer.byteLength(sent), error)
}

/** Returns the error to report for files that were not read. A long line uses up the memory. */
export async function explainUnread(error: unknown, source: SourceFiles): Promise<unknown> {
  const { root, table } = source
  const isOfMemory = error instanceof MeshError && OUT_OF_MEMORY.test(error.message)
  if (!isOfMemory || table.format !== 'text') return error
  for (const { name } of table.files) {
    const found = await findLongLine(join(root, name))
    if (found !== null) return tooLong(`line ${found.line} of ${name}`, found.bytes, error)
  }
  return error
}

async function findLongLine(path: string): Promise<{ line: number; bytes: number } | null> {
  let [line, bytes] = [1, 0]
  for await (const chunk of readBytes(path))
    for (let start = 0; start < chunk.length; line++, bytes = 0) {
      const end = chunk.indexOf(LINE_FEED, start)
      bytes += (end === -1 ? chunk.length : end) - start
      if (end === -1) break
      if (bytes > REQUEST_FRAME_BYTES_MAX) return { line, bytes }
      start = end + 1
    }
  return bytes > REQUEST_FRAME_BYTES_MAX ? { line, bytes } : null
}

function tooLong(place: string, bytes: number, cause: Error): MeshError {
  const limit = `${REQUEST_FRAME_BYTES_MAX >> 20} MiB`
  return new MeshError(
    'ERR_QUERY_TOO_LARGE',
    `${place} takes ${bytes} bytes, but an import can send at most ${limit} for one row`,
    {
      nextStep: 'Shorten its longest cell, or serve the file as it is with rdb start --db.',
      details: { bytes, bytesMax: REQUEST_FRAME_BYTES_MAX },
      cause,
    },
  )
}
