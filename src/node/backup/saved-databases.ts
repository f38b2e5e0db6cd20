/** The DuckDB databases of a data folder, as files of a backup. */
import { randomBytes } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { mkdtemp, rm, stat } from 'node:fs/promises'
import { join, posix, sep } from 'node:path'
import { globSync } from '../../base/files/glob.ts'
import { ignoreMissing } from '../../base/files/atomic-write.ts'
import { isDuckDbFile } from '../../engines/duckdb/database-path.ts'
import { copyDatabase } from '../../engines/duckdb/file/copy-database.ts'
import { statOf } from '../../engines/duckdb/file/file-watch.ts'
import { LOG_ENDINGS } from '../../engines/duckdb/file/log-file.ts'
import { type ArchivedFile, isArchivable } from './archive.ts'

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
    const fits = ['', ...LOG_ENDINGS].every((ending) => isArchivable(name + ending))
    if (fits && (await isDuckDbFile(join(dataDir, name)))) found.push(name)
  }
  return found
}

/**
 * Yields a database and its logs as of one moment. They are copied beside the backup first, because
 * an attempt may have to be repeated. Only the node can copy a file that it writes all the time.
 */
export async function* filesOfDatabase(
  name: string,
  { dataDir, file, exportServed, signal }: SavingOptions,
): AsyncGenerator<ArchivedFile, void, void> {
  const path = join(dataDir, name)
  const draft = await mkdtemp(`${file}.partial-`)
  // The node may be unable to write beside the backup.
  const exported = join(dataDir, `backup.${randomBytes(6).toString('hex')}.tmp`)
  try {
    let copy = join(draft, 'copy')
    if (!(await copyDatabase(path, copy, signal))) await exportServed(path, (copy = exported))
    for (const ending of ['', ...LOG_ENDINGS]) {
      const found = await (ending === '' ? stat(copy) : stat(copy + ending).catch(ignoreMissing))
      if (found === undefined) continue
      const chunks = createReadStream(copy + ending, { signal, highWaterMark: 1 << 20 })
      const content = { sizeBytes: found.size, chunks }
      yield { name: name + ending, content, modifiedWallMs: found.mtimeMs }
    }
  } finally {
    await rm(draft, { recursive: true, force: true })
    await rm(exported, { force: true })
  }
}
