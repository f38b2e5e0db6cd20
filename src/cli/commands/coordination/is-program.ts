/** Checks that a program can be started, for callers that start it through a shell. */
import { accessSync, constants, statSync } from 'node:fs'
import { delimiter, join } from 'node:path'

/** Folders that the system searches for programs when PATH is not set. */
const STANDARD_PATH = '/usr/bin:/bin'

/** Whether `program` is the path of an executable file, or the name of one in `searchPath`. */
export function isProgram(program: string, searchPath: string = STANDARD_PATH): boolean {
  if (program.includes('/')) return isExecutable(program)
  return searchPath.split(delimiter).some((folder) => isExecutable(join(folder, program)))
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK)
    return statSync(path).isFile()
  } catch {
    // The file is missing, or this user may not run it.
    return false
  }
}
