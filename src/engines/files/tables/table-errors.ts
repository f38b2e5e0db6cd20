/**
 * Refuses files that cannot be tables, and distinguishes errors of files from errors of the cache.
 */
import { join } from 'node:path'
import { MeshError } from '../../../base/errors.ts'
import { readFailure } from '../../duckdb/sql-error.ts'
import { fileFault, readableFile } from './readable-paths.ts'
import type { TableProblem } from './table-files.ts'

/** Returns the real path of a file that a table may read. @throws MeshError ERR_TABLE_FILE */
export function checkedPath(root: string, name: string): string {
  try {
    return readableFile(root, join(root, name))
  } catch (error) {
    throw tableError(fileFault(error).problemOf(name))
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
