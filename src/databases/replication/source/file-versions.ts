/** Reads what a state needs to know of one file: its hashes, and whether it is whole and sound. */
import { basename, dirname } from 'node:path'
import { fileFault, readableFile } from '../../../engines/files/tables/readable-paths.ts'
import { encodeStandIn, type FileFault } from '../../../engines/files/tables/stand-ins.ts'
import { formatOf } from '../../../engines/files/tables/table-files.ts'
import { DUCKDB_HEAD_BYTES } from '../core/blocks.ts'
import type { FileEntry } from '../core/state.ts'
import { hashFile, hashOf, readRange, withFile } from '../hashes.ts'
import type { CaptureDeps } from './capture.ts'
import { checkpointOf } from '../../../engines/duckdb/file/file-format.ts'
import { findDamaged, unsoundIn } from './checksums.ts'
import { isPathFault, type FoundFile } from './folder-scan.ts'
import { footerOf } from './parquet-footer.ts'

export interface FileVersion extends Pick<FoundFile, 'path' | 'fileStat'> {
  readonly entry: FileEntry
  readonly readAtMs: number
  readonly inode?: number | undefined
  /** The content, if the version is a stand-in. */
  readonly standIn?: Buffer
  /** A hash of the footer of a Parquet file; null if it lacks one. */
  readonly footer?: string | null
  /** The part of a DuckDB file that has a wrong checksum. */
  readonly damage?: string | null
}

type Content = Omit<FileVersion, 'fileStat' | 'readAtMs'>
type OnBlock = Parameters<typeof hashFile>[4]

const EMPTY: FileEntry = { size: 0, hashes: [] }

/** @throws the file system's error, unless a stand-in can carry it */
export async function readVersion(
  deps: CaptureDeps,
  name: string,
  found: FoundFile,
  onBlock: OnBlock,
): Promise<FileVersion> {
  const { path, fault, fileStat } = found
  let content: Content
  if (path === null) content = fault === undefined ? { path, entry: EMPTY } : standInFor(fault)
  else if (deps.layout.kind === 'duckdb') content = await readDatabaseFile(deps, name, path)
  else content = await readDataFile(deps, name, path, onBlock)
  return { ...content, fileStat, inode: found.stat?.ino, readAtMs: deps.clock.nowMs() }
}

export function standInFor(fault: FileFault): Content {
  const standIn = encodeStandIn(fault)
  return { path: null, standIn, entry: { size: standIn.length, hashes: [hashOf(standIn)] } }
}

async function readDataFile(
  { layout, signal }: CaptureDeps,
  name: string,
  path: string,
  onBlock: OnBlock,
): Promise<Content> {
  try {
    const entry = await hashFile(readableFile(dirname(path), path), layout, name, signal, onBlock)
    if (formatOf(basename(name)) !== 'parquet') return { path, entry }
    return { path, entry, footer: await footerOf(path, entry.size) }
  } catch (error) {
    const fault = fileFault(error)
    if (!isPathFault(fault)) throw fault.cause
    return standInFor(fault)
  }
}

async function readDatabaseFile(
  { layout, signal }: CaptureDeps,
  name: string,
  path: string,
): Promise<Content> {
  if (name !== layout.root) return { path, entry: await hashFile(path, layout, name, signal) }
  return await withFile(path, 'r', async (file) => {
    const checkpoint = checkpointOf(await readRange(file, { offset: 0, length: DUCKDB_HEAD_BYTES }))
    if (checkpoint === null) return { path, entry: EMPTY, damage: 'a header' }
    const unsound: number[] = []
    const entry = await hashFile(path, layout, name, signal, (bytes, offset) => {
      if (offset > 0) unsound.push(...unsoundIn(checkpoint, offset, bytes))
    })
    const block = await findDamaged(file, checkpoint, unsound)
    return { path, entry, damage: block === null ? null : `block ${block}` }
  })
}
