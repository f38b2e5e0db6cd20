/**
 * Copies a DuckDB file with its logs, without a lock and without DuckDB. If nothing writes the file
 * meanwhile and no log begins or ends, the copy is what a kill would have left, and DuckDB recovers
 * every commit from it. Logs may grow: small commits write nothing else.
 */
import { chmod, constants, copyFile, rm } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { ignoreMissing } from '../../../base/files/atomic-write.ts'
import { FileWatch, stampOf, statOf } from './file-watch.ts'
import { LOG_ENDINGS, readLogOwner } from './log-file.ts'

const ATTEMPTS_MAX = 3
/** A write within one tick of the file system's clock may leave the file's time as it was. */
const TICK_MS = 50

/**
 * Returns false if the file was written during every attempt. Never call it in an engine process:
 * closing the file would drop DuckDB's lock.
 * @throws the file system's error; the signal's reason
 */
export async function copyDatabase(
  from: string,
  to: string,
  signal: AbortSignal,
): Promise<boolean> {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const watch = new FileWatch({ database: from, path: from, role: 'replica' })
    try {
      const { realPath } = watch
      const before = statusOf(realPath)
      await sleep(TICK_MS, undefined, { signal })
      // The log of a replaced file must not be replayed on its successor.
      const logs = watch.isLogOfAnother(readLogOwner(realPath)) ? [] : LOG_ENDINGS
      for (const ending of LOG_ENDINGS) await rm(to + ending, { force: true })
      // The logs come first, since a commit may refer to blocks of the file.
      for (const ending of logs)
        await copyPrivately(realPath + ending, to + ending).catch(ignoreMissing)
      await copyPrivately(realPath, to)
      if (watch.change() === null && statusOf(realPath) === before) return true
    } finally {
      watch.close()
    }
  }
  return false
}

function statusOf(path: string): string {
  const file = statOf(path)
  const logs = LOG_ENDINGS.map((ending) => statOf(path + ending)?.ino)
  return `${file && stampOf(file)} ${logs.join()}`
}

async function copyPrivately(from: string, to: string): Promise<void> {
  await copyFile(from, to, constants.COPYFILE_FICLONE)
  await chmod(to, 0o600)
}
