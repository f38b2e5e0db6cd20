/**
 * Refuses files that cannot be tables, and distinguishes errors of files from errors of the cache.
 */
import { accessSync, constants, realpathSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { MeshError } from '../../../base/errors.ts'
import { readFailure } from '../../duckdb/sql-error.ts'
import { isWithin, outsideProblem } from './folder-listing.ts'
import type { TableProblem } from './table-files.ts'

/**
 * Returns the real path of a regular file within the folder. Refuses links that leave the folder,
 * and special files such as pipes, whose read would never end.
 * @throws MeshError ERR_TABLE_FILE
 */
export function checkedPath(root: string, name: string): string {
  const path = join(root, name)
  try {
    const real = realpathSync.native(path)
    if (!isWithin(root, real)) throw tableError(outsideProblem(name, real))
    if (!statSync(real).isFile())
      throw tableError({
        message: `${name} is not a regular file`,
        nextStep: 'Take it out of the folder: pipes, sockets and devices cannot be served.',
      })
    accessSync(real, constants.R_OK)
    return real
  } catch (error) {
    if (error instanceof MeshError) throw error
    throw tableError({
      message: `${name} cannot be read: ${(error as Error).message}`,
      nextStep: 'Check that the file exists and that the node may read it.',
    })
  }
}

export function tableError({ message, nextStep }: TableProblem): MeshError {
  return new MeshError('ERR_TABLE_FILE', message, { nextStep })
}

/** Whether the disk or the memory was full. Readers report that as an error of the file. */
export function isCacheFull({ message }: Pick<Error, 'message'>): boolean {
  return /No space left|quota exceeded|Could not write|Out of Memory/i.test(message)
}

export function cacheError(table: string, error: unknown): MeshError {
  const { message } = readFailure(error)
  if (!isCacheFull({ message }))
    return tableError({
      message: `the table ${table} could not be read: ${message}`,
      nextStep: 'Try again. If the error persists, correct the file or the settings of the table.',
    })
  return new MeshError(
    'ERR_TABLE_FILE',
    `the table ${table} has no room in the cache: ${message}`,
    {
      nextStep: message.includes('Out of Memory')
        ? 'Give the database more memory, such as memory=4GB.'
        : 'Free space on the disk that holds the data folder, then try again.',
      details: { table },
    },
  )
}
