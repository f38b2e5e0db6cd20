/**
 * Restores a data folder from a backup. The files are unpacked and checked in a folder of their
 * own, then moved into place. The data folder itself is never renamed: it may be a mount point.
 */
import { existsSync } from 'node:fs'
import { lchown, mkdir, readdir, rename, rm, stat, utimes } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { Readable } from 'node:stream'
import { finished } from 'node:stream/promises'
import { globSync } from '../../base/files/glob.ts'
import { DISPLACED_FILE } from '../../mesh/membership/displacement.ts'
import { errorMessage, MeshError } from '../../base/errors.ts'
import { syncFolder, writeFileAtomically } from '../../base/files/atomic-write.ts'
import { openDataFolder } from '../../base/files/data-folder.ts'
import { markRestored } from '../../coordination/fencing/record-file.ts'
import { type RestoredVote, revokeRestoredVote } from '../../coordination/group/restored-vote.ts'
import { readSavedRole } from '../../databases/replication/handover/saved-role.ts'
import {
  COPIES_FOLDER,
  historyPathOf,
  primaryFolderOf,
  savedRolePathOf,
} from '../../databases/replication/paths.ts'
import { readHistory } from '../../databases/replication/source/history-file.ts'
import { databaseOf } from '../../engines/duckdb/file/log-file.ts'
import { damaged, type Manifest, readArchive, readManifest } from './archive.ts'
import { peerIdIn } from './folder-check.ts'
import { classOf, hasListedFiles, UNFINISHED_RESTORE_FILE } from './folder-contents.ts'
import { movePaths } from './moved-paths.ts'

const stagingName = 'restore.tmp'

export interface RestoreOptions {
  readonly dataDir: string
  /** Absolute path of the backup. */
  readonly file: string
  /** Whether the backup may take the place of a node that the folder has. */
  readonly replaces: boolean
  /** False leaves the databases of the backup out, and those of the folder in place. */
  readonly withDatabases: boolean
  readonly wallMs: number
  readonly signal: AbortSignal
}

export interface RestoreView extends Manifest {
  readonly dataDir: string
  readonly files: readonly string[]
  /** Names of the DuckDB files that were restored. */
  readonly databases: readonly string[]
  /** The folder to which earlier files were moved; null if there were none. */
  readonly replacedDir: string | null
  /** Databases whose primary this node became after the backup. Their files were moved aside. */
  readonly replacedPrimaries: readonly string[]
  readonly vote: RestoredVote
}

/** The names that decide what a restore moves. */
interface Contents {
  /** The unpacked files. */
  readonly files: readonly string[]
  /** The databases to restore. */
  readonly databases: readonly string[]
  /** All databases of the backup. */
  readonly savedDatabases: readonly string[]
  /** Folders of the copies that stop being the primary. */
  readonly demoted: readonly string[]
}

/**
 * @throws MeshError ERR_BACKUP_FILE; ERR_DATA_DIR_LOCKED while a node runs on the folder;
 * ERR_OPTION_INVALID if it has a node; ERR_DATA_DIR_UNUSABLE
 */
export async function restoreBackup(options: RestoreOptions): Promise<RestoreView> {
  // A wrong path must not create the data folder.
  await readManifest(options.file)
  const folder = await openDataFolder(options.dataDir)
  const dataDir = folder.path
  const staging = join(dataDir, stagingName)
  const removeStaging = (): Promise<void> => rm(staging, { recursive: true, force: true })
  try {
    await removeStaging()
    const { manifest, files } = await unpack(staging, options)
    const vote = await revokeRestoredVote(staging, manifest.peerId)
    await markRestored(staging, options.wallMs)
    await movePaths(staging, dataDir, manifest)
    await giveToOwner(staging, dataDir)
    const staying = await keepRecordedCopies(staging, manifest.peerId, { ...options, dataDir })
    const demoted = await demotedCopies(dataDir, staging, staying)
    const databases = (manifest.databases ?? []).filter((name) => existsSync(join(staging, name)))
    const contents = { files, databases, savedDatabases: manifest.databases ?? [], demoted }
    const earlier = (await entriesToReplace(dataDir, staging, contents, options)).filter(
      (name) => classOf(name) === 'database' || !staying.some((copy) => name.startsWith(copy)),
    )
    options.signal.throwIfAborted()
    const time = new Date(options.wallMs).toISOString().replaceAll(/[-:.]/g, '')
    const replacedDir = join(dataDir, `replaced-${time}`)
    await moveIntoPlace({ dataDir, staging, replacedDir }, earlier, contents)
    await removeStaging()
    await folder.release()
    return {
      ...manifest,
      dataDir,
      files: files.filter(
        (name) =>
          !manifest.databases?.includes(databaseOf(name)) || databases.includes(databaseOf(name)),
      ),
      databases,
      vote,
      replacedDir: earlier.length > 0 ? replacedDir : null,
      replacedPrimaries: demoted.map((copy) => basename(copy)),
    }
  } catch (error) {
    await removeStaging()
    await folder.abandon()
    if (error instanceof MeshError) throw error
    throw new MeshError(
      'ERR_DATA_DIR_UNUSABLE',
      `${dataDir} cannot be restored: ${errorMessage(error)}`,
      { cause: error, details: { path: dataDir } },
    )
  }
}

async function unpack(
  staging: string,
  { file, withDatabases, signal }: RestoreOptions,
): Promise<{ readonly manifest: Manifest; readonly files: readonly string[] }> {
  const files: string[] = []
  const { databases = [], outsideDatabases = {} } = await readManifest(file)
  // A primary that is still at its place outside the data folder has later writes than the backup.
  const intact = Object.entries(outsideDatabases).filter(([path]) => existsSync(path))
  const skipped = withDatabases ? intact.map(([, name]) => name) : databases
  const manifest = await readArchive(file, async ({ name, content, modifiedWallMs }) => {
    signal.throwIfAborted()
    const chunks = Readable.from(content.chunks, { signal, highWaterMark: 1 })
    if (skipped.includes(databaseOf(name))) return await finished(chunks.resume())
    const path = join(staging, name)
    await mkdir(dirname(path), { recursive: true, mode: 0o700 })
    await writeFileAtomically(path, chunks, { mode: 'replace' })
    await utimes(path, new Date(modifiedWallMs), new Date(modifiedWallMs))
    files.push(name)
  })
  if ((await peerIdIn(staging)) !== manifest.peerId)
    throw damaged(file, 'it does not hold the identity of its node')
  return { manifest, files }
}

/**
 * Returns the folders of the node's copies whose writer coordination records. They keep their
 * history and part, which those of the backup would misdescribe. Only a primary gets its file back.
 * A restore without databases also keeps the part that a handover has given to a copy.
 */
async function keepRecordedCopies(
  staging: string,
  peerId: string,
  { dataDir, withDatabases }: RestoreOptions,
): Promise<string[]> {
  const staying: string[] = []
  for (const copy of globSync('copies/*/source.json', { cwd: dataDir }).map(dirname)) {
    // A damaged history or identity is what a restore is meant to replace.
    const [history, owner] = await Promise.allSettled([
      readHistory(join(dataDir, copy)),
      peerIdIn(dataDir),
    ])
    if (history.status === 'rejected') continue
    const staysAsItIs = !withDatabases && existsSync(savedRolePathOf(join(dataDir, copy)))
    if (history.value?.isAgreed !== true && !staysAsItIs) continue
    if (owner.status === 'fulfilled' && owner.value !== peerId) continue
    const isPrimary = await isPromoted(join(dataDir, copy))
    const staged = join(staging, copy)
    const dropped = [
      historyPathOf(staged),
      savedRolePathOf(staged),
      ...(isPrimary ? [] : [primaryFolderOf(staged)]),
    ]
    for (const path of dropped) await rm(path, { recursive: true, force: true })
    staying.push(`${copy}/`)
  }
  return staying
}

/**
 * Returns the folders of the copies that have become the primary since the backup. Their files
 * must move aside, because the next promotion would overwrite them.
 */
async function demotedCopies(
  dataDir: string,
  staging: string,
  staying: readonly string[],
): Promise<string[]> {
  const demoted: string[] = []
  for (const primary of globSync(primaryFolderOf(join(COPIES_FOLDER, '*')), { cwd: dataDir })) {
    const copy = dirname(primary)
    if (staying.includes(`${copy}/`) || (await isPromoted(join(staging, copy)))) continue
    if (await isPromoted(join(dataDir, copy))) demoted.push(copy)
  }
  return demoted
}

async function isPromoted(copy: string): Promise<boolean> {
  const [savedRole] = await Promise.allSettled([readSavedRole(copy)])
  return savedRole.status === 'fulfilled' && savedRole.value?.part === 'primary'
}

/** Lets a service read the files that root restores into its folder. */
async function giveToOwner(folder: string, dataDir: string): Promise<void> {
  const { uid, gid } = await stat(dataDir)
  if (process.getuid?.() !== 0 || uid === 0) return
  for (const name of ['.', ...(await readdir(folder, { recursive: true }))])
    await lchown(join(folder, name), uid, gid)
}

/** Lists what moves as a whole. A folder stays if it may hold databases that are not restored. */
async function entriesOf(folder: string, contents: Contents, within = ''): Promise<string[]> {
  const entries = await readdir(join(folder, within), { withFileTypes: true })
  const lists = entries.map(async (entry) => {
    const name = `${within}${entry.name}`
    const isWithin = (path: string): boolean => path.startsWith(`${name}/`)
    const isUsers =
      classOf(name) === 'database' ||
      (entry.isDirectory() && classOf(name) === null && !hasListedFiles(name))
    const isEntered =
      !entry.isFile() &&
      (/^copies(?:\/[^/]+)?$/.test(name) ||
        contents.savedDatabases.some(isWithin) ||
        (isUsers && contents.files.some(isWithin)))
    return isEntered ? await entriesOf(folder, contents, `${name}/`) : [name]
  })
  return (await Promise.all(lists)).flat()
}

/** Returns what the folder has of an earlier node, and what else is in the way of the backup. */
async function entriesToReplace(
  dataDir: string,
  staging: string,
  contents: Contents,
  { replaces }: RestoreOptions,
): Promise<readonly string[]> {
  const { databases, savedDatabases, demoted } = contents
  const staged = await entriesOf(staging, contents)
  const earlier = (await entriesOf(dataDir, contents)).filter((name) => {
    const isAt = (path: string): boolean => `${path}/`.startsWith(`${name}/`)
    if (demoted.some((copy) => `${name}/`.startsWith(`${primaryFolderOf(copy)}/`))) return true
    // DuckDB would replay the log of an earlier file into the restored one.
    if (savedDatabases.includes(databaseOf(name))) return databases.includes(databaseOf(name))
    const fileClass = classOf(name)
    if (fileClass === 'recreated') return name === DISPLACED_FILE
    if (fileClass === 'database') return staged.some(isAt)
    return fileClass !== null || hasListedFiles(name) || staged.some(isAt)
  })
  if (earlier.length > 0 && !replaces && !existsSync(join(dataDir, UNFINISHED_RESTORE_FILE)))
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `${dataDir} has files of a node already: ${earlier.slice(0, 5).join(', ')}`,
      { nextStep: 'Name an empty folder with --data-dir, or add --force to move them aside.' },
    )
  return earlier
}

/**
 * Undoes its moves if one fails. After a crash, `restore.unfinished` remains and keeps a node from
 * starting on a part of its files.
 */
async function moveIntoPlace(
  {
    dataDir,
    staging,
    replacedDir,
  }: Readonly<Record<'dataDir' | 'staging' | 'replacedDir', string>>,
  earlier: readonly string[],
  contents: Contents,
): Promise<void> {
  const marker = join(dataDir, UNFINISHED_RESTORE_FILE)
  const wasUnfinished = existsSync(marker)
  const moves = [
    ...earlier.map((name) => [join(dataDir, name), join(replacedDir, name)] as const),
    ...(await entriesOf(staging, contents)).map(
      (name) => [join(staging, name), join(dataDir, name)] as const,
    ),
  ]
  let moved = 0
  try {
    await writeFileAtomically(marker, '', { mode: 'replace' })
    for (const [from, to] of moves) {
      const made = await mkdir(dirname(to), { recursive: true, mode: 0o700 })
      if (made !== undefined) await giveToOwner(made, dataDir)
      await rename(from, to)
      moved++
    }
    for (const folder of new Set([dataDir, ...moves.map(([, to]) => dirname(to))]))
      await syncFolder(folder)
  } catch (error) {
    for (const [from, to] of moves.slice(0, moved).toReversed()) await rename(to, from)
    if (earlier.length > 0) await rm(replacedDir, { recursive: true, force: true })
    if (!wasUnfinished) await rm(marker, { force: true })
    throw error
  }
  await rm(marker)
  await syncFolder(dataDir)
}
