/**
 * Earlier states of a database on disk: a list of files for each, and their blocks by
 * hash, so that a block is stored once however many states have it.
 */
import { mkdir, readdir, readFile, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import * as z from 'zod'
import { ignoreMissing, writeFileAtomically } from '../../../base/files/atomic-write.ts'
import { readJsonFile } from '../../../base/files/json-file.ts'
import { inParallel } from '../../../base/in-parallel.ts'
import type { Coverage, KeptState } from '../core/coverage.ts'
import { belongsTo } from '../core/file-changes.ts'
import type { BlockPlace, State } from '../core/state.ts'
import { hashOf } from '../hashes.ts'
import { descriptionSchema, versionSchema } from '../wire/messages.ts'

const stateSchema = z
  .object({
    stamp: versionSchema,
    description: descriptionSchema,
    digest: z.string(),
    files: z.array(z.tuple([z.string(), z.object({ size: z.int(), hashes: z.array(z.string()) })])),
  })
  .refine(({ description, files }) => files.every(([file]) => belongsTo(description, file)))

/** The `wallMs`, `currentMs` and `coveredMs` of each state. */
const coverageSchema = z.array(z.tuple([z.number(), z.number(), z.number()]))

const COVERAGE_FILE = 'coverage.json'
const STATE_NAME = /^(\d+)-(\d+)\.json$/
const STATE_BYTES_MAX = 2 ** 29
const BLOCKS_AT_ONCE = 4

export class KeptStore {
  readonly #folder: string
  /** The bytes of each stored block, by its file's name. Null until `add` or `sweep` needs it. */
  #blocks: Map<string, number> | null = null

  /** @param copyFolder the folder of the copy */
  constructor(copyFolder: string) {
    this.#folder = join(copyFolder, 'kept')
  }

  /** The bytes of all blocks. Known after `add`. */
  get bytes(): number {
    let bytes = 0
    for (const size of this.#blocks?.values() ?? []) bytes += size
    return bytes
  }

  /** The oldest first. @throws MeshError ERR_DATA_DIR_UNUSABLE */
  async list(): Promise<KeptState[]> {
    const names = (await readdir(this.#folder).catch(ignoreMissing)) ?? []
    const coverage = await this.#readCoverage()
    return names
      .flatMap((name) => {
        const [, wallMs, sequence] = STATE_NAME.exec(name) ?? []
        return wallMs === undefined ? [] : { wallMs: Number(wallMs), sequence: Number(sequence) }
      })
      .map((kept) => ({ ...kept, ...coverage.get(kept.wallMs) }))
      .sort((a, b) => a.wallMs - b.wallMs)
  }

  /** Returns null if it has been deleted. @throws MeshError ERR_DATA_DIR_UNUSABLE */
  async read(kept: KeptState): Promise<State | null> {
    const state = await readJsonFile(this.#pathOf(kept), {
      bytesMax: STATE_BYTES_MAX,
      read: (fields) => stateSchema.safeParse(fields).data ?? null,
      nextStep: 'Delete it, and use another state.',
    })
    return state === null ? null : { ...state, files: new Map(state.files) }
  }

  /** Returns null if the block is missing or damaged. */
  async readBlock(hash: string): Promise<Uint8Array | null> {
    const bytes = await readFile(this.#blockPath(nameOf(hash))).catch(ignoreMissing)
    return bytes !== undefined && hashOf(bytes) === hash ? bytes : null
  }

  /** Returns false if a block was gone before it could be stored. The others stay for next time. */
  async add(
    state: State,
    wallMs: number,
    read: (place: BlockPlace, hash: string) => Promise<Uint8Array | null>,
  ): Promise<boolean> {
    const blocks = await this.#stored()
    const wanted = new Map<string, BlockPlace>()
    for (const [file, { hashes }] of state.files)
      for (const [index, hash] of hashes.entries())
        if (!blocks.has(nameOf(hash))) wanted.set(hash, { file, index })
    await inParallel([...wanted], BLOCKS_AT_ONCE, async ([hash, place]) => {
      const bytes = await read(place, hash)
      if (bytes === null || hashOf(bytes) !== hash) return
      await writeFileAtomically(this.#blockPath(nameOf(hash)), bytes, { mode: 'replace' })
      blocks.set(nameOf(hash), bytes.length)
      wanted.delete(hash)
    })
    if (wanted.size > 0) return false
    const text = JSON.stringify({ ...state, files: [...state.files] })
    const path = this.#pathOf({ wallMs, sequence: state.stamp.sequence })
    await writeFileAtomically(path, text, { mode: 'replace' })
    return true
  }

  async saveCoverage(states: readonly KeptState[]): Promise<void> {
    const rows = states
      .filter(({ currentMs }) => currentMs !== undefined)
      .map(({ wallMs, currentMs, coveredMs }) => [wallMs, currentMs, coveredMs])
    await writeFileAtomically(join(this.#folder, COVERAGE_FILE), JSON.stringify(rows), {
      mode: 'replace',
    })
  }

  async remove(kept: KeptState): Promise<void> {
    await rm(this.#pathOf(kept), { force: true })
  }

  /** Deletes the oldest states until the rest has at most `bytesMax`, and all unused blocks. */
  async sweep(bytesMax: number): Promise<void> {
    const blocks = await this.#stored()
    const used = new Set<string>()
    let bytes = 0
    for (const [age, kept] of (await this.list()).reverse().entries()) {
      const state = bytes > bytesMax ? null : await this.read(kept)
      const hashes = [...(state?.files.values() ?? [])].flatMap((entry) => entry.hashes)
      const added = [...new Set(hashes.map(nameOf))].filter((name) => !used.has(name))
      for (const name of added) bytes += blocks.get(name) ?? 0
      if (bytes > bytesMax && age > 0) await this.remove(kept)
      else for (const name of added) used.add(name)
    }
    for (const name of blocks.keys()) {
      if (used.has(name)) continue
      await rm(this.#blockPath(name), { force: true })
      blocks.delete(name)
    }
  }

  async #readCoverage(): Promise<Map<number, Coverage>> {
    const rows = await readJsonFile(join(this.#folder, COVERAGE_FILE), {
      bytesMax: STATE_BYTES_MAX,
      read: (fields) => coverageSchema.safeParse(fields).data ?? null,
      nextStep: 'Delete it. The states stay, but the gaps between them are no longer known.',
    })
    return new Map(
      rows?.map(([wallMs, currentMs, coveredMs]) => [wallMs, { currentMs, coveredMs }]),
    )
  }

  async #stored(): Promise<Map<string, number>> {
    if (this.#blocks !== null) return this.#blocks
    const blocks = new Map<string, number>()
    await mkdir(this.#blockPath(''), { recursive: true, mode: 0o700 })
    await inParallel(await readdir(this.#blockPath('')), BLOCKS_AT_ONCE, async (name) => {
      blocks.set(name, (await stat(this.#blockPath(name))).size)
    })
    return (this.#blocks = blocks)
  }

  #pathOf({ wallMs, sequence }: KeptState): string {
    return join(this.#folder, `${wallMs}-${sequence}.json`)
  }

  #blockPath(name: string): string {
    return join(this.#folder, 'blocks', name)
  }
}

function nameOf(hash: string): string {
  return Buffer.from(hash, 'base64').toString('hex')
}
