import { MeshError } from '../../base/errors.ts'

export interface FileLocation {
  /** The name that the user knows, relative to the folder of the database. */
  readonly file: string
  readonly line?: number
  readonly column?: string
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
