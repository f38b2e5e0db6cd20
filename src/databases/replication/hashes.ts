/** Hashes of blocks, of files and of whole states. */
import { createHash, hash } from 'node:crypto'
import { closeSync, openSync, read, readSync } from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { promisify } from 'node:util'
import { ignoreMissing } from '../../base/files/atomic-write.ts'
import { inParallel } from '../../base/in-parallel.ts'
import { blockCount, blockRange, type ByteRange, type Layout } from './core/blocks.ts'
import type { FileEntry, Files } from './core/state.ts'

/** Up to this size, reading at once is cheaper than handing the call to a thread. */
const SMALL_BYTES = 64 * 1024
const READ_AT_ONCE = 3

const readInThread = promisify(read)

export type OpenFile = Pick<FileHandle, 'fd'>

/** A block takes 0.2 ms. A thread would spare the event loop little: Node.js copies it for that. */
export function hashOf(bytes: Uint8Array): string {
  return hash('sha256', bytes, 'base64')
}

/** Returns fewer bytes if the file ends earlier. */
export async function readRange(
  { fd }: OpenFile,
  { offset, length }: ByteRange,
  bytes: Buffer = Buffer.allocUnsafe(length),
): Promise<Buffer> {
  let filled = 0
  while (filled < length) {
    const { bytesRead } = await readInThread(fd, bytes, filled, length - filled, offset + filled)
    if (bytesRead === 0) break
    filled += bytesRead
  }
  return bytes.subarray(0, filled)
}

/** Like `readRange`, for bytes that were just written or read, and so are in the system's cache. */
export async function readRecent(file: OpenFile, range: ByteRange): Promise<Buffer> {
  if (range.length > SMALL_BYTES) return await readRange(file, range)
  const bytes = Buffer.allocUnsafe(range.length)
  return bytes.subarray(0, readSync(file.fd, bytes, 0, range.length, range.offset))
}

/** Reads blocks into a few buffers, which are used again: a new one costs as much as its hash. */
export async function forEachBlock(
  file: OpenFile,
  indexes: Iterable<number>,
  rangeOf: (index: number) => ByteRange,
  onBlock: (index: number, bytes: Buffer) => void,
): Promise<void> {
  const free: Buffer[] = []
  await inParallel(indexes, READ_AT_ONCE, async (index) => {
    const range = rangeOf(index)
    const spare = free.pop()
    const buffer =
      spare !== undefined && spare.length >= range.length ? spare : Buffer.allocUnsafe(range.length)
    onBlock(index, await readRange(file, range, buffer))
    free.push(buffer)
  })
}

export async function withFile<T>(
  path: string,
  flags: string | number,
  work: (file: FileHandle) => Promise<T>,
): Promise<T> {
  const file = await open(path, flags, 0o600)
  try {
    return await work(file)
  } finally {
    await file.close()
  }
}

/** Small calls are synchronous: threads would take more CPU than the commit that is captured. */
export async function withOpen<T>(path: string, work: (file: OpenFile) => Promise<T>): Promise<T> {
  const fd = openSync(path, 'r')
  try {
    return await work({ fd })
  } finally {
    closeSync(fd)
  }
}

export function openIfThere(path: string): OpenFile | undefined {
  try {
    return { fd: openSync(path, 'r') }
  } catch (error) {
    ignoreMissing(error)
    return undefined
  }
}

/** Returns null if the file is gone or too short, as after a change. */
export async function readBlock(path: string, range: ByteRange): Promise<Buffer | null> {
  const bytes = await withFile(path, 'r', (file) => readRange(file, range)).catch(ignoreMissing)
  return bytes?.length === range.length ? bytes : null
}

/**
 * @param name the name of the file in a state
 * @param onBlock gets each block in a buffer that is used again afterwards
 */
export function hashFile(
  path: string,
  layout: Layout,
  name: string,
  signal: AbortSignal,
  onBlock?: (bytes: Buffer, offset: number, hash: string) => void,
): Promise<FileEntry> {
  return withFile(path, 'r', async (file) => {
    const { size } = await file.stat()
    const hashes = new Array<string>(blockCount(layout, name, size))
    const rangeOf = (index: number): ByteRange => blockRange(layout, name, size, index)
    await forEachBlock(file, hashes.keys(), rangeOf, (index, bytes) => {
      signal.throwIfAborted()
      hashes[index] = hashOf(bytes)
      onBlock?.(bytes, rangeOf(index).offset, hashes[index])
    })
    return { size, hashes }
  })
}

/** Entries are shared between states, so that a digest costs little more than what has changed. */
const entryDigests = new WeakMap<FileEntry, string>()

export function digestOf(files: Files): string {
  const digest = createHash('sha256')
  for (const name of [...files.keys()].sort()) {
    const entry = files.get(name) as FileEntry
    const known = entryDigests.get(entry) ?? hash('sha256', entry.hashes.join(''), 'base64')
    entryDigests.set(entry, known)
    digest.update(`${name}\0${entry.size}\0${known}`)
  }
  return digest.digest('hex')
}
