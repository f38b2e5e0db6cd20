/**
 * The data folder and its lock.
 *
 * Each starting process creates a claim, an empty file whose unique name identifies the process
 * (id, start time, boot), and then looks for other claims. So of two processes at least one sees
 * the other's claim, and a process that sees the claim of a running one removes its own: there are
 * never two holders. Anyone may remove the claims of dead processes, because a claim is never
 * created again. Two processes that saw each other wait for random times and try again.
 *
 * A process holds a kernel lock on its claim, because its id means nothing in another container and
 * is reused. The id decides on file systems without locks.
 */
import { randomBytes, randomInt } from 'node:crypto'
import { accessSync, constants, renameSync, writeFileSync } from 'node:fs'
import { access, mkdir, readdir, realpath, rmdir, unlink } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { MeshError } from '../errors.ts'
import { ignoreMissing, isMissing } from './atomic-write.ts'
import { isFileLocked, lockFile } from './file-lock.ts'
import { identifyProcess, isRunning, type ProcessIdentity } from '../process/process-identity.ts'

const claimForm = /^lock\.([0-9a-f]{8})\.(\d+)\.(\d+)\.([0-9a-f]{12})$/
/** Starts the random part of a claim with a kernel lock. */
const LOCKED_PREFIX = 'f10c'
export const IDENTITY_FILE = 'identity.key'
const attemptsMax = 6
const delayMsMax = 40

/** The names of this process's claims. */
const ownClaims = new Set<string>()

interface Claim extends ProcessIdentity {
  readonly name: string
  readonly hasKernelLock: boolean
}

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
    const { claim, release } = await putClaim(folder)
    const holder = await findOtherHolder(folder, claim)
    if (holder === null) {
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
    await release()
    if (attempt === attemptsMax) {
      const place = isRunning(holder) ? '' : ' of another container or host'
      throw new MeshError(
        'ERR_DATA_DIR_LOCKED',
        `The data folder ${folder} is used by the process ${holder.pid}${place}.`,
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
      return claimant !== null && isHeld(resolve(path), claimant)
    })
  } catch (error) {
    if (isMissing(error)) return false
    throw unusable(resolve(path), error)
  }
}

function readClaim(name: string): Claim | null {
  const [, boot, pid, startTicks, random = ''] = claimForm.exec(name) ?? []
  if (boot === undefined) return null
  const hasKernelLock = random.startsWith(LOCKED_PREFIX)
  return { name, boot, pid: Number(pid), startTicks: Number(startTicks), hasKernelLock }
}

/** Whether the process that made the claim still runs. */
function isHeld(folder: string, claim: Claim): boolean {
  if (ownClaims.has(claim.name) || (claim.startTicks > 0 && isRunning(claim))) return true
  const isLocked = claim.hasKernelLock ? isFileLocked(join(folder, claim.name)) : null
  // A restarted container gives its node the same id as before.
  return isLocked ?? (claim.pid !== process.pid && isRunning(claim))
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

/** Creates a claim, and renames it once it is locked: others trust the lock only from then on. */
async function putClaim(
  folder: string,
  attempt = 1,
): Promise<{ readonly claim: string; readonly release: () => Promise<void> }> {
  const { boot, pid, startTicks } = identifyProcess(process.pid)
  const random = randomBytes(4).toString('hex')
  const nameWith = (prefix: string): string =>
    `lock.${boot}.${pid}.${startTicks}.${prefix}${random}`
  let claim = nameWith('0000')
  let unlock: (() => void) | null = null
  const release = async (): Promise<void> => {
    unlock?.()
    ownClaims.delete(claim)
    await unlink(join(folder, claim)).catch(ignoreMissing)
  }
  try {
    writeFileSync(join(folder, claim), '', { flag: 'wx', mode: 0o600 })
    unlock = lockFile(join(folder, claim))
    if (unlock === null) accessSync(join(folder, claim))
    else {
      renameSync(join(folder, claim), join(folder, nameWith(LOCKED_PREFIX)))
      claim = nameWith(LOCKED_PREFIX)
    }
  } catch (error) {
    unlock?.()
    // A node that starts in another container may have removed the claim before it was locked.
    if (isMissing(error) && attempt < attemptsMax) return await putClaim(folder, attempt + 1)
    throw unusable(folder, error)
  }
  ownClaims.add(claim)
  return { claim, release }
}

/**
 * Another running process that claims the folder, or null. Removes the claims of dead processes.
 */
async function findOtherHolder(folder: string, own: string): Promise<ProcessIdentity | null> {
  let holder: ProcessIdentity | null = null
  for (const name of await readdir(folder)) {
    const claimant = readClaim(name)
    if (claimant === null || name === own) continue
    if (isHeld(folder, claimant)) holder = claimant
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
