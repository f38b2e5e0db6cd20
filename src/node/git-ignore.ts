/** A node started in a checkout has its keys there, and `git add .` must not take them. */
import { existsSync } from 'node:fs'
import { basename, join } from 'node:path'
import { writeFileAtomically } from '../base/files/atomic-write.ts'
import type { Log } from '../base/log.ts'

/** The names that `rdb start` chooses. Any other folder may hold the user's own files. */
const DEFAULT_NAME = /^\.reedbase(?:-\d+)?$/

/** Makes git ignore a data folder with a default name. A failure is only logged. */
export async function hideFromGit(folderPath: string, log: Log): Promise<void> {
  const path = join(folderPath, '.gitignore')
  if (!DEFAULT_NAME.test(basename(folderPath)) || existsSync(path)) return
  try {
    await writeFileAtomically(path, '*\n', { mode: 'replace' })
  } catch (error) {
    log.warn({ err: error }, `could not write ${path}; keep this folder out of version control`)
  }
}
