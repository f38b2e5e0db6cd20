/**
 * Reads and writes `fencing.json`. The file lies outside the folder `coordination`, so that it
 * outlasts the log. It names its own creation time: a copy has another one, whichever tool made it.
 */
import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import { writeFileAtomically } from '../../base/files/atomic-write.ts'
import { readJsonFile, writeJsonFile } from '../../base/files/json-file.ts'
import { readRecord, type TokenRecord } from './core/record.ts'

const fileName = 'fencing.json'

export class RecordFile {
  readonly #path: string
  /** False once the file system has shown that it keeps no creation times. */
  #hasCreationTimes = true

  constructor(dataDir: string) {
    this.#path = join(dataDir, fileName)
  }

  /**
   * Returns null without the file.
   * @throws MeshError ERR_DATA_DIR_UNUSABLE when the file is unreadable or damaged
   */
  async read(): Promise<TokenRecord | null> {
    const stored = await readJsonFile(this.#path, {
      bytesMax: 1_024,
      read: (fields) => {
        const record = readRecord(fields)
        return record === null ? null : { record, createdNs: fields.createdNs }
      },
      nextStep: 'Remove the file, start the node, and run rdb coordination:raise-tokens.',
    })
    if (stored === null) return null
    const { record, createdNs } = stored
    const isCopy = createdNs !== undefined && createdNs !== (await this.#createdNs())
    return isCopy ? { ...record, isRestored: true } : record
  }

  /** @throws MeshError ERR_DATA_DIR_UNUSABLE */
  async write(record: TokenRecord): Promise<void> {
    if (this.#hasCreationTimes) {
      let createdNs = ''
      const content = (birthtimeNs: bigint): string => {
        createdNs = String(birthtimeNs)
        return `${JSON.stringify({ ...record, createdNs }, null, 2)}\n`
      }
      await writeFileAtomically(this.#path, content, { mode: 'replace' })
      // Some systems report the time of the last change instead, which the rename has moved.
      this.#hasCreationTimes = createdNs === (await this.#createdNs())
    }
    if (!this.#hasCreationTimes) await writeJsonFile(this.#path, record)
  }

  async #createdNs(): Promise<string> {
    return String((await stat(this.#path, { bigint: true })).birthtimeNs)
  }
}

/**
 * Marks the record in a restored data folder, also on a file system without creation times.
 * @throws MeshError ERR_DATA_DIR_UNUSABLE
 */
export async function markRestored(dataDir: string, wallMs: number): Promise<void> {
  const file = new RecordFile(dataDir)
  // The first lease may have been given after the backup.
  const record = (await file.read()) ?? { highest: 0, sinceWallMs: Math.trunc(wallMs) }
  await file.write({ ...record, isRestored: true })
}
