/** The DuckDB databases of a node, as files of a backup. */
import { randomBytes } from 'node:crypto'
import { open, rm, stat } from 'node:fs/promises'
import { basename, join, posix, sep } from 'node:path'
import { addAbortSignal } from 'node:stream'
import { errorMessage, MeshError } from '../../base/errors.ts'
import { globSync } from '../../base/files/glob.ts'
import { ignoreMissing } from '../../base/files/atomic-write.ts'
import { UNFINISHED_ENDING } from '../../base/files/draft-folder.ts'
import { isDuckDbFile } from '../../engines/duckdb/database-path.ts'
import { copyDatabase } from '../../engines/duckdb/file/copy-database.ts'
import { statOf } from '../../engines/duckdb/file/file-watch.ts'
import { LOG_ENDINGS } from '../../engines/duckdb/file/log-file.ts'
import { type ArchivedFile, isArchivable } from './archive.ts'
import type { KnownDatabase } from './database-gaps.ts'
import { OUTSIDE_FOLDER } from './folder-contents.ts'

export interface SavingOptions {
  readonly dataDir: string
  /** Absolute path of the backup. */
  readonly file: string
  /** Has the running node export the database that it serves from a path. @throws MeshError */
  readonly exportServed: (path: string, to: string) => Promise<void>
  readonly signal: AbortSignal
}

/** A program that embeds a node leaves no options behind, so its databases are found by name. */
export function namedLikeDatabases(dataDir: string, entries: readonly string[]): string[] {
  const within = (entry: string): string[] =>
    statOf(join(dataDir, entry))?.isDirectory() === true && !entry.includes('.partial-')
      ? globSync('**/*.{duckdb,ddb,db}', { cwd: join(dataDir, entry) }).map((name) =>
          posix.join(entry, ...name.split(sep)),
        )
      : []
  return entries
    .filter((entry) => !entry.startsWith('.'))
    .flatMap((entry) => [entry, ...within(entry)])
    .filter((name) => /\.(?:duckdb|ddb|db)$/.test(name))
}

/** Returns those of the names that are DuckDB files. @throws the file system's error */
export async function findDatabases(dataDir: string, names: readonly string[]): Promise<string[]> {
  const found: string[] = []
  for (const name of new Set(names)) {
    if (fitsArchive(name) && (await isDuckDbFile(join(dataDir, name)))) found.push(name)
  }
  return found
}

function fitsArchive(name: string): boolean {
  return ['', ...LOG_ENDINGS].every((ending) => isArchivable(name + ending))
}

/**
 * Names the files of the DuckDB primaries that have no place in the backup yet, by their paths.
 * @param isSaved whether the backup holds the file at a path already
 * @param present the files of the data folder
 * @throws MeshError ERR_BACKUP_FILE if the file of a primary cannot be saved
 */
export async function nameOtherPrimaries(
  known: readonly KnownDatabase[],
  isSaved: (path: string) => boolean,
  present: readonly string[],
): Promise<ReadonlyMap<string, string>> {
  const names = new Map<string, string>()
  for (const { name: database, path, isPrimary } of known) {
    if (path === null || isPrimary !== true || isSaved(path)) continue
    try {
      if ((await stat(path)).isDirectory()) continue
      if (!(await isDuckDbFile(path))) throw new Error('it is no DuckDB file')
    } catch (error) {
      throw new MeshError(
        'ERR_BACKUP_FILE',
        `the primary of ${database} cannot be saved from ${path}: ${errorMessage(error)}`,
        { nextStep: 'Check its drive and permissions, or pass --no-databases.', cause: error },
      )
    }
    const folder = `${OUTSIDE_FOLDER}/${database}`
    const isFree = (name: string): boolean => fitsArchive(name) && !present.includes(name)
    let name = `${folder}/${basename(path)}`
    for (let count = 1; !isFree(name); count++) name = `${folder}/${count}.duckdb`
    names.set(path, name)
  }
  return names
}

/**
 * Yields a database and its logs as of one moment. They are copied into `draft` first, because
 * an attempt may have to be repeated. Only the node can copy a file that it writes all the time.
 */
export async function* filesOfDatabase(
  { name, path }: { readonly name: string; readonly path: string },
  draft: string,
  { dataDir, exportServed, signal }: SavingOptions,
): AsyncGenerator<ArchivedFile, void, void> {
  const copied = join(draft, `database${UNFINISHED_ENDING}`)
  // The node may be unable to write beside the backup.
  const exported = join(dataDir, `backup.${randomBytes(6).toString('hex')}.tmp`)
  try {
    let copy = copied
    if (!(await copyDatabase(path, copy, signal))) await exportServed(path, (copy = exported))
    for (const ending of ['', ...LOG_ENDINGS]) {
      const found = await (ending === '' ? stat(copy) : stat(copy + ending).catch(ignoreMissing))
      if (found === undefined) continue
      const handle = await open(copy + ending)
      try {
        // An open file stays readable without its name, and a kill then leaves nothing of it.
        await rm(copy + ending)
        const chunks = handle.createReadStream({ highWaterMark: 1 << 20 })
        const content = { sizeBytes: found.size, chunks: addAbortSignal(signal, chunks) }
        yield { name: name + ending, content, modifiedWallMs: found.mtimeMs }
      } finally {
        await handle.close()
      }
    }
  } finally {
    for (const ending of ['', ...LOG_ENDINGS]) await rm(copied + ending, { force: true })
    await rm(exported, { force: true })
  }
}
