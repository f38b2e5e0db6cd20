/** Reads files with secrets, and refuses them when other users could have read or written them. */
import { randomBytes } from 'node:crypto'
import { open, realpath, rm, stat as statOf } from 'node:fs/promises'
import { type ErrorCode, MeshError } from '../errors.ts'
import type { Log } from '../log.ts'
import { openToOthers } from '../process/platform.ts'
import { isMissing } from './atomic-write.ts'

/** Default size limit. It keeps a wrong, large file from being read into memory. */
const defaultBytesMax = 64 << 10

/**
 * Returns the content, or null when the file does not exist.
 * @throws MeshError with the given code when the file is accessible to others, too long or
 * unreadable
 */
export async function readPrivateFile(
  path: string,
  fault: { readonly code: ErrorCode; readonly what: string; readonly bytesMax?: number },
): Promise<Buffer | null> {
  const { bytesMax = defaultBytesMax } = fault
  const refusal = (why: string, nextStep?: string, cause?: unknown): MeshError =>
    new MeshError(fault.code, `${fault.what} ${path} ${why}.`, {
      details: { path },
      cause,
      ...(nextStep === undefined ? {} : { nextStep }),
    })
  let file
  try {
    file = await open(path, 'r')
  } catch (error) {
    if (isMissing(error)) return null
    throw refusal(
      `cannot be read: ${(error as Error).message}`,
      'Check its owner and its permissions.',
      error,
    )
  }
  try {
    const stat = await file.stat()
    if (!stat.isFile()) throw refusal('is not a file')
    if (openToOthers(stat.mode) !== 0 && !(await ignoresModes(path))) {
      throw refusal(
        `is open to others (mode 0${(stat.mode & 0o777).toString(8)})`,
        `Make sure that nobody has taken or changed it, then run chmod 600 ${path}.`,
      )
    }
    if (stat.size > bytesMax) throw refusal('is far too long')
    return await file.readFile()
  } catch (error) {
    if (error instanceof MeshError) throw error
    throw refusal(`cannot be read: ${(error as Error).message}`, undefined, error)
  } finally {
    await file.close()
  }
}

/** Logs a warning if the file system cannot keep an existing file private. */
export async function warnIfModesIgnored(path: string, log: Pick<Log, 'warn'>): Promise<void> {
  if (await ignoresModes(path))
    log.warn(
      { nextStep: 'If others use this host, give the node a --data-dir on another file system.' },
      `The file system of ${path} ignores file modes, so other users may be able to read the node's keys`,
    )
}

/**
 * Whether a file is open to others because its file system has no modes, like a Windows drive in
 * WSL or Docker. The access lists of the host protect such a file, and `chmod` changes nothing.
 */
async function ignoresModes(path: string): Promise<boolean> {
  const { mode, dev } = await statOf(path)
  if (openToOthers(mode) === 0) return false
  const samplePath = `${await realpath(path)}.${randomBytes(6).toString('hex')}.tmp`
  // A read-only folder gives no proof, so the mode counts.
  const sample = await open(samplePath, 'wx', 0o600).catch(() => null)
  if (sample === null) return false
  try {
    const created = await sample.stat()
    return created.dev === dev && openToOthers(created.mode) !== 0
  } finally {
    await sample.close()
    await rm(samplePath, { force: true })
  }
}
