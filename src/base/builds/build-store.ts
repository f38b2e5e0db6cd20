/**
 * A folder with copies of installations, which the nodes of one user share.
 *
 * Each process that runs from a copy has a file in its folder `users`. A copy is deleted only
 * after `rmdir` of that folder has succeeded, and a process joins only by creating its file there.
 * The file system orders the two, so no process loses its copy. A kernel lock on the file shows
 * other containers whether the process still runs. Without locks, it renews the file's time.
 */
import { createHash, randomBytes } from 'node:crypto'
import * as fs from 'node:fs'
import { hostname } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { background } from '../background.ts'
import { isFileLocked, lockFile } from '../files/file-lock.ts'
import { identifyProcess, isRunning } from '../process/process-identity.ts'
import { type BuildFile, listBuildFiles } from './build-files.ts'

/** A copy must leave this much room for the databases. */
const FREE_BYTES_MIN = 256 << 20
/** A younger copy may not have its first user yet. */
const UNUSED_AGE_MS_MIN = 60_000
/** Ends the name of a user's file once its process has locked it. */
const LOCKED_SUFFIX = '@locked'
/** Ends the name of a user's file whose process cannot lock it, and renews its time instead. */
const RENEWED_SUFFIX = '@renewed'
const RENEW_MS = 3_600_000
/** A process counts as ended after this time without a renewal. It allows for long pauses. */
const RENEWED_AGE_MS_MAX = 30 * 24 * 3_600_000
const copyName = /^[0-9a-f]{16}(-\w{6})?$/
/** Every build has this file, and every installation writes it anew. */
const MAIN_FILE = 'dist/bundle/main.js'

/** A folder with any other name at its top is no copy. */
const COPY_NAMES = ['users', 'package.json', 'dist', 'node_modules', 'deleted']
/** A copy has one of these paths from its creation until its deletion. */
const COPY_MARKS = ['users', 'dist/build.txt', 'deleted/dist']

/** Names of the files in `users` that this module has created. */
const ownUsers = new Set<string>()

/**
 * Returns the folder of a copy of the installation, which stays while this process runs.
 * @throws an error that says why the store cannot hold one
 */
export function holdCopy(installation: string, store: string): string {
  const files = listBuildFiles(installation)
  const name = nameOf(files)
  fs.mkdirSync(store, { recursive: true, mode: 0o700 })
  // Root may run with another user's HOME, and must not load code that this user can change.
  if (!isOwnFolder(store)) throw new Error(`${store} belongs to another user`)
  const shared = join(store, name)
  const hasJoined = joinCopy(shared, files)
  deleteUnusedCopies(store, new Set())
  if (hasJoined) return shared

  const own = fs.mkdtempSync(`${shared}-`)
  try {
    fillCopy(own, files)
    if (nameOf(listBuildFiles(installation)) !== name)
      throw new Error(`${installation} changed while it was copied`)
    // EACCES: a Windows drive in WSL cannot rename a folder with an open file.
    if (succeeds(() => fs.renameSync(own, shared), 'ENOTEMPTY', 'EEXIST', 'EACCES')) return shared
    if (!joinCopy(shared, files)) return own
  } catch (error) {
    deleteFolder(own)
    throw error
  }
  deleteFolder(own)
  return shared
}

/**
 * Deletes the unused copies in a store when this process ends. Its own copy stays for the next
 * start, unless the installation has been replaced or removed: no start would use it then.
 * @param held `mainVersion` of the installation before the copy was made
 */
export function leaveCopy(copy: string, installation: string, held: string | null): void {
  // The user may have deleted the store.
  if (!fs.existsSync(copy)) return
  const isOutdated = mainVersion(installation) !== held
  deleteUnusedCopies(dirname(copy), isOutdated ? ownUsers : new Set())
}

/** Returns a text that changes with each installation or build; null if there is none. */
export function mainVersion(installation: string): string | null {
  const status = fs.statSync(join(installation, MAIN_FILE), { throwIfNoEntry: false })
  return status === undefined ? null : `${status.ino}:${status.mtimeMs}`
}

/** Deletes the unused copies in a store that an earlier start has used, and this one does not. */
export function clearFormerStore(store: string): void {
  if (fs.existsSync(store) && isOwnFolder(store)) deleteUnusedCopies(store, new Set())
}

function isOwnFolder(folder: string): boolean {
  return process.getuid === undefined || fs.statSync(folder).uid === process.getuid()
}

/** The name covers the boot, because a copy is not flushed and may be damaged by a power cut. */
function nameOf(files: readonly BuildFile[]): string {
  const described = JSON.stringify([identifyProcess(process.pid).boot, files])
  return createHash('sha256').update(described).digest('hex').slice(0, 16)
}

/** Returns false if the copy is missing, incomplete, or being deleted. */
function joinCopy(copy: string, files: readonly BuildFile[]): boolean {
  const isWhole = files.every(
    ({ path, sizeBytes }) =>
      fs.statSync(`${copy}/${path}`, { throwIfNoEntry: false })?.size === sizeBytes,
  )
  return isWhole && succeeds(() => addUser(copy), 'ENOENT')
}

function fillCopy(copy: string, files: readonly BuildFile[]): void {
  fs.mkdirSync(join(copy, 'users'))
  const userFile = addUser(copy)
  if (!succeeds(() => fs.accessSync(userFile, fs.constants.X_OK), 'EACCES'))
    throw new Error(`${dirname(copy)} is mounted with noexec`)
  const { bavail, bsize } = fs.statfsSync(copy)
  if (bavail * bsize < files.reduce((sum, file) => sum + file.sizeBytes, FREE_BYTES_MIN))
    throw new Error(`${dirname(copy)} has too little free space`)

  for (const { source, path } of files) {
    fs.mkdirSync(dirname(join(copy, path)), { recursive: true })
    // A hard link would not do: `cp` over an installation writes into the files that it has.
    fs.copyFileSync(source, join(copy, path), fs.constants.COPYFILE_FICLONE)
  }
}

/** The file is empty, so that a process can join on a full disk. */
function addUser(copy: string): string {
  const { pid, startTicks, boot } = identifyProcess(process.pid)
  const fields = [pid, startTicks, boot, pidNamespace(), hostname(), randomBytes(4).toString('hex')]
  const path = join(copy, 'users', fields.join('@'))
  fs.writeFileSync(path, '', { mode: 0o700 })
  const isLocked = lockFile(path) !== null
  const userFile = path + (isLocked ? LOCKED_SUFFIX : RENEWED_SUFFIX)
  fs.renameSync(path, userFile)
  ownUsers.add(basename(userFile))
  if (!isLocked) keepRenewing(userFile)
  return userFile
}

/** A new copy is renamed after its first user has joined, so the file has two possible paths. */
function keepRenewing(userFile: string): void {
  const paths = new Set([userFile, userFile.replace(/-\w{6}(?=.users.[^/\\]+$)/, '')])
  const renew = (path: string): Promise<void> => fs.promises.utimes(path, new Date(), new Date())
  // A renewal that fails has hundreds of further attempts before the file counts as old.
  setInterval(() => background(Promise.allSettled([...paths].map(renew))), RENEW_MS).unref()
}

/** Without a lock, a process of another host or container runs while it renews its file. */
function hasEnded(userFile: string): boolean {
  const isLocked = userFile.endsWith(LOCKED_SUFFIX) ? isFileLocked(userFile) : null
  if (isLocked !== null) return !isLocked
  const [pid, startTicks, boot = '', namespace, host] = basename(userFile).split('@')
  const identity = { pid: Number(pid), startTicks: Number(startTicks), boot }
  const isOld =
    userFile.endsWith(RENEWED_SUFFIX) &&
    Date.now() - fs.statSync(userFile).mtimeMs > RENEWED_AGE_MS_MAX
  if (boot !== identifyProcess(process.pid).boot) return host === hostname() || isOld
  // Without a start time there is no /proc, so equal boots and namespaces prove nothing.
  if (identity.startTicks === 0 && host !== hostname()) return isOld
  return namespace === pidNamespace() ? !isRunning(identity) : isOld
}

function pidNamespace(): string {
  const path = '/proc/self/ns/pid'
  return String(fs.existsSync(path) ? fs.statSync(path).ino : 0)
}

function copiesIn(store: string): string[] {
  return fs
    .readdirSync(store, { withFileTypes: true })
    .filter((entry) => entry.isDirectory() && copyName.test(entry.name))
    .map(({ name }) => join(store, name))
}

/**
 * Whether the folder is a copy, also one that is half made or half deleted. A store within a data
 * folder may also hold folders of the user.
 */
function isCopy(folder: string): boolean {
  const names = fs.readdirSync(folder)
  const hasMark = COPY_MARKS.some((path) => fs.existsSync(join(folder, path)))
  return hasMark && names.every((name) => COPY_NAMES.includes(name))
}

/** @param leaving names of the files in `users` whose process is about to end */
function deleteUnusedCopies(store: string, leaving: ReadonlySet<string>): void {
  for (const copy of copiesIn(store)) deleteIfUnused(copy, leaving)
}

function deleteIfUnused(copy: string, leaving: ReadonlySet<string>): void {
  // These errors mean that the copy is in use, or that another process is deleting it.
  succeeds(() => deleteWithEndedUsers(copy, leaving), 'ENOTEMPTY', 'EEXIST', 'ENOENT')
}

function deleteWithEndedUsers(copy: string, leaving: ReadonlySet<string>): void {
  if (!isCopy(copy)) return
  const users = join(copy, 'users')
  const hasFolder = fs.existsSync(users)
  const userFiles = hasFolder ? fs.readdirSync(users).map((user) => join(users, user)) : []
  const isYoung = Math.abs(Date.now() - fs.statSync(copy).mtimeMs) < UNUSED_AGE_MS_MIN
  if (userFiles.length === 0 && isYoung) return
  const ended = userFiles.filter((file) => leaving.has(basename(file)) || hasEnded(file))
  for (const userFile of ended) fs.unlinkSync(userFile)
  if (hasFolder) fs.rmdirSync(users)
  // Move it away first, so that a new copy of the same build can take the name meanwhile.
  const aside = fs.mkdtempSync(`${copy.replace(/-\w{6}$/, '')}-`)
  try {
    fs.renameSync(copy, join(aside, 'deleted'))
  } finally {
    deleteFolder(aside)
  }
}

function deleteFolder(folder: string): void {
  fs.rmSync(folder, { recursive: true, force: true })
}

/** Returns false if the call fails with one of the expected codes. */
function succeeds(call: () => unknown, ...expected: readonly string[]): boolean {
  try {
    call()
    return true
  } catch (error) {
    if (expected.includes((error as NodeJS.ErrnoException).code ?? '')) return false
    throw error
  }
}
