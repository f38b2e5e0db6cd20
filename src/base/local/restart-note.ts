/**
 * Reads and writes `restarting.json`, which says that a stopped node is about to return. Local
 * clients and commands then wait for it instead of failing. The node removes the file when it
 * answers again; a failed start adds its reason.
 */
import { unlink } from 'node:fs/promises'
import { join } from 'node:path'
import { ignoreMissing } from '../files/atomic-write.ts'
import { areTexts, readJsonFile, writeJsonFile } from '../files/json-file.ts'

const fileName = 'restarting.json'
const bytesMax = 64 << 10

export interface RestartNote {
  /** Unix time in ms until which clients wait. */
  readonly untilWallMs: number
  /** Why the node did not start again; null while it may still return. */
  readonly problem: string | null
  /** Ports that the next start uses again; null where a server was not running. */
  readonly meshPort: number
  readonly httpPort: number | null
  readonly postgresPort: number | null
  /** Addresses of the members to notify of a failed start. */
  readonly members: readonly string[]
}

/** @throws MeshError ERR_DATA_DIR_UNUSABLE */
export async function writeRestartNote(folderPath: string, note: RestartNote): Promise<void> {
  await writeJsonFile(join(folderPath, fileName), note)
}

export async function removeRestartNote(folderPath: string): Promise<void> {
  await unlink(join(folderPath, fileName)).catch(ignoreMissing)
}

/**
 * Returns null when the node does not restart. A note of another version, which an upgrade may have
 * left, counts as none if its fields differ, so that the node starts anyway.
 * @throws MeshError ERR_DATA_DIR_UNUSABLE when the file is unreadable or not a JSON object
 */
export async function readRestartNote(folderPath: string): Promise<RestartNote | null> {
  const found = await readJsonFile(join(folderPath, fileName), {
    bytesMax,
    read: (fields) => ({ note: noteOf(fields) }),
    nextStep: 'Remove it.',
  })
  return found?.note ?? null
}

function noteOf({
  untilWallMs,
  problem,
  meshPort,
  httpPort,
  postgresPort,
  members,
}: Readonly<Record<string, unknown>>): RestartNote | null {
  return typeof untilWallMs === 'number' &&
    (problem === null || typeof problem === 'string') &&
    typeof meshPort === 'number' &&
    (httpPort === null || typeof httpPort === 'number') &&
    (postgresPort === null || typeof postgresPort === 'number') &&
    areTexts(members)
    ? { untilWallMs, problem, meshPort, httpPort, postgresPort, members }
    : null
}
