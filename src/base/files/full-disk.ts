/** Writes the small files that a start needs, also when the disk is full. */
import { open, rename } from 'node:fs/promises'
import { ignoreMissing } from './atomic-write.ts'
import { writeJsonFile } from './json-file.ts'

/** Returns whether an error, or its cause, says that the disk or the user's quota is full. */
export function isDiskFull(error: unknown): boolean {
  if (!(error instanceof Error)) return false
  const { code } = error as NodeJS.ErrnoException
  return code === 'ENOSPC' || code === 'EDQUOT' || isDiskFull(error.cause)
}

/** Removes a file from its readers' sight, and keeps its disk space for `writeReusingSpace`. */
export async function removeKeepingSpace(path: string): Promise<void> {
  await rename(path, spareOf(path)).catch(ignoreMissing)
}

/**
 * Replaces a JSON file atomically. On a full disk it overwrites the space of the old file instead,
 * so use it only for files that the next start writes anew.
 * @throws MeshError ERR_DATA_DIR_UNUSABLE, also if the disk is full and no old file has the space
 */
export async function writeReusingSpace(path: string, value: unknown): Promise<void> {
  try {
    await writeJsonFile(path, value)
  } catch (error) {
    if (!isDiskFull(error)) throw error
    const content = Buffer.from(JSON.stringify(value, null, 2))
    if (await overwrite(path, content)) return
    if (!(await overwrite(spareOf(path), content))) throw error
    await rename(spareOf(path), path)
  }
}

function spareOf(path: string): string {
  return `${path}.spare`
}

/** Returns false if the file is missing or too small, or if overwriting needs new space. */
async function overwrite(path: string, content: Buffer): Promise<boolean> {
  const file = await open(path, 'r+').catch(ignoreMissing)
  if (file === undefined) return false
  try {
    const { size, blocks } = await file.stat()
    if (content.length > Math.max(size, blocks * 512)) return false
    // Spaces cover the rest of the old content, so that one write replaces all of it.
    const padded = Buffer.alloc(Math.max(size, content.length), ' ')
    content.copy(padded)
    await file.writeFile(padded)
    return true
  } catch (error) {
    if (isDiskFull(error)) return false
    throw error
  } finally {
    await file.close()
  }
}
