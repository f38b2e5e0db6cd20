/** Reads the newest commits of a DuckDB file from its log, without taking a state. */
import { closeSync, fstatSync, realpathSync } from 'node:fs'
import { DUCKDB_HEAD_BYTES } from '../core/blocks.ts'
import { hashOf, openIfThere, readRecent, withOpen } from '../hashes.ts'
import { NO_COMMITS, readCommits } from './committed-log.ts'

const HEAD = { offset: 0, length: DUCKDB_HEAD_BYTES } as const

/**
 * Returns the whole commits after the first `logBytes` of the log, if they are all that has changed
 * in the file whose headers have the hash `head`. Otherwise, or beyond `bytesMax`, returns null.
 */
export function readLogAfter(
  path: string,
  { head, logBytes }: { readonly head: string; readonly logBytes: number },
  bytesMax: number,
): Promise<Buffer | null> {
  const realPath = realpathSync.native(path)
  return withOpen(realPath, async (file) => {
    const bytes = await readEnd(`${realPath}.wal`, logBytes, bytesMax)
    // The order matters: a checkpoint is announced in the log until it has written a header.
    return hashOf(await readRecent(file, HEAD)) === head ? bytes : null
  })
}

async function readEnd(path: string, offset: number, bytesMax: number): Promise<Buffer | null> {
  const log = openIfThere(path)
  if (log === undefined) return offset === 0 ? Buffer.alloc(0) : null
  try {
    const { size } = fstatSync(log.fd)
    if (size < offset || size - offset > bytesMax) return null
    const commits = await readCommits(log, size, { ...NO_COMMITS, size: offset })
    if (commits.obstacle !== null || commits.withBlocks > 0) return null
    const length = commits.size - offset
    const bytes = await readRecent(log, { offset, length })
    return bytes.length === length ? bytes : null
  } finally {
    closeSync(log.fd)
  }
}
