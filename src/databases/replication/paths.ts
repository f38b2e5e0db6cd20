/** The paths of replication's files in the data folder (docs/DATA-FOLDER.md). */
import { join } from 'node:path'

export const COPIES_FOLDER = 'copies'

export function copyFolderOf(dataDir: string, database: string): string {
  return join(dataDir, COPIES_FOLDER, database)
}

/** The file exists once the database has been followed. */
export function historyPathOf(folder: string): string {
  return join(folder, 'source.json')
}

/** The file exists once a primary with a writer's record has opened the database. */
export function checkpointRecordPathOf(folder: string): string {
  return join(folder, 'checkpoint.json')
}

/** The file exists while a handover overrides the settings of the copy, or is not finished. */
export function savedRolePathOf(folder: string): string {
  return join(folder, 'handover.json')
}

/** The file exists while the copy stays back, because a different node is the primary. */
export function stepBackPathOf(folder: string): string {
  return join(folder, 'second-primary.json')
}

/** The file exists once the copy has an archive that must not vanish. */
export function archiveRecordPathOf(folder: string): string {
  return join(folder, 'archive.json')
}

/** The file exists if the copy's archive came with the writes, and not from its own settings. */
export function inheritedArchivePathOf(folder: string): string {
  return join(folder, 'archive-inherited.json')
}

/** Holds the primary of a node that has no path for the database. */
export function primaryFolderOf(folder: string): string {
  return join(folder, 'primary')
}

/** The file exists while the writes are elsewhere for a rolling restart. */
export function lentPathOf(folder: string): string {
  return join(folder, 'lent')
}

/** The file exists once the copy has been asked to be synchronous. */
export function tailPathOf(folder: string): string {
  return join(folder, 'synced.log')
}

/** Holds the states with commits that a takeover has left behind. */
export function unmergedFolderOf(folder: string): string {
  return join(folder, 'unmerged')
}

/** DuckDB names a catalogue after the start of its file's name, so that stays. */
export function unmergedNameOf(
  root: string,
  { identity, epoch }: { readonly identity: string; readonly epoch: number },
): string {
  return `${root.split('.')[0] ?? ''}.${identity.slice(-6)}-epoch-${epoch}.duckdb`
}
