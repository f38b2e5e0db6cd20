/**
 * Replaces a file atomically: writes and syncs a temporary file beside it, renames that, and syncs
 * the folder so that the new name survives a crash.
 */
import { randomBytes } from 'node:crypto'
import { link, open, rename, unlink, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { MeshError } from '../errors.ts'

export interface AtomicWriteOptions {
  /** `create` fails with EEXIST when the file exists; `replace` replaces it. */
  readonly mode: 'create' | 'replace'
  /** Permissions and owner of the new file. Default: 0600 and the current user. */
  readonly permissions?: number
  readonly owner?: { readonly uid: number; readonly gid: number }
}

/**
 * @param content the content, or a function that makes it from the creation time of the new file
 * @throws MeshError ERR_DATA_DIR_UNUSABLE
 */
export async function writeFileAtomically(
  path: string,
  content: string | Uint8Array | AsyncIterable<Uint8Array> | ((birthtimeNs: bigint) => string),
  { mode, permissions, owner }: AtomicWriteOptions,
): Promise<void> {
  const temporary = `${path}.${randomBytes(6).toString('hex')}.tmp`
  let isRenamed = false
  try {
    const file = await open(temporary, 'wx', 0o600)
    try {
      await writeFile(
        file,
        typeof content === 'function'
          ? content((await file.stat({ bigint: true })).birthtimeNs)
          : content,
      )
      if (owner !== undefined) await file.chown(owner.uid, owner.gid)
      // Set the permissions with `chmod`, because `open` would apply the umask.
      if (permissions !== undefined) await file.chmod(permissions)
      await file.sync()
    } finally {
      await file.close()
    }
    if (mode === 'replace') await rename(temporary, path)
    else await placeNewFile(temporary, path)
    isRenamed = mode === 'replace'
    await syncFolder(dirname(path))
  } catch (error) {
    throw new MeshError(
      'ERR_DATA_DIR_UNUSABLE',
      `${path} cannot be written: ${(error as Error).message}.`,
      { cause: error, details: { path } },
    )
  } finally {
    if (!isRenamed) await unlink(temporary).catch(ignoreMissing)
  }
}

/** Gives a file a name that must not exist yet. Unlike `rename`, `link` fails if it does. */
async function placeNewFile(temporary: string, path: string): Promise<void> {
  try {
    await link(temporary, path)
  } catch (error) {
    if (!isUnsupported(error)) throw error
    await writeFile(path, '', { flag: 'wx', mode: 0o600 })
    await rename(temporary, path)
  }
}

/** Some folders that are shared into a virtual machine have no hard links, or cannot be synced. */
function isUnsupported(error: unknown): boolean {
  const { code = '' } = error as NodeJS.ErrnoException
  return ['EINVAL', 'ENOSYS', 'ENOTSUP', 'EPERM'].includes(code)
}

/** Syncs a folder, except on Windows: it cannot open folders, and NTFS journals names. */
export async function syncFolder(path: string): Promise<void> {
  if (process.platform === 'win32') return
  const folder = await open(path, 'r')
  try {
    await folder.sync()
  } catch (error) {
    if (!isUnsupported(error)) throw error
  } finally {
    await folder.close()
  }
}

/** Error handler for files that may not exist. */
export function ignoreMissing(error: unknown): void {
  if (!isMissing(error)) throw error
}

export function isMissing(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).code === 'ENOENT'
}
