/**
 * Decides which files and folders a table may read. The source of a followed folder applies the
 * same rules, and sends a stand-in for what fails them.
 */
import { accessSync, constants, type Dirent, readdirSync, realpathSync, statSync } from 'node:fs'
import { join, sep } from 'node:path'
import { errorMessage } from '../../../base/errors.ts'
import { FileFault, FOLDER_STAND_IN, readStandIn } from './stand-ins.ts'

/** `real` is a real path, without links. */
export function isWithin(root: string, real: string): boolean {
  return real.startsWith(root.endsWith(sep) ? root : root + sep)
}

/**
 * Returns the real path of a regular file within the root. Refuses links that leave the root, and
 * special files such as pipes, whose read would never end.
 * @throws FileFault
 */
export function readableFile(root: string, path: string): string {
  try {
    const real = realPathWithin(root, path)
    const stats = statSync(real)
    if (!stats.isFile())
      throw new FileFault(
        'is not a regular file',
        'Take it out of the folder: pipes, sockets and devices cannot be served.',
      )
    accessSync(real, constants.R_OK)
    const fault = readStandIn(real, stats.size)
    if (fault !== null) throw fault
    return real
  } catch (error) {
    throw fileFault(error)
  }
}

/** @throws FileFault for a link that leaves the root; the file system's error */
export function realPathWithin(root: string, path: string): string {
  const real = realpathSync.native(path)
  if (isWithin(root, real)) return real
  throw new FileFault(
    `is a link out of the folder, to ${real}`,
    'Put a copy into the folder, or serve the other folder.',
  )
}

/** @throws FileFault if the folder has a stand-in; the file system's error */
export function readFolder(path: string): Dirent[] {
  const entries = readdirSync(path, { withFileTypes: true })
  const hasStandIn = entries.some(({ name }) => name === FOLDER_STAND_IN)
  const fault = hasStandIn ? readStandIn(join(path, FOLDER_STAND_IN)) : null
  if (fault !== null) throw fault
  return entries
}

/** Follows a link. One that leads nowhere counts as a file. */
export function isFolder(entry: Dirent): boolean {
  if (!entry.isSymbolicLink()) return entry.isDirectory()
  try {
    return statSync(join(entry.parentPath, entry.name)).isDirectory()
  } catch {
    return false // If it has the name of a data file, its table reports the error.
  }
}

export function fileFault(error: unknown): FileFault {
  return faultOf(error, 'Check that the file exists and that the node may read it.')
}

export function folderFault(error: unknown): FileFault {
  return faultOf(error, 'Let the node read it, or take it out of the folder.')
}

function faultOf(error: unknown, nextStep: string): FileFault {
  if (error instanceof FileFault) return error
  return new FileFault(`cannot be read: ${errorMessage(error)}`, nextStep, error)
}
