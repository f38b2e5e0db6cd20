/**
 * Stores the log of this node's voter in `coordination/log`. Saves are appended and synced; a
 * snapshot replaces the file. Messages that depend on a save are sent once it is on disk.
 */
import { type FileHandle, mkdir, open, readFile, rename, rm, truncate } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { SavedState, Save } from './core/types.ts'
import { MeshError } from '../../base/errors.ts'
import { encodeSave, joinSaves, readLog } from '../wire/log.ts'
import { isMissing, writeFileAtomically } from '../../base/files/atomic-write.ts'

export const COORDINATION_FOLDER = 'coordination'
/** Paths within the data folder. */
export const LOG_FILE = `${COORDINATION_FOLDER}/log`
export const RESTORED_LOG_FILE = `${LOG_FILE}.restored`

export type OpenedLog =
  | { readonly kind: 'none' }
  /** The log was moved to `keptAt`. A voter that has lost its promises must not vote again. */
  | { readonly kind: 'damaged'; readonly reason: string; readonly keptAt: string }
  | { readonly kind: 'whole'; readonly log: ConsensusLog; readonly state: SavedState }

export class ConsensusLog {
  readonly #path: string
  #file: FileHandle

  private constructor(path: string, file: FileHandle) {
    this.#path = path
    this.#file = file
  }

  /** @throws MeshError ERR_DATA_DIR_UNUSABLE */
  static async open(dataDir: string): Promise<OpenedLog> {
    const path = join(dataDir, LOG_FILE)
    try {
      const read = readLog(await readFile(path))
      if (read.kind === 'damaged') {
        const keptAt = `${path}.damaged`
        await rename(path, keptAt)
        return { kind: 'damaged', reason: `${read.reason} at byte ${read.atByte}`, keptAt }
      }
      if (read.state === null) return { kind: 'none' }
      // The last save may be cut off. It was never confirmed, so no message depends on it.
      await truncate(path, read.bytes)
      const file = await open(path, 'a', 0o600)
      // A killed process may have written bytes that are readable but not on disk yet.
      await file.sync()
      return { kind: 'whole', log: new ConsensusLog(path, file), state: read.state }
    } catch (error) {
      if (isMissing(error)) return { kind: 'none' }
      throw unusable(path, error)
    }
  }

  /**
   * Replaces the log of an earlier voter, if there is one.
   * @throws MeshError ERR_DATA_DIR_UNUSABLE
   */
  static async create(dataDir: string, state: SavedState): Promise<ConsensusLog> {
    const path = join(dataDir, LOG_FILE)
    try {
      await mkdir(dirname(path), { recursive: true, mode: 0o700 })
      await writeFileAtomically(path, encodeSave(state), { mode: 'replace' })
      return new ConsensusLog(path, await open(path, 'a', 0o600))
    } catch (error) {
      throw unusable(path, error)
    }
  }

  /** Writes the saves in order and syncs once, then calls `done`. */
  save(saves: readonly Save[], done: (error: Error | null) => void): void {
    this.#write(saves).then(
      () => done(null),
      (error: unknown) => done(unusable(this.#path, error)),
    )
  }

  async close(): Promise<void> {
    await this.#file.close()
  }

  /** Closes and deletes the log, when this node stops voting. */
  async remove(): Promise<void> {
    await this.close()
    await rm(this.#path, { force: true })
  }

  async #write(saves: readonly Save[]): Promise<void> {
    const save = joinSaves(saves)
    const content = encodeSave(save)
    if (save.snapshot !== null) {
      await writeFileAtomically(this.#path, content, { mode: 'replace' })
      const replaced = this.#file
      this.#file = await open(this.#path, 'a', 0o600)
      await replaced.close()
      return
    }
    await this.#file.appendFile(content)
    await this.#file.datasync()
  }
}

/**
 * Reads the log that came from a backup. Returns null without one, or if it is damaged.
 * @throws MeshError ERR_DATA_DIR_UNUSABLE
 */
export async function readRestoredLog(dataDir: string): Promise<SavedState | null> {
  const path = join(dataDir, RESTORED_LOG_FILE)
  try {
    const read = readLog(await readFile(path))
    return read.kind === 'whole' ? read.state : null
  } catch (error) {
    if (isMissing(error)) return null
    throw unusable(path, error)
  }
}

/** @throws MeshError ERR_DATA_DIR_UNUSABLE */
export async function removeRestoredLog(dataDir: string): Promise<void> {
  const path = join(dataDir, RESTORED_LOG_FILE)
  await rm(path, { force: true }).catch((error: unknown) => {
    throw unusable(path, error)
  })
}

function unusable(path: string, error: unknown): MeshError {
  return error instanceof MeshError
    ? error
    : new MeshError(
        'ERR_DATA_DIR_UNUSABLE',
        `${path} cannot be used: ${(error as Error).message}.`,
        {
          cause: error,
          details: { path },
        },
      )
}
