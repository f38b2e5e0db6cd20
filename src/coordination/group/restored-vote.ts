/**
 * A voter that comes back from a backup has forgotten the votes it gave and the entries it
 * confirmed since then. Under its old id it could vote twice in a term, or help to elect a leader
 * that lacks committed entries. That holds for an only voter, too: its group may have grown since.
 *
 * So it returns like a voter that lost its disk, and the group adds it under a new id. Its log is
 * set aside, and only `rdb coordination:recover` reads it.
 */
import { rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { ignoreMissing } from '../../base/files/atomic-write.ts'
import { LOG_FILE, RESTORED_LOG_FILE } from '../raft/log-file.ts'
import { readGroup, writeGroup } from './group-file.ts'

/** Whether the node voted at the time of the backup, and whether others did. */
export type RestoredVote = 'none' | 'only-voter' | 'one-of-several'

/**
 * Changes the restored files of a node before its first start.
 * @throws MeshError ERR_DATA_DIR_UNUSABLE
 */
export async function revokeRestoredVote(dataDir: string, peerId: string): Promise<RestoredVote> {
  const group = await readGroup(dataDir)
  const log = join(dataDir, LOG_FILE)
  // A log without a voter id is left over from an earlier group.
  if (group === null || group.voterId === null) await rm(log, { force: true })
  else {
    await rename(log, join(dataDir, RESTORED_LOG_FILE)).catch(ignoreMissing)
    await writeGroup(dataDir, { ...group, voterId: null })
  }
  if (group?.voters.includes(peerId) !== true) return 'none'
  return group.voters.length === 1 ? 'only-voter' : 'one-of-several'
}
