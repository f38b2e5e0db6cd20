/** Reads the files that options name. */
import { readFile, stat } from 'node:fs/promises'
import { openToOthers } from '../../base/process/platform.ts'
import { MeshError } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'

/** Warns if other users can read or change the file. @throws MeshError ERR_OPTION_INVALID */
export async function readSecretFile(option: string, path: string, log: Log): Promise<Buffer> {
  const content = await readOptionFile(option, path)
  const { mode } = await stat(path)
  // Service managers hand secrets to a group with mode 0640.
  if (openToOthers(mode, process.platform, 0o037) !== 0)
    log.warn(
      { path, mode: (mode & 0o777).toString(8) },
      `${option}: other users can read or change ${path}; restrict it with chmod 600`,
    )
  return content
}

/** @throws MeshError ERR_OPTION_INVALID */
export async function readOptionFile(option: string, path: string): Promise<Buffer> {
  try {
    return await readFile(path)
  } catch (error) {
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `cannot read the file of ${option}: ${(error as Error).message}`,
      { nextStep: 'Check the path and its permissions.', details: { path }, cause: error },
    )
  }
}
