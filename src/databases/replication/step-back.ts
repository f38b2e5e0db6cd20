/**
 * The state of a DuckDB primary that has stepped back for a different primary of its database
 * (second-primaries.ts). It then serves neither writes nor reads, and its file stays as it is.
 */
import { mkdir, rm } from 'node:fs/promises'
import { errorMessage, MeshError } from '../../base/errors.ts'
import { readJsonFile, writeJsonFile } from '../../base/files/json-file.ts'
import type { Log } from '../../base/log.ts'
import { stepBackPathOf } from './paths.ts'

interface StepBackDeps {
  readonly database: string
  /** The copy's folder in the data folder. */
  readonly folder: string
  /** The path of the database's file. */
  readonly path: string
  readonly onChange: () => void
  readonly log: Log
}

export class StepBack {
  readonly #deps: StepBackDeps
  /** The name of the node that keeps the writes; null unless the copy has stepped back. */
  #keeper: string | null = null
  #isPermanent = false

  constructor(deps: StepBackDeps) {
    this.#deps = deps
  }

  /** Whether the copy stays back, also after a restart, until an operator promotes it. */
  get isPermanent(): boolean {
    return this.#isPermanent
  }

  get isActive(): boolean {
    return this.#keeper !== null
  }

  /** Why the copy serves nothing; null unless it has stepped back. */
  get refusal(): MeshError | null {
    if (this.#keeper === null) return null
    const { database, path } = this.#deps
    return new MeshError(
      'ERR_NOT_SERVING',
      `${path} is not served, because ${this.#keeper} was already the primary of ${database}`,
      {
        nextStep: `To make this node a follower, run rdb db:unregister ${database} and rdb db:follow ${database} here; the file stays. If this file has the right data, stop ${this.#keeper} permanently or unregister ${database} there, and run rdb db:promote ${database} here.`,
        details: { database, started: 'no' },
      },
    )
  }

  /** Reads the state of the last run. @throws MeshError ERR_DATA_DIR_UNUSABLE */
  async load(): Promise<void> {
    const { database, folder } = this.#deps
    const saved = await readJsonFile(stepBackPathOf(folder), {
      bytesMax: 16_384,
      read: ({ keeper, path }) => (typeof keeper === 'string' ? { keeper, path } : null),
      nextStep: `Delete it if no other node is the primary of ${database}.`,
    })
    if (saved?.path !== this.#deps.path) return
    this.#keeper = saved.keeper
    this.#isPermanent = true
    this.#warn()
  }

  begin(keeper: string): void {
    if (this.#keeper === keeper) return
    this.#keeper = keeper
    this.#deps.onChange()
  }

  /** The other primary has turned out to be gone. */
  cancel(): void {
    if (this.#keeper === null || this.#isPermanent) return
    this.#keeper = null
    this.#deps.onChange()
  }

  async makePermanent(): Promise<void> {
    const { database, folder, path, log } = this.#deps
    const keeper = this.#keeper
    if (keeper === null || this.#isPermanent) return
    this.#isPermanent = true
    this.#warn()
    try {
      await mkdir(folder, { recursive: true, mode: 0o700 })
      await writeJsonFile(stepBackPathOf(folder), { keeper, path })
    } catch (error) {
      log.warn(
        { database, err: error },
        `could not save that ${keeper} is the primary of ${database}, so this node may take writes after a restart: ${errorMessage(error)}`,
      )
    }
  }

  /** An operator has promoted or unregistered the copy. */
  async end(): Promise<void> {
    await rm(stepBackPathOf(this.#deps.folder), { force: true })
    this.#isPermanent = false
    this.cancel()
  }

  #warn(): void {
    const { refusal } = this
    const { database, log } = this.#deps
    if (refusal !== null) log.warn({ database }, `${refusal.message}. ${refusal.nextStep}`)
  }
}
