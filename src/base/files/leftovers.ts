/** Removes the sockets and temporary files that a killed node has left in its data folder. */
import { lstat, readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { MeshError } from '../errors.ts'
import type { Log } from '../log.ts'
import { connectOnce } from '../streams/connect-once.ts'
import { isMissing } from './atomic-write.ts'
import { removeDeadDrafts } from './draft-folder.ts'

const CONNECT_TIMEOUT_MS = 1_000
const socketName = /^(node|e\d+)\.sock$/
const spillName = /^spill\/[^/]+\/duckdb_temp_/
const temporaryName = /\.[0-9a-f]{12}\.tmp$/
/** The subfolders with temporary files of the node. Deeper ones hold the user's data. */
const ownFolder = /^(coordination|databases|history|metrics|(copies|spill)(\/[^/]+)?)$/

/**
 * The caller must hold the folder's lock. A file that cannot be removed is only logged.
 * @throws MeshError ERR_DATA_DIR_LOCKED if a node answers on the folder's socket
 */
export async function removeLeftovers(dataDir: string, log: Pick<Log, 'warn'>): Promise<void> {
  // On a file system without locks, only its socket shows a node in another container.
  const path = join(dataDir, 'node.sock')
  if ((await connectOnce({ path }, CONNECT_TIMEOUT_MS)) === 'open')
    throw new MeshError('ERR_DATA_DIR_LOCKED', `another process listens on ${path}`, {
      details: { path },
    })

  const sweep = async (prefix: string): Promise<void> => {
    await removeDeadDrafts(join(dataDir, prefix))
    for (const entry of await readdir(join(dataDir, prefix), { withFileTypes: true })) {
      const name = prefix + entry.name
      try {
        if (entry.isDirectory()) {
          if (ownFolder.test(name)) await sweep(`${name}/`)
        } else if (await isLeftover(dataDir, name)) await rm(join(dataDir, name))
      } catch (error) {
        if (!isMissing(error)) log.warn({ err: error }, `Could not clean up ${join(dataDir, name)}`)
      }
    }
  }
  await sweep('')
}

async function isLeftover(dataDir: string, name: string): Promise<boolean> {
  if (!temporaryName.test(name)) return socketName.test(name) || spillName.test(name)
  // Commands write without the lock, so a file that is younger than this process may be in use.
  return (await lstat(join(dataDir, name))).mtimeMs < performance.timeOrigin
}
