/** Turns a source into a follower of its own last state, so that it fetches only what changes. */
import { existsSync } from 'node:fs'
import { mkdir, rename } from 'node:fs/promises'
import { join } from 'node:path'
import { ignoreMissing } from '../../../base/files/atomic-write.ts'
import type { StateVersion } from '../core/state.ts'
import type { Follower } from '../follower/follower.ts'
import { hashOf } from '../hashes.ts'
import { unmergedFolderOf, unmergedNameOf } from '../paths.ts'
import type { Replica, Retirement } from '../replica.ts'
import type { Source } from '../source/source.ts'
import { statOf, removeDatabaseFile } from './primary-file.ts'
import type { Grant } from './saved-role.ts'

/** A value that `statOf` never returns, so that a faulty file is never overwritten. */
export const FAULTY = 'faulty'
const SEED_ROUNDS = 3

/** Returns null if the file changes faster than it is copied. */
export async function seedFollower(
  source: Source,
  follower: Follower,
  epoch = source.history.epoch,
): Promise<StateVersion | null> {
  for (let round = 0; round < SEED_ROUNDS; round++) {
    const latest = await source.latest()
    const state = { ...latest, stamp: { ...latest.stamp, epoch } }
    const { sequence } = state.stamp
    const isWhole = await follower.seed(state, async (block) => {
      const bytes = await source.answerBlock({ ...block, sequence, mayWait: false })
      return bytes !== null && hashOf(bytes) === block.hash ? bytes : null
    })
    if (isWhole) return state.stamp
  }
  return null
}

/** A file at the configured path stays, with a note of how it was left. Any other is deleted. */
export function leaveFile(replica: Replica, source: Source, grant: Grant): Retirement {
  const { path } = source
  return async (closeEngine) => {
    const isAsLeft = (await statOf(path)) === grant.look
    await closeEngine()
    await source.close()
    if (replica.ownPath === null) await removeDatabaseFile(path)
    else if (isAsLeft) {
      // Closing moves what is left of the log into the file.
      const left = { ...grant, look: await statOf(path) }
      await replica.saveRole({ part: 'follower', grant: left, offer: null })
    }
  }
}

/** A faulty file at the configured path stays. Any other is kept aside. */
export function leaveFaultyFile(replica: Replica, source: Source): Retirement {
  const { history, path, description } = source
  const { database, folder, ownPath, log } = replica
  return async (closeEngine) => {
    await closeEngine()
    await source.close()
    if (ownPath !== null) return
    const name = unmergedNameOf(description.root, history).replace(/\.duckdb$/, '-faulty$&')
    const aside = join(unmergedFolderOf(folder), name)
    await mkdir(unmergedFolderOf(folder), { recursive: true, mode: 0o700 })
    for (const ending of ['.wal', ''])
      await rename(path + ending, aside + ending).catch(ignoreMissing)
    if (existsSync(aside))
      log.warn({ database }, `What was left of the faulty file of ${database} is now ${aside}.`)
  }
}
