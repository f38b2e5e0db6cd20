/** Describes the folders under `copies/`, for commands that work whether the node runs or not. */
import { existsSync, readdirSync } from 'node:fs'
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { globSync } from '../../base/files/glob.ts'
import { ignoreMissing } from '../../base/files/atomic-write.ts'
import { COPIES_FOLDER, copyFolderOf, primaryFolderOf, unmergedFolderOf } from './paths.ts'

/** A folder with files that were fetched from another node. */
export interface FetchedCopy {
  readonly database: string
  readonly folder: string
  /**
   * The copy has taken over the writes or is about to, so it may have data that no other node has.
   */
  readonly isPrimary: boolean
}

/** Returns null if the data folder has no fetched files of the database. */
export function fetchedCopyOf(dataDir: string, database: string): FetchedCopy | null {
  const folder = copyFolderOf(dataDir, database)
  const primary = primaryFolderOf(folder)
  const isPrimary = existsSync(primary) && readdirSync(primary).length > 0
  return isPrimary || existsSync(join(folder, 'slots')) ? { database, folder, isPrimary } : null
}

export async function fetchedCopies(dataDir: string): Promise<FetchedCopy[]> {
  const names = (await readdir(join(dataDir, COPIES_FOLDER)).catch(ignoreMissing)) ?? []
  return names.toSorted().flatMap((name) => fetchedCopyOf(dataDir, name) ?? [])
}

/** Lists the DuckDB files with commits that a takeover has left behind, of one database or all. */
export function unmergedFiles(dataDir: string, database = '*'): string[] {
  const pattern = join(unmergedFolderOf(join(COPIES_FOLDER, database)), '*.duckdb')
  return globSync(pattern, { cwd: dataDir })
    .sort()
    .map((name) => join(dataDir, name))
}
