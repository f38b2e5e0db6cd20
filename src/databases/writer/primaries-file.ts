/**
 * `primaries.json`: which server took the writes of each database, so that a node that was away
 * during a failover does not write to the old primary after its restart.
 */
import { join } from 'node:path'
import type { PrimaryMemory, SeenReplica } from './core/primary-choice.ts'
import type { PrimaryInUse } from '../../mesh/membership/core/types.ts'
import type { Log } from '../../base/log.ts'
import { areTexts, readJsonFile, writeJsonFile } from '../../base/files/json-file.ts'
import { isMapping } from '../../base/json-fields.ts'

const fileName = 'primaries.json'
const bytesMax = 4 << 20

export type PrimaryMemories = ReadonlyMap<string, PrimaryMemory>

/** Returns an empty map if the file is missing, or damaged, which it logs. Never throws. */
export async function loadPrimaryMemories(folderPath: string, log: Log): Promise<PrimaryMemories> {
  try {
    const databases = await readJsonFile(join(folderPath, fileName), {
      bytesMax,
      read: ({ databases: known }) =>
        isMapping(known) && Object.values(known).every(isMemory)
          ? (known as Record<string, PrimaryMemory>)
          : null,
      nextStep: 'Delete it; the other members know the primaries, too.',
    })
    return new Map(Object.entries(databases ?? {}))
  } catch (error) {
    log.warn({ err: error }, `${fileName} is ignored: ${(error as Error).message}`)
    return new Map()
  }
}

/** @throws MeshError ERR_DATA_DIR_UNUSABLE */
export async function savePrimaryMemories(
  folderPath: string,
  memories: PrimaryMemories,
): Promise<void> {
  await writeJsonFile(join(folderPath, fileName), { databases: Object.fromEntries(memories) })
}

function isMemory(value: unknown): value is PrimaryMemory {
  if (!isMapping(value)) return false
  const { inUse, replicas, companions, clones = [] } = value
  return (
    isPrimary(inUse) &&
    Array.isArray(replicas) &&
    replicas.every(isReplica) &&
    areTexts(companions) &&
    areTexts(clones)
  )
}

function isPrimary(value: unknown): value is PrimaryInUse {
  return (
    isMapping(value) &&
    areTexts([value['system'], value['peerId'], value['name']]) &&
    ['timeline', 'sinceMs', 'foundedMs', 'term'].every((name) => Number.isSafeInteger(value[name]))
  )
}

function isReplica(value: unknown): value is SeenReplica {
  return (
    isMapping(value) &&
    typeof value['peerId'] === 'string' &&
    Number.isSafeInteger(value['startedUs']) &&
    typeof value['hadReceiver'] === 'boolean'
  )
}
