/** Reads and writes `coordination/group.json`: the coordination group that this node belongs to. */
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { COORDINATION_FOLDER } from '../raft/log-file.ts'
import { areTexts, readJsonFile, writeJsonFile } from '../../base/files/json-file.ts'

const fileName = 'group.json'
const idForm = /^[0-9a-f]{32}$/
const votersMax = 16

export interface KnownGroup {
  /** Id of the group: 32 hexadecimal digits. */
  readonly id: string
  /** PeerIds of the voters, as far as this node knows. */
  readonly voters: readonly string[]
  /** Ids of earlier groups that an operator has replaced with this one. */
  readonly replaced: readonly string[]
  /** Id of the voter whose log lies beside this file; null if this node does not vote. */
  readonly voterId: string | null
}

/**
 * Returns null if this node belongs to no group.
 * @throws MeshError ERR_DATA_DIR_UNUSABLE when the file is unreadable or damaged
 */
export async function readGroup(dataDir: string): Promise<KnownGroup | null> {
  return await readJsonFile(join(dataDir, COORDINATION_FOLDER, fileName), {
    bytesMax: 16_384,
    read: ({ id, voters, replaced, voterId }) =>
      typeof id === 'string' &&
      idForm.test(id) &&
      areTexts(voters) &&
      voters.length <= votersMax &&
      areTexts(replaced) &&
      replaced.every((other) => idForm.test(other)) &&
      (voterId === null || typeof voterId === 'string')
        ? { id, voters, replaced, voterId }
        : null,
    nextStep:
      'Remove the folder coordination in the data folder, and start the node again: it rejoins the group.',
  })
}

/** @throws MeshError ERR_DATA_DIR_UNUSABLE */
export async function writeGroup(dataDir: string, group: KnownGroup): Promise<void> {
  await mkdir(join(dataDir, COORDINATION_FOLDER), { recursive: true, mode: 0o700 })
  await writeJsonFile(join(dataDir, COORDINATION_FOLDER, fileName), group)
}
