/**
 * `start.json`: the arguments and environment of the node's last start, to start it again. It
 * remains when the node stops. Mode 0600. Webhook and collector addresses may contain secrets, and
 * only their names are stored.
 */
import { join } from 'node:path'
import { writeReusingSpace } from '../../base/files/full-disk.ts'
import { areTexts, readJsonFile } from '../../base/files/json-file.ts'
import type { Fields } from '../../base/json-fields.ts'

const fileName = 'start.json'
const bytesMax = 1 << 20

export interface StartFile {
  /** Arguments of `rdb start`, without the withheld ones. */
  readonly args: readonly string[]
  readonly cwd: string
  /** `REEDBASE_…` variables without the withheld ones, and others that hold no secret. */
  readonly env: Readonly<Record<string, string>>
  /** Names of flags and variables that were given and are not stored. */
  readonly withheld: readonly string[]
  /** Absolute path; null when the log is not a file of the data folder. */
  readonly logFile: string | null
  /** The name that the node takes if no option gives one. */
  readonly defaultName?: string
  /** Set if systemd started the process. */
  readonly isService?: true
  /** Set if `env` also covers the time zone and libpq's variables. Earlier versions omit them. */
  readonly isEnvComplete?: true
}

/** @throws MeshError ERR_DATA_DIR_UNUSABLE */
export async function writeStartFile(folderPath: string, start: StartFile): Promise<void> {
  await writeReusingSpace(join(folderPath, fileName), start)
}

/**
 * Reads the file. Returns null if no command has started a node in this folder.
 * @throws MeshError ERR_DATA_DIR_UNUSABLE when the file is unreadable or damaged
 */
export async function readStartFile(folderPath: string): Promise<StartFile | null> {
  return await readJsonFile(join(folderPath, fileName), {
    bytesMax,
    read: asStartFile,
    nextStep: 'Remove it, and start the node with rdb start.',
  })
}

function asStartFile({
  args,
  cwd,
  env,
  withheld,
  logFile,
  defaultName,
  isService,
  isEnvComplete,
}: Fields): StartFile | null {
  return areTexts(args) &&
    areTexts(withheld) &&
    typeof cwd === 'string' &&
    (logFile === null || typeof logFile === 'string') &&
    typeof env === 'object' &&
    env !== null &&
    areTexts(Object.values(env)) &&
    (defaultName === undefined || typeof defaultName === 'string')
    ? {
        args,
        cwd,
        env: env as Record<string, string>,
        withheld,
        logFile,
        ...(defaultName === undefined ? {} : { defaultName }),
        ...(isService === true ? { isService } : {}),
        ...(isEnvComplete === true ? { isEnvComplete } : {}),
      }
    : null
}
