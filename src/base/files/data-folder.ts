/**
 * The data folder and its lock.
 *
 * Each starting process creates a claim, an empty file whose unique name identifies the process
 * (id, start time, boot), and then looks for other claims. So of two processes at least one sees
 * the other's claim, and a process that sees the claim of a running one removes its own: there are
 * never two holders. Anyone may remove the claims of dead processes, because a claim is never
 * created again. Two processes that saw each other wait for random times and try again.
 *
 * Alternatives fail: a lock file can be taken over twice when its holder dies; a listening socket
 * looks dead between bind and listen, and its path may be too long; process ids are reused. The
 * lock works between processes of one host that see each other's ids, not between containers with
 * separate ids.
 */
import { randomBytes, randomInt } from 'node:crypto'
import { constants } from 'node:fs'
import { access, mkdir, open, readdir, realpath, rmdir, unlink } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { MeshError } from '../errors.ts'
import { ignoreMissing, isMissing } from './atomic-write.ts'
import { identifyProcess, isRunning, type ProcessIdentity } from '../process/process-identity.ts'

const claimForm = /^lock\.([0-9a-f]{8})\.(\d+)\.(\d+)\.[0-9a-f]{12}$/
export const IDENTITY_FILE = 'identity.key'
const attemptsMax = 6
const delayMsMax = 40

export interface DataFolder {
  /** Absolute path with symbolic links resolved. */
  readonly path: string
  /** Releases the lock. Further calls do nothing. */
  release(): Promise<void>
  /**
   * Releases the lock after a failed start. Removes the folder if that start created it and left
   * nothing but a key there: commands would take the folder for that of a node.
   */
  abandon(): Promise<void>
}

/**
 * Creates the folder if need be (mode 0700) and locks it until `release()` or the end of the
 * process.
 * @throws MeshError ERR_DATA_DIR_LOCKED, ERR_DATA_DIR_UNUSABLE
 */
export async function openDataFolder(path: string): Promise<DataFolder> {
  const { folder, isNew } = await prepareFolder(path)
  for (let attempt = 1; ; attempt++) {
    const claim = await putClaim(folder)
    const holder = await findOtherHolder(folder, claim)
    if (holder === null) {
      const release = (): Promise<void> => unlink(join(folder, claim)).catch(ignoreMissing)
      return {
        path: folder,
        release,
        abandon: async () => {
          const names = await readdir(folder)
          const isUnused = isNew && names.every((name) => name === claim || name === IDENTITY_FILE)
          if (isUnused) await unlink(join(folder, IDENTITY_FILE)).catch(ignoreMissing)
          await release()
          if (isUnused) await rmdir(folder).catch(ignoreNotEmpty)
        },
      }
    }
    await unlink(join(folder, claim)).catch(ignoreMissing)
    if (attempt === attemptsMax) {
      throw new MeshError(
        'ERR_DATA_DIR_LOCKED',
        `The data folder ${folder} is used by the process ${holder.pid}.`,
        {
          details: { path: folder, pid: holder.pid },
        },
      )
    }
    await delay(randomInt(1, delayMsMax))
  }
}

/**
 * Whether a running process has locked the folder. The answer may be outdated when it arrives.
 * @throws MeshError ERR_DATA_DIR_UNUSABLE
 */
export async function isDataFolderLocked(path: string): Promise<boolean> {
  try {
    const names = await readdir(resolve(path))
    return names.some((name) => {
      const claimant = readClaim(name)
      return claimant !== null && isRunning(claimant)
    })
  } catch (error) {
    if (isMissing(error)) return false
    throw unusable(resolve(path), error)
  }
}

function readClaim(name: string): ProcessIdentity | null {
  const parts = claimForm.exec(name)
  return parts === null
    ? null
    : { boot: parts[1] as string, pid: Number(parts[2]), startTicks: Number(parts[3]) }
}

/** Another node may have chosen the folder as soon as its lock was free. */
function ignoreNotEmpty(error: unknown): void {
  if ((error as NodeJS.ErrnoException).code !== 'ENOTEMPTY') throw error
}

async function prepareFolder(
  path: string,
): Promise<{ readonly folder: string; readonly isNew: boolean }> {
  const absolute = resolve(path)
  try {
    const created = await mkdir(absolute, { recursive: true, mode: 0o700 })
    await access(absolute, constants.R_OK | constants.W_OK | constants.X_OK)
    return { folder: await realpath(absolute), isNew: created !== undefined }
  } catch (error) {
    throw unusable(absolute, error)
  }
}

async function putClaim(folder: string): Promise<string> {
  const self = identifyProcess(process.pid)
  const claim = `lock.${self.boot}.${self.pid}.${self.startTicks}.${randomBytes(6).toString('hex')}`
  try {
    await (await open(join(folder, claim), 'wx', 0o600)).close()
  } catch (error) {
    throw unusable(folder, error)
  }
  return claim
}

/**
 * Another running process that claims the folder, or null. Removes the claims of dead processes.
 */
async function findOtherHolder(folder: string, own: string): Promise<ProcessIdentity | null> {
  let holder: ProcessIdentity | null = null
  for (const name of await readdir(folder)) {
    const claimant = readClaim(name)
    if (claimant === null || name === own) continue
    if (isRunning(claimant)) holder = claimant
    else await unlink(join(folder, name)).catch(ignoreMissing)
  }
  return holder
}

function unusable(path: string, error: unknown): MeshError {
  return new MeshError(
    'ERR_DATA_DIR_UNUSABLE',
    `The data folder ${path} cannot be used: ${(error as Error).message}.`,
    { cause: error, details: { path } },
  )
}
