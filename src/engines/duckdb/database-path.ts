/**
 * Detects from its first bytes what a database path holds. Only a DuckDB file may be opened as one:
 * DuckDB treats any other path as a new database, and writes are then lost or damage the file.
 */
import { open, readdir, stat } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { ignoreMissing, isMissing } from '../../base/files/atomic-write.ts'
import { MeshError } from '../../base/errors.ts'
import type { DatabaseRole } from '../engine.ts'
import { formatOf } from '../files/tables/table-files.ts'

export interface DatabasePath {
  /** `file`: one data file, served as a table. */
  readonly kind: 'duckdb' | 'folder' | 'file'
  /** Size of the file, or of the files directly in the folder. */
  readonly bytes: number
}

/** DuckDB writes these magic bytes after a checksum of 8 bytes. */
const DUCKDB_MARK = 'DUCK'
const MARK_AT = 8
/** Enough to tell a large folder from a small one. */
const FILES_MEASURED_MAX = 1_000

const ALLOWED = 'a .duckdb file, a folder of data files, or one CSV, JSON, Excel or Parquet file'

/**
 * Refuses `role=primary` for a data file, which can only be read.
 * @throws MeshError ERR_DATABASE_PATH
 */
export async function inspectDatabasePath(
  database: string,
  path: string,
  role: DatabaseRole = 'replica',
): Promise<DatabasePath> {
  const found = await inspect(database, path)
  if (found.kind === 'file' && role === 'primary')
    throw pathError(
      database,
      `${path} is a data file, which can only be read, so it cannot have role=primary.`,
      'Remove role=primary, or give a .duckdb file, which takes writes.',
      path,
    )
  return found
}

/** @throws the file system's error */
export async function isDuckDbFile(path: string): Promise<boolean> {
  const isFile = (await stat(path).catch(ignoreMissing))?.isFile() === true
  return isFile && (await firstBytes(path)).toString('latin1', MARK_AT) === DUCKDB_MARK
}

async function inspect(database: string, path: string): Promise<DatabasePath> {
  let start: Buffer
  let bytes: number
  try {
    const found = await stat(path)
    if (found.isDirectory()) return { kind: 'folder', bytes: await bytesIn(path) }
    if (!found.isFile())
      throw pathError(database, `${path} is neither a file nor a folder.`, `Give ${ALLOWED}.`, path)
    bytes = found.size
    start = await firstBytes(path)
  } catch (error) {
    if (error instanceof MeshError) throw error
    throw pathError(
      database,
      `${path} cannot be used: ${(error as Error).message}`,
      isMissing(error) && path.endsWith('.duckdb')
        ? 'Correct the path, or make an empty database on a running node: rdb db:create NAME FILE'
        : `Check that it exists and that the node may read it. Give ${ALLOWED}.`,
      path,
    )
  }
  if (start.toString('latin1', MARK_AT) === DUCKDB_MARK) return { kind: 'duckdb', bytes }
  if (formatOf(basename(path)) !== null) return { kind: 'file', bytes }
  throw pathError(
    database,
    `${path} is ${describe(start)}, not a DuckDB database or a data file.`,
    `Give ${ALLOWED}.`,
    path,
  )
}

async function firstBytes(path: string): Promise<Buffer> {
  const file = await open(path)
  try {
    const { buffer, bytesRead } = await file.read(Buffer.alloc(MARK_AT + 4), 0, MARK_AT + 4, 0)
    return buffer.subarray(0, bytesRead)
  } finally {
    await file.close()
  }
}

function describe(start: Buffer): string {
  if (start.length === 0) return 'an empty file'
  const text = start.toString('latin1')
  if (text.startsWith('SQLite')) return 'an SQLite database'
  if (text.startsWith('PAR1')) return 'a Parquet file without the ending .parquet'
  if (text.startsWith('PK')) return 'a ZIP archive'
  return /^[\t\r\n\x20-\x7e]*$/.test(text)
    ? 'a text file of another kind'
    : 'a file of another kind'
}

async function bytesIn(folder: string): Promise<number> {
  const names = (await readdir(folder)).slice(0, FILES_MEASURED_MAX)
  const sizes = await Promise.all(
    names.map((name) =>
      stat(join(folder, name)).then(
        ({ size }) => size,
        // The entry is a broken link, or was just deleted.
        () => 0,
      ),
    ),
  )
  return sizes.reduce((sum, size) => sum + size, 0)
}

export function pathError(
  database: string,
  message: string,
  nextStep: string,
  path: string,
): MeshError {
  return new MeshError('ERR_DATABASE_PATH', `Database ${database}: ${message}`, {
    nextStep,
    details: { database, path },
  })
}
