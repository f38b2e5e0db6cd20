/** Keeps a state with commits that a takeover has left behind, as a DuckDB file of its own. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { Log } from '../../../base/log.ts'
import type { Follower } from '../follower/follower.ts'
import { PrimaryFile } from '../handover/primary-file.ts'
import { unmergedFolderOf, unmergedNameOf } from '../paths.ts'
import type { Replica } from '../replica.ts'

/** Copies the served state into the copy's folder, once for each epoch. */
export async function keepAside(replica: Replica, { store }: Follower, log: Log): Promise<void> {
  const { database, closing } = replica
  const state = store.served?.state
  if (state === undefined) throw new Error('the copy is damaged')
  const { description, stamp } = state
  const path = join(unmergedFolderOf(replica.folder), unmergedNameOf(description.root, stamp))
  if (existsSync(path)) return
  const file = await PrimaryFile.at(path, description)
  if (!(await file.build(state, store, closing))) throw new Error('the copy is damaged')
  await file.sync()
  await file.place(true)
  await file.syncPlace()
  await file.removeWork()
  log.warn(
    { database, path },
    `This copy of ${database} may have commits that the new primary lacks. It is kept as ${path}: compare it, and delete it when you are done.`,
  )
}
