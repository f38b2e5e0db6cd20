/**
 * Writes the backup of a data folder. It only reads that folder and does not lock it, so it works
 * whether the node runs or not.
 */
import { existsSync } from 'node:fs'
import { readdir, readFile, realpath, rename, stat, writeFile } from 'node:fs/promises'
import { basename, dirname, isAbsolute, join, relative, sep } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { errorMessage, MeshError } from '../../base/errors.ts'
import { isMissing, syncFolder } from '../../base/files/atomic-write.ts'
import { isDraftName, UNFINISHED_ENDING, withDraftFolder } from '../../base/files/draft-folder.ts'
import { readRuntimeFile } from '../../base/local/runtime-file.ts'
import { LOG_FILE } from '../../coordination/raft/log-file.ts'
import {
  fetchedCopies,
  type FetchedCopy,
  unmergedFiles,
} from '../../databases/replication/copy-folders.ts'
import { databaseOf } from '../../engines/duckdb/file/log-file.ts'
import {
  type ArchivedFile,
  BACKUP_FORMAT,
  encodeArchive,
  FILE_BYTES_MAX,
  FORMAT_WITHOUT_DATABASES,
  isArchivable,
  type Manifest,
  readManifest,
} from './archive.ts'
import { findGaps, type KnownDatabase } from './database-gaps.ts'
import { checkComplete, peerIdIn } from './folder-check.ts'
import { classOf, hasListedFiles, OUTSIDE_FOLDER } from './folder-contents.ts'
import {
  filesOfDatabase,
  findDatabases,
  namedLikeDatabases,
  nameOtherPrimaries,
  type SavingOptions,
} from './saved-databases.ts'

const readsMax = 50
const rereadDelayMs = 20

export interface BackupOptions extends SavingOptions {
  readonly withHistory: boolean
  readonly withDatabases: boolean
  /** Absolute paths of the databases that the node's options name. */
  readonly databasePaths: readonly string[]
  /** The databases that the options name, or the running node serves. */
  readonly knownDatabases: readonly KnownDatabase[]
  /** Absolute path of the configuration file; it need not exist. */
  readonly configPath: string | null
  /** Absolute paths of the files that the node's options name, such as certificates. */
  readonly optionFiles: readonly string[]
  readonly cluster: string | null
  readonly version: string
  readonly wallMs: number
}

export interface BackupView extends Manifest {
  readonly file: string
  readonly sizeBytes: number
  readonly files: readonly string[]
  /** Files and folders in the data folder that are not the node's, and so not in the backup. */
  readonly unknownFiles: readonly string[]
  /** Followed databases, whose files are not in the backup. */
  readonly fetchedCopies: readonly FetchedCopy[]
  /** Files with commits that a takeover has left behind, unless the backup holds them. */
  readonly unmergedFiles: readonly string[]
}

/** @throws MeshError ERR_BACKUP_FILE, ERR_DATA_DIR_UNUSABLE, ERR_KEY_FILE_DAMAGED */
export async function writeBackup(options: BackupOptions): Promise<BackupView> {
  const { dataDir, file, optionFiles, cluster, version, wallMs, signal } = options
  checkComplete(dataDir)
  const peerId = await peerIdIn(dataDir)
  if (peerId === null)
    throw new MeshError('ERR_DATA_DIR_UNUSABLE', `no node has ever started on ${dataDir}`, {
      nextStep: 'Name the data folder of the node with --data-dir.',
    })
  await checkTarget(file, dataDir, peerId)
  const folders = [dataDir, await realpath(dataDir)]
  const namesByPath = await namesOf([...optionFiles, ...options.databasePaths], folders)
  const namesIn = (paths: readonly string[]): string[] =>
    paths.flatMap((path) => namesByPath.get(path) ?? [])
  const state = await readState(dataDir, namesIn(optionFiles), signal)
  const present = (await listFolder(dataDir)).filter((name) => !isDraftName(name))
  const own = [
    ...present.filter((name) => classOf(name) === 'database'),
    ...namesIn(options.databasePaths),
  ]
  const others = present.filter((name) => [null, 'database'].includes(classOf(name)))
  const inside = !options.withDatabases
    ? []
    : await findDatabases(dataDir, [...own, ...namedLikeDatabases(dataDir, others)]).catch(
        (error: unknown) => {
          throw unreadable(dataDir, error)
        },
      )
  const files = state.map(({ name }) => name)
  const movable = [...namesIn(optionFiles).filter((name) => files.includes(name)), ...inside]
  const named = new Set(movable)
  const known = options.knownDatabases
  const knownNames = await namesOf(
    known.flatMap(({ path }) => path ?? []),
    folders,
  )
  const isSaved = (path: string): boolean => inside.includes(knownNames.get(path) ?? '')
  const outside = await nameOtherPrimaries(options.withDatabases ? known : [], isSaved, inside)
  const saved = [
    ...inside.map((name) => ({ name, path: join(dataDir, name) })),
    ...Array.from(outside, ([path, name]) => ({ name, path })),
  ]
  const databases = saved.map(({ name }) => name)
  const origins = [
    ...movable.flatMap((name) => folders.map((folder) => [join(folder, name), name] as const)),
    ...[...namesByPath].filter(([, name]) => movable.includes(name)),
    ...outside,
  ]
  const manifest: Manifest = {
    format: databases.length > 0 ? BACKUP_FORMAT : FORMAT_WITHOUT_DATABASES,
    version,
    createdWallMs: wallMs,
    peerId,
    tcpMultiaddrs: await addressesOf(dataDir),
    cluster,
    outsideFiles: [
      ...optionFiles.filter((path) => !namesByPath.has(path)),
      ...options.databasePaths.filter(
        (path) =>
          !namesByPath.has(path) &&
          !outside.has(path) &&
          folders.some((folder) => path.startsWith(folder + sep)) &&
          !own.includes(nameIn(dataDir, path)),
      ),
      ...[...new Set(own)]
        .filter((name) => databaseOf(name) === name && !databases.includes(name))
        .filter((name) => name !== OUTSIDE_FOLDER || databases.length === 0)
        .filter((name) => !/^copies\/[^/]+\/unmerged\//.test(name))
        .map((name) => join(dataDir, name)),
    ],
    databases,
    origins: Object.fromEntries(origins),
    configFile: origins.find(([path]) => path === options.configPath)?.[1] ?? null,
    outsideDatabases: Object.fromEntries(outside),
    gaps: await findGaps({
      dataDir,
      known,
      files: databases,
      namesByPath: new Map([...knownNames, ...outside]),
    }),
  }
  async function* allFiles(draft: string): AsyncGenerator<ArchivedFile, void, void> {
    yield* state
    for (const database of saved)
      for await (const read of filesOfDatabase(database, draft, options)) {
        files.push(read.name)
        yield read
      }
    if (!options.withHistory) return
    for (const name of present.filter((one) => classOf(one) === 'history' && isArchivable(one))) {
      signal.throwIfAborted()
      // A database or a file of the options may lie among the history, and is saved already.
      if (named.has(databaseOf(name))) continue
      // The node may have packed or pruned the file since the listing.
      const read = await readOne(dataDir, name)
      if (read === null) continue
      files.push(name)
      yield read
    }
  }
  try {
    await withDraftFolder(file, async (draft) => {
      const unfinished = join(draft, `backup${UNFINISHED_ENDING}`)
      await writeFile(unfinished, encodeArchive(manifest, allFiles(draft)), {
        mode: 0o600,
        flush: true,
      })
      await rename(unfinished, file)
      await syncFolder(dirname(file))
    })
  } catch (error) {
    throw error instanceof MeshError ? error : unwritable(file, error)
  }
  const unknownFiles = present
    .filter(
      (name) => classOf(name) === null || (classOf(name) !== 'recreated' && !isArchivable(name)),
    )
    .filter((name) => !files.some((kept) => `${kept}/`.startsWith(`${databaseOf(name)}/`)))
  const copies = await fetchedCopies(dataDir)
  const sizeBytes = (await stat(file)).size
  return {
    ...manifest,
    file,
    sizeBytes,
    files,
    unknownFiles,
    fetchedCopies: copies,
    unmergedFiles: unmergedFiles(dataDir).filter((path) => !files.includes(nameIn(dataDir, path))),
  }
}

/** Returns the names of the paths that lie in the data folder, also by way of a link. */
async function namesOf(
  paths: readonly string[],
  folders: readonly string[],
): Promise<ReadonlyMap<string, string>> {
  const names = new Map<string, string>()
  for (const path of paths) {
    const forms = existsSync(path) ? [path, await realpath(path)] : [path]
    const name = forms
      .flatMap((form) => folders.map((folder) => nameIn(folder, form)))
      .find(isArchivable)
    if (name !== undefined) names.set(path, name)
  }
  return names
}

function nameIn(folder: string, path: string): string {
  return relative(folder, path).replaceAll(sep, '/')
}

/** Refuses a backup that would be lost with the folder, or would replace some other file. */
async function checkTarget(file: string, dataDir: string, peerId: string): Promise<void> {
  const folder = await realpath(dirname(file)).catch((error: unknown) => {
    throw unwritable(file, error)
  })
  const within = nameIn(await realpath(dataDir), join(folder, basename(file)))
  if (!within.startsWith('../') && !isAbsolute(within))
    throw new MeshError('ERR_BACKUP_FILE', `${file} is in the data folder ${dataDir}`, {
      nextStep: 'Name a file outside of it, so that the backup is not lost with the folder.',
    })
  if (!existsSync(file)) return
  const earlier = await readManifest(file).catch((error: unknown) => {
    if (error instanceof MeshError) return null
    throw error
  })
  if (earlier?.peerId !== peerId)
    throw new MeshError('ERR_BACKUP_FILE', `${file} exists, and is not a backup of this node`, {
      nextStep: 'Name another file, or delete this one first.',
    })
}

/**
 * Returns the state as it was at one moment. The node replaces each file atomically, so two equal
 * readings show what all files held between them. The agreed log may grow meanwhile: its beginning
 * is a valid log.
 */
async function readState(
  dataDir: string,
  named: readonly string[],
  signal: AbortSignal,
): Promise<readonly ArchivedFile<Buffer>[]> {
  const readAll = async (): Promise<ArchivedFile<Buffer>[]> => {
    const listed = (await listFolder(dataDir)).filter((name) => classOf(name) === 'state')
    const names = [...new Set([...listed.filter(isArchivable), ...named])]
    const files = await Promise.all(names.map((name) => readOne(dataDir, name)))
    return files.filter((file) => file !== null)
  }
  const isUnchanged = (
    { name, content }: ArchivedFile<Buffer>,
    later?: ArchivedFile<Buffer>,
  ): boolean =>
    later?.name === name &&
    content.equals(name === LOG_FILE ? later.content.subarray(0, content.length) : later.content)
  for (let reads = 0; reads < readsMax; reads++) {
    const [first, second] = [await readAll(), await readAll()]
    if (first.length === second.length && first.every((file, at) => isUnchanged(file, second[at])))
      return first
    await delay(rereadDelayMs, undefined, { signal })
  }
  throw new MeshError('ERR_DATA_DIR_UNUSABLE', `the files in ${dataDir} change all the time`, {
    nextStep: 'Run the command again, or stop the node first.',
  })
}

/** Lists a data folder. Enters only the folders that hold files for a backup. */
async function listFolder(dataDir: string, folder = ''): Promise<string[]> {
  const path = join(dataDir, folder)
  const entries = await readdir(path).catch((error: unknown) => {
    if (isMissing(error) || (error as NodeJS.ErrnoException).code === 'ENOTDIR') return []
    throw unreadable(path, error)
  })
  const lists = entries.toSorted().map(async (entry) => {
    const name = folder === '' ? entry : `${folder}/${entry}`
    const isEntered = classOf(name) !== 'recreated' && hasListedFiles(name)
    return isEntered ? await listFolder(dataDir, name) : [name]
  })
  return (await Promise.all(lists)).flat()
}

/** Returns null if the file is gone. Follows a link, such as one to a mounted secret. */
async function readOne(dataDir: string, name: string): Promise<ArchivedFile<Buffer> | null> {
  const path = join(dataDir, name)
  try {
    const found = await stat(path)
    if (!found.isFile()) throw new Error('it is not a plain file')
    if (found.size > FILE_BYTES_MAX) throw new Error('it is larger than 1 GiB')
    return { name, content: await readFile(path), modifiedWallMs: found.mtimeMs }
  } catch (error) {
    if (isMissing(error)) return null
    throw unreadable(path, error)
  }
}

async function addressesOf(dataDir: string): Promise<readonly string[]> {
  try {
    return (await readRuntimeFile(dataDir)).tcpMultiaddrs
  } catch (error) {
    if (error instanceof MeshError && error.code === 'ERR_NO_NODE') return []
    throw error
  }
}

function unreadable(path: string, cause: unknown): MeshError {
  return new MeshError('ERR_DATA_DIR_UNUSABLE', `${path} cannot be read: ${errorMessage(cause)}`, {
    cause,
    details: { path },
  })
}

function unwritable(file: string, cause: unknown): MeshError {
  return new MeshError('ERR_BACKUP_FILE', `${file} cannot be written: ${errorMessage(cause)}`, {
    nextStep: 'Check its folder, the permissions and the free disk space.',
    cause,
  })
}
