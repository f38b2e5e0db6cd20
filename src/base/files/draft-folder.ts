/**
 * The folder `TARGET.partial-XXXXXX/UNFINISHED`, in which a large file is written before it gets
 * its name. The writer locks it like a data folder, so others can tell when that process has died.
 */
import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, readdir, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { isDataFolderLocked, openDataFolder } from './data-folder.ts'

/** Ends the names in a draft, so that a search for `*.duckdb` or `*.tar` finds none of them. */
export const UNFINISHED_ENDING = '.unfinished'
const WORK_FOLDER = 'UNFINISHED'

export function isDraftName(name: string): boolean {
  return /\.partial-[A-Za-z0-9]{6}$/.test(name)
}

/**
 * Runs `work` with an empty folder beside `target`, and removes that folder afterwards.
 * @throws the file system's error; MeshError ERR_DATA_DIR_UNUSABLE
 */
export async function withDraftFolder<Result>(
  target: string,
  work: (folder: string) => Promise<Result>,
): Promise<Result> {
  await removeDeadDrafts(dirname(target))
  const draft = await mkdtemp(`${target}.partial-`)
  try {
    const lock = await openDataFolder(draft)
    try {
      // The lock comes first: an unlocked draft with this folder counts as dead.
      await mkdir(join(draft, WORK_FOLDER))
      return await work(join(draft, WORK_FOLDER))
    } finally {
      await lock.release()
    }
  } finally {
    await rm(draft, { recursive: true, force: true })
  }
}

/** Never fails: a folder that cannot be listed, or another user's draft, must not stop a backup. */
export async function removeDeadDrafts(folder: string): Promise<void> {
  const names = await readdir(folder).catch((): string[] => [])
  await Promise.allSettled(
    names.filter(isDraftName).map(async (name) => {
      const draft = join(folder, name)
      if (existsSync(join(draft, WORK_FOLDER)) && !(await isDataFolderLocked(draft)))
        await rm(draft, { recursive: true, force: true })
    }),
  )
}
