/**
 * A registry of the data folders on which this user has started nodes, so that `rdb restart --node`
 * finds a stopped one. Each entry is a symbolic link in the state folder, which outlasts a reboot.
 */
import { createHash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { mkdir, readdir, rm, symlink } from 'node:fs/promises'
import { join } from 'node:path'
import { stateFolder } from '../../base/files/state-folder.ts'
import type { Log } from '../../base/log.ts'

type Env = Parameters<typeof stateFolder>[0]

/** Most links to missing folders that are kept. Their disks may not be mounted yet. */
const danglingMax = 64

/** Registers a data folder. Commands can do without the entry, so a failure is only logged. */
export async function registerStartedNode(dataDir: string, env: Env, log: Log): Promise<void> {
  try {
    const folder = registryFolder(env)
    const link = join(folder, createHash('sha256').update(dataDir).digest('hex').slice(0, 32))
    if (existsSync(link)) return
    await mkdir(folder, { recursive: true, mode: 0o700 })
    await symlink(dataDir, link, 'junction')
    const dangling = (await startedFolders(env)).filter((path) => !existsSync(path))
    for (const path of dangling.slice(danglingMax)) await rm(path, { force: true })
  } catch (error) {
    log.info({ err: error }, `After a stop, rdb restart needs --data-dir ${dataDir}`)
  }
}

/** Lists the links to the data folders, some of which may be gone. */
export async function startedFolders(env: Env): Promise<string[]> {
  const folder = registryFolder(env)
  return existsSync(folder) ? (await readdir(folder)).map((name) => join(folder, name)) : []
}

function registryFolder(env: Env): string {
  return join(stateFolder(env), 'nodes')
}
