/** Finds the databases of a node whose current data a backup does not hold. */
import { basename, join, posix } from 'node:path'
import { globSync } from '../../base/files/glob.ts'
import { fetchedCopyOf } from '../../databases/replication/copy-folders.ts'
import { readHeldState } from '../../databases/replication/follower/held-state.ts'
import { readSavedRole } from '../../databases/replication/handover/saved-role.ts'
import { COPIES_FOLDER, copyFolderOf } from '../../databases/replication/paths.ts'
import { readHistory } from '../../databases/replication/source/history-file.ts'
import type { DatabaseGap } from './archive.ts'

export interface KnownDatabase {
  readonly name: string
  /** Absolute path of the node's own files of it; null if it has none. */
  readonly path: string | null
  /** Whether the node takes the writes of that path, as far as its options or the node say. */
  readonly isPrimary?: boolean
  /** Whether the mesh uses this copy as the source. Absent unless the running node has said so. */
  readonly isInUse?: boolean
}

export interface SavedDatabases {
  readonly dataDir: string
  readonly known: readonly KnownDatabase[]
  /** Names of the DuckDB files in the backup. */
  readonly files: readonly string[]
  /** Names within the data folder, by absolute path. */
  readonly namesByPath: ReadonlyMap<string, string>
}

export async function findGaps(saved: SavedDatabases): Promise<DatabaseGap[]> {
  const copies = globSync(join(COPIES_FOLDER, '*'), { cwd: saved.dataDir })
  const names = new Set([
    ...saved.known.map(({ name }) => name),
    ...copies.map((at) => basename(at)),
  ])
  const gaps = await Promise.all([...names].sort().map((name) => gapOf(name, saved)))
  return gaps.filter((gap) => gap !== null)
}

async function gapOf(database: string, saved: SavedDatabases): Promise<DatabaseGap | null> {
  const { dataDir, known } = saved
  const { path = null, isInUse } = known.find(({ name }) => name === database) ?? {}
  const { isDamaged, role, root, mayBeTakenOver } = await readRecords(
    copyFolderOf(dataDir, database),
  )
  const fetched = fetchedCopyOf(dataDir, database)
  const follows =
    role === undefined ? path === null && fetched?.isPrimary === false : role === 'follower'
  const file = savedFileOf(database, role === 'primary' ? null : path, root, saved)
  const gap = (kind: DatabaseGap['kind'], message: string): DatabaseGap => ({
    database,
    kind,
    file,
    message,
  })
  if (file === null) {
    if (follows)
      return gap(
        'followed',
        `The fetched files of ${database} are left out. A restored node fetches them again.`,
      )
    if (fetched?.isPrimary === true)
      return gap(
        'missing',
        `${fetched.folder} holds the primary of ${database}, which is not in the backup.`,
      )
    return path === null
      ? null
      : gap('missing', `The database ${database} is not in the backup: ${path}.`)
  }
  if (follows)
    return gap(
      'stale',
      `${file} in the backup is stale: the writes of ${database} have moved to another node, and it lacks all since then.`,
    )
  const doubt = (reason: string): DatabaseGap =>
    gap('unconfirmed', `${file} in the backup may be stale: ${reason}.`)
  if (isInUse === true) return null
  if (isInUse === false) return doubt(`the mesh did not use it as the primary of ${database}`)
  if (isDamaged) return doubt(`the records of this node's role for ${database} could not be read`)
  return mayBeTakenOver
    ? doubt(`the node was not serving ${database}, and another may have taken over the writes`)
    : null
}

interface CopyRecords {
  readonly isDamaged: boolean
  /** The role that a handover or takeover has given to the copy. */
  readonly role: 'primary' | 'follower' | undefined
  /** The name of the followed file. */
  readonly root: string | undefined
  readonly mayBeTakenOver: boolean
}

/** A damaged record must not prevent a backup. */
async function readRecords(folder: string): Promise<CopyRecords> {
  const [role, history, held] = await Promise.allSettled([
    readSavedRole(folder),
    readHistory(folder),
    readHeldState(folder),
  ])
  return {
    isDamaged: role.status === 'rejected' || history.status === 'rejected',
    role: role.status === 'fulfilled' ? role.value?.part : undefined,
    root: held.status === 'fulfilled' ? held.value?.description.root : undefined,
    mayBeTakenOver: history.status === 'fulfilled' && history.value?.isAgreed === true,
  }
}

/** Without a path, as for an embedded node or an unregistered file, the file's name decides. */
function savedFileOf(
  database: string,
  path: string | null,
  root: string | undefined,
  { known, files, namesByPath }: SavedDatabases,
): string | null {
  if (path !== null) return files.find((file) => file === namesByPath.get(path)) ?? null
  const isUnclaimed = (file: string): boolean =>
    !file.startsWith(`${COPIES_FOLDER}/`) &&
    !known.some((other) => namesByPath.get(other.path ?? '') === file)
  return (
    files.find((file) => file.startsWith(`${COPIES_FOLDER}/${database}/primary/`)) ??
    files
      .filter(isUnclaimed)
      .find((file) => posix.basename(file) === (root ?? `${database}.duckdb`)) ??
    null
  )
}
