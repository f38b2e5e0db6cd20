/** Hashes of blocks, of files and of whole states. */
import { createHash, hash, subtle } from 'node:crypto'
import { type FileHandle, open } from 'node:fs/promises'
import { ignoreMissing } from '../../base/files/atomic-write.ts'
import { inParallel } from '../../base/in-parallel.ts'
import { blockCount, blockRange, type ByteRange, type Layout } from './core/blocks.ts'
import type { FileEntry, Files } from './core/state.ts'

/** Up to this size, hashing at once is cheaper than handing the bytes to a thread. */
const SMALL_BYTES = 32 * 1024
const HASHED_AT_ONCE = 3

export async function hashOf(bytes: Uint8Array): Promise<string> {
  if (bytes.length <= SMALL_BYTES) return hash('sha256', bytes, 'base64')
  return Buffer.from(await subtle.digest('SHA-256', bytes as Uint8Array<ArrayBuffer>)).toString(
    'base64',
  )
}

/** Returns fewer bytes if the file ends earlier. */
export async function readRange(file: FileHandle, { offset, length }: ByteRange): Promise<Buffer> {
  const bytes = Buffer.allocUnsafe(length)
  let filled = 0
  while (filled < length) {
    const { bytesRead } = await file.read(bytes, filled, length - filled, offset + filled)
    if (bytesRead === 0) break
    filled += bytesRead
  }
  return bytes.subarray(0, filled)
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

/** Returns null if the file is gone or too short, as after a change. */
export async function readBlock(path: string, range: ByteRange): Promise<Buffer | null> {
  const bytes = await withFile(path, 'r', (file) => readRange(file, range)).catch(ignoreMissing)
  return bytes?.length === range.length ? bytes : null
}

/** @param name the name of the file in a state */
export function hashFile(
  path: string,
  layout: Layout,
  name: string,
  signal: AbortSignal,
): Promise<FileEntry> {
  return withFile(path, 'r', async (file) => {
    const { size } = await file.stat()
    const hashes = new Array<string>(blockCount(layout, name, size))
    await inParallel(hashes.keys(), HASHED_AT_ONCE, async (index) => {
      signal.throwIfAborted()
      hashes[index] = await hashOf(await readRange(file, blockRange(layout, name, size, index)))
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
