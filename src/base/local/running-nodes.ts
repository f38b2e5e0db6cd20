/**
 * A registry of this user's running nodes, so that commands find a node wherever it was started.
 * Each entry is a symbolic link to a data folder, in a folder that only this user can enter. A
 * crashed node leaves its entry behind; readers skip and remove it.
 */
import { createHash } from 'node:crypto'
import { mkdir, readdir, readlink, symlink, unlink } from 'node:fs/promises'
import { join } from 'node:path'
import type { Clock, Timer } from '../time/clock.ts'
import type { Log } from '../log.ts'
import { ignoreMissing } from '../files/atomic-write.ts'
import { isDataFolderLocked } from '../files/data-folder.ts'
import { openUserFolder, readRuntimeFile, type RuntimeFile } from './runtime-file.ts'
import { connectOnce } from '../streams/connect-once.ts'

/**
 * Time between two renewals of an entry. Systems clear temporary folders, and the runtime folder of
 * a user who logs out.
 */
const renewalMs = 10_000
/** Maximum entries that are read. No user runs that many nodes on one host. */
const entriesMax = 1_000
const socketWaitMs = 1_000

export interface RunningNode {
  /** Absolute path with symbolic links resolved. */
  readonly dataDir: string
  readonly runtime: RuntimeFile
}

/**
 * Registers a node until the returned function is called. Without an entry, commands need its
 * --data-dir, so a failure is only logged.
 * @param dataDir absolute path with symbolic links resolved
 */
export async function registerRunningNode(
  dataDir: string,
  { clock, log }: { readonly clock: Clock; readonly log: Log },
): Promise<() => Promise<void>> {
  let timer: Timer | null = null
  let hasFailed = false
  const write = async (): Promise<void> => {
    try {
      await symlink(dataDir, await entryPath(dataDir), 'junction').catch(ignoreExisting)
    } catch (error) {
      if (!hasFailed)
        log.info(
          { err: error },
          `Commands find this node only with --data-dir ${dataDir}: ${(error as Error).message}`,
        )
      hasFailed = true
    }
  }
  let writing = write()
  const renewLater = (): void => {
    timer = clock.setTimer(
      renewalMs,
      () => {
        writing = write()
        renewLater()
      },
      'on-beat',
    )
  }
  renewLater()
  await writing
  return async () => {
    timer?.cancel()
    await writing
    if (!hasFailed) await unlink(await entryPath(dataDir)).catch(ignoreMissing)
  }
}

/**
 * Lists the running nodes of this user by name. A node that is still starting is missing.
 * @throws never: without a usable folder the list is empty
 */
export async function runningNodes(): Promise<readonly RunningNode[]> {
  const entries = await listEntries()
  const nodes = await Promise.all(entries.slice(0, entriesMax).map(readEntry))
  return nodes
    .filter((node) => node !== null)
    .sort(
      (a, b) => a.runtime.name.localeCompare(b.runtime.name) || (a.dataDir < b.dataDir ? -1 : 1),
    )
}

async function listEntries(): Promise<string[]> {
  try {
    const folder = await registryFolder()
    return (await readdir(folder)).map((name) => join(folder, name))
  } catch {
    return []
  }
}

/** Returns the node of an entry. If the node has ended, removes the entry and returns null. */
async function readEntry(path: string): Promise<RunningNode | null> {
  try {
    const dataDir = await readlink(path)
    const runtime = await readRuntimeFile(dataDir)
    if (await isAlive(dataDir, runtime)) return { dataDir, runtime }
    await unlink(path)
  } catch {
    // The node has just stopped, or its folder is gone. A running node renews its entry.
    await unlink(path).catch(() => undefined)
  }
  return null
}

/**
 * Checks the folder's lock, then the socket: the lock does not show a node in another container.
 */
async function isAlive(dataDir: string, { socketPath }: RuntimeFile): Promise<boolean> {
  if (await isDataFolderLocked(dataDir)) return true
  const outcome = await connectOnce({ path: socketPath }, socketWaitMs)
  return outcome === 'open' || outcome === 'silent'
}

async function registryFolder(): Promise<string> {
  const path = join(await openUserFolder(), 'nodes')
  await mkdir(path, { recursive: true, mode: 0o700 })
  return path
}

async function entryPath(dataDir: string): Promise<string> {
  const name = createHash('sha256').update(dataDir).digest('hex').slice(0, 32)
  return join(await registryFolder(), name)
}

function ignoreExisting(error: unknown): void {
  if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error
}
