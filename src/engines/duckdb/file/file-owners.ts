/**
 * A DuckDB file has one writer or any number of readers, whichever paths lead to it. DuckDB's lock
 * keeps out other processes, but not its own, and closing any descriptor of the file drops it. So
 * a process claims a file before it opens it, even to read a few bytes.
 *
 * An idle database is closed and has no lock. So the node also compares the paths of its databases.
 */
import type { BigIntStats } from 'node:fs'
import { readdir, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { MeshError } from '../../../base/errors.ts'
import type { DatabaseRole } from '../../engine.ts'
import { type DatabasePath, inspectDatabasePath, pathError } from '../database-path.ts'
import { databaseOf, LOG_ENDINGS } from './log-file.ts'

export interface FileUse {
  readonly database: string
  readonly path: string
  readonly role: DatabaseRole
}

/** What the node knows about the owner of a database's file. */
export interface FileOwners {
  /** The file that the path led to when the node checked it. */
  readonly inode: string | null
  /** The files of the node's other databases, which count once the path leads elsewhere. */
  readonly others: readonly FileUse[]
}

/** The files that this process has open. */
const claims = new Set<FileUse & { readonly inode: string }>()

export function inodeOf({ dev, ino }: BigIntStats): string {
  return `${dev}:${ino}`
}

/** Returns null unless the path leads to a file. Opening it then reports why. */
export async function inodeAt(path: string): Promise<string | null> {
  const [found] = await Promise.allSettled([stat(path, { bigint: true })])
  return found.status === 'fulfilled' && found.value.isFile() ? inodeOf(found.value) : null
}

/** Returns the function that ends the claim. @throws MeshError ERR_DATABASE_PATH */
export function claimFile({ database, path, role }: FileUse, inode: string): () => void {
  const claim = { database, path, role, inode }
  const owner = [...claims].find((other) => other.inode === inode && excludes(other, claim))
  if (owner !== undefined) throw ownedError(claim, owner)
  claims.add(claim)
  return () => claims.delete(claim)
}

/** Refuses a path that leads to the file of another use. @throws MeshError ERR_DATABASE_PATH */
export async function checkUnowned(use: FileUse, others: readonly FileUse[]): Promise<void> {
  const inode = await inodeAt(use.path)
  if (inode === null) return
  for (const other of others)
    if (excludes(other, use) && (await inodeAt(other.path)) === inode) throw ownedError(use, other)
}

/** `inspectDatabasePath` for a process that may hold locks. @throws MeshError ERR_DATABASE_PATH */
export async function inspectUnowned(use: FileUse, owners?: FileOwners): Promise<DatabasePath> {
  const inode = await inodeAt(use.path)
  if (owners !== undefined && inode !== owners.inode) await checkUnowned(use, owners.others)
  const release = inode === null ? null : claimFile(use, inode)
  try {
    return await inspectDatabasePath(use.database, use.path, use.role)
  } finally {
    release?.()
  }
}

/**
 * Refuses a hard link whose log lies under another name in its folder: DuckDB would open the file
 * without those commits. Links in other folders cannot be found.
 * @param path without symbolic links
 * @throws MeshError ERR_DATABASE_PATH; the file system's error
 */
export async function checkNoLogElsewhere(database: string, path: string): Promise<void> {
  const file = await stat(path, { bigint: true })
  if (file.nlink === 1n) return
  const names = await readdir(dirname(path)).catch(() => [])
  for (const name of names.filter((one) => LOG_ENDINGS.some((ending) => one.endsWith(ending)))) {
    const log = join(dirname(path), name)
    const other = databaseOf(log)
    if (other !== path && (await inodeAt(other)) === inodeOf(file))
      throw pathError(
        database,
        `${path} is the same file as ${other}, whose log ${log} has writes that the file lacks.`,
        `Serve the file as ${other}.`,
        path,
      )
  }
}

function excludes(a: FileUse, b: FileUse): boolean {
  return a.role === 'primary' || b.role === 'primary'
}

function ownedError({ database, path }: FileUse, owner: FileUse): MeshError {
  return pathError(
    database,
    `${path} is the same file as ${owner.path}, which is served as ${owner.database}. A file that is written has only one owner.`,
    `Use the name ${owner.database}, or serve a copy of the file: rdb db:export ${owner.database} FILE`,
    path,
  )
}
