/** Removes the data folder of a failed first start, so that the command changes nothing. */
import { existsSync } from 'node:fs'
import { readdir, rm, rmdir } from 'node:fs/promises'
import { dirname, join, relative, sep } from 'node:path'
import { openDataFolder } from '../../base/files/data-folder.ts'
import { loadMemberSnapshot } from '../../mesh/membership/snapshot/member-snapshot.ts'
import { classOf } from '../../node/backup/folder-contents.ts'

/** The state that every node makes for itself. Any other, such as a cluster key, may be needed. */
const OWN_STATE =
  /^(?:identity\.key|(?:start|members|member-records|primaries|incidents|fencing)\.json|coordination\/.*)$/

/**
 * Call it before a start. The function that it returns removes the folder if that is new, holds
 * nothing of the user's, and belongs to a node that no peer knows.
 */
export function undoOfNewFolder(dataDir: string): () => Promise<void> {
  const missing: string[] = []
  for (let path = dataDir; !existsSync(path) && path !== dirname(path); path = dirname(path))
    missing.push(path)
  return async () => {
    if (missing.length === 0) return
    try {
      await emptyIfUnused(dataDir)
      for (const path of missing) await rmdir(path)
    } catch {
      // A folder that is in use or not empty stays. The caller reports why the start has failed.
    }
  }
}

async function emptyIfUnused(dataDir: string): Promise<void> {
  const folder = await openDataFolder(dataDir)
  try {
    const snapshot = await loadMemberSnapshot(dataDir, { log: { warn: () => undefined } })
    const files = (await readdir(dataDir, { recursive: true, withFileTypes: true }))
      .filter((entry) => !entry.isDirectory())
      .map(({ parentPath, name }) => relative(dataDir, join(parentPath, name)).replaceAll(sep, '/'))
    if ((snapshot?.members.length ?? 0) > 0 || !files.every(isDispensable)) return
    for (const name of await readdir(dataDir))
      if (!name.startsWith('lock.')) await rm(join(dataDir, name), { recursive: true })
  } finally {
    await folder.release()
  }
}

function isDispensable(name: string): boolean {
  if (OWN_STATE.test(name)) return true
  return !name.startsWith('copies/') && ['history', 'recreated'].includes(classOf(name) ?? '')
}
