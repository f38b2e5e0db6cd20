/** Where replication keeps its files in the data folder (docs/DATA-FOLDER.md). */
import { join } from 'node:path'

export const COPIES_FOLDER = 'copies'

export function copyFolderOf(dataDir: string, database: string): string {
  return join(dataDir, COPIES_FOLDER, database)
}

/** The file exists once the database has been followed. */
export function historyPathOf(folder: string): string {
  return join(folder, 'source.json')
}
