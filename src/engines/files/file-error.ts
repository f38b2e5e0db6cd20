import { MeshError } from '../../base/errors.ts'
import type { TableNotice } from '../file-tables.ts'

export interface FileLocation {
  /** The name that the user knows, relative to the folder of the database. */
  readonly file: string
  readonly line?: number
  readonly column?: string
  /** The kind of doubt, if a setting decides it. Such an error is no fault of the copy. */
  readonly kind?: string
}

/** Creates the error for one data file. Other tables are not affected by it. */
export function fileError(
  location: FileLocation,
  problem: string,
  nextStep: string,
  cause?: unknown,
): MeshError {
  const line = location.line === undefined ? '' : `, line ${location.line}`
  return new MeshError('ERR_TABLE_FILE', `${location.file}${line}: ${problem}`, {
    nextStep,
    details: { ...location },
    cause,
  })
}

/** Reports a last line that was left out. In a log that still grows, that is no doubt. */
export function incompleteLine(file: string, line: number | null, isLog: boolean): TableNotice {
  const message = 'The last line is not complete, and is left out.'
  const nextStep = isLog ? null : 'Copy the whole file again, or complete or remove the line.'
  const notice = { kind: 'incomplete-line', message, nextStep, file, line, column: null }
  return isLog ? { ...notice, isDoubt: false } : notice
}

/** Turns a file system error into one that says whether the file is missing or unreadable. */
export function accessError(file: string, error: unknown): MeshError {
  const { code, message } = error as NodeJS.ErrnoException
  if (code === 'ENOENT')
    return fileError({ file }, 'the file is gone.', 'Put it back, or query another table.', error)
  return fileError(
    { file },
    `the file cannot be read (${message}).`,
    'Check the permissions of the file and the disk it is on.',
    error,
  )
}
