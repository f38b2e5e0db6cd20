/**
 * The objects of one history: the states of a database in the order of their commits.
 * docs/DATA-FOLDER.md has the format.
 *
 * Two rules make it safe without a lock. State N is created only if it is absent, so of two writers
 * one wins. And a block is named after the state that first had it, and passes only from each state
 * to the next, so a block that one state has dropped is never needed by a later one.
 */
import { z } from 'zod'
import { inParallel } from '../../base/in-parallel.ts'
import { parseFields } from '../../base/json-fields.ts'
import { belongsTo } from '../replication/core/file-changes.ts'
import type { FileEntry, State } from '../replication/core/state.ts'
import { hashOf } from '../replication/hashes.ts'
import { packBlock, unpackBlock } from '../replication/transfer/compression.ts'
import { descriptionSchema, versionSchema } from '../replication/wire/messages.ts'
import { archiveError, DamagedObject, nullIfDamaged } from './archive-error.ts'
import type { ObjectStore } from './stores/object-store.ts'

/** The time between two states of a database that changes. */
export const INTERVAL_MS = 10_000
/** A state stands for the moments up to this long after it was last known to be current. */
export const COVERED_MS = 2 * INTERVAL_MS
export const OBJECTS_AT_ONCE = 8

const FORMAT = 1
const NUMBER_DIGITS = 10
const BLOCK_NAME = /^\d{10}-[0-9a-f]{64}$/
const STATE_NAME = /^\d{10}\.json$/
/** The name of a history's folder, head or retention. Each alone shows that the history exists. */
const LISTED_NAME = /^([\w-]+\.\d+\.[0-9a-f]+)(?:(?:\.retention)?\.json)?$/
const Packing = { none: 0, deflate: 1 } as const

const count = z.int().nonnegative()
const headSchema = z.object({
  number: count,
  currentMs: count,
  /** The state with commits that the database may lack, of which the next primary must warn too. */
  newer: z.object({ history: z.string(), wallMs: count }).optional(),
})
const retentionSchema = z.object({ sweptMs: count, kept: z.array(count), allFrom: count })
const manifestSchema = z
  .object({
    number: count,
    wallMs: count,
    gapSinceMs: count.optional(),
    /** The first state since the clock last went back. Times rise from that state to this one. */
    orderedFrom: count.optional(),
    stamp: versionSchema,
    origin: z.object({ inode: z.string(), databaseId: z.string().optional() }).optional(),
    description: descriptionSchema,
    digest: z.string(),
    files: z.array(
      z.object({ file: z.string(), size: count, pages: z.array(z.string().regex(BLOCK_NAME)) }),
    ),
  })
  .refine(({ description, files }) => files.every(({ file }) => belongsTo(description, file)))

/** The newest state, and the last time at which it had all commits. Number 0: there is none yet. */
export type Head = z.infer<typeof headSchema>
/** The states that are kept: those listed, and all from a number on. */
export type Retention = z.infer<typeof retentionSchema>
/** A page is a block that lists names of blocks, so that states share most of their lists. */
export type Manifest = z.infer<typeof manifestSchema>

export interface Contents {
  readonly state: State
  /** The names of its blocks and pages, by hash. */
  readonly names: Map<string, string>
}

/** A history as its store has it now. Any of its objects may be missing or damaged. */
export interface Survey {
  readonly history: ArchivedHistory
  /** The head is written after its state, so there may be later states. */
  readonly head: Head | null
  /** The numbers of the stored states, in order. */
  readonly numbers: readonly number[]
  /** The highest number that was given to a state; 0 before the first. */
  readonly lastNumber: number
  /** The last state that can be read. */
  readonly newest: Manifest | null
  /** The last time at which `newest` is known to have had all commits. */
  readonly currentMs: number
}

export class ArchivedHistory {
  readonly #store: ObjectStore
  /** `DATABASE.IDENTITY.RANDOM` */
  readonly id: string

  constructor(store: ObjectStore, id: string) {
    this.#store = store
    this.id = id
  }

  get database(): string {
    return this.id.slice(0, this.id.indexOf('.'))
  }

  /** @param wanted the name of a database, or the id of a history */
  static async list(store: ObjectStore, wanted?: string): Promise<ArchivedHistory[]> {
    const ids = new Set<string>()
    for (const folder of ['histories', ''])
      for await (const name of store.list(folder, wanted)) {
        const id = LISTED_NAME.exec(name)?.[1]
        if (id !== undefined && `${id}.`.startsWith(`${wanted ?? id}.`)) ids.add(id)
      }
    return Array.from(ids, (id) => new ArchivedHistory(store, id))
  }

  async makeFolders(): Promise<void> {
    for (const folder of ['histories', `${this.id}/blocks`, `${this.id}/states`])
      await this.#store.makeFolder(folder)
  }

  async survey(): Promise<Survey> {
    const head = await this.writtenHead().catch(nullIfDamaged)
    const numbers: number[] = []
    for await (const name of this.list('states'))
      if (STATE_NAME.test(name)) numbers.push(numberIn(name))
    // A share may answer with a listing that it has cached.
    if (head !== null && head.number > (numbers.at(-1) ?? 0)) numbers.push(head.number)
    const newest = await this.firstReadable(numbers.toReversed())
    const currentMs = (head?.number === newest?.number ? head?.currentMs : newest?.wallMs) ?? 0
    return { history: this, head, numbers, lastNumber: numbers.at(-1) ?? 0, newest, currentMs }
  }

  async firstReadable(numbers: readonly number[]): Promise<Manifest | null> {
    for (const number of numbers) {
      const manifest = await this.manifest(number).catch(nullIfDamaged)
      if (manifest !== null) return manifest
    }
    return null
  }

  /** Whether the number is taken, even if by a damaged state. */
  async hasState(number: number): Promise<boolean> {
    return (await this.#store.get(this.#stateKey(number))) !== null
  }

  /** On a share without hard links, a host that dies in `addManifest` leaves an empty file. */
  async deleteIfEmpty(number: number): Promise<boolean> {
    const isEmpty = (await this.#store.get(this.#stateKey(number)))?.length === 0
    if (isEmpty) await this.#store.delete(this.#stateKey(number))
    return isEmpty
  }

  writtenHead(): Promise<Head> {
    return this.#read(`histories/${this.id}.json`, headSchema)
  }

  async writeHead(head: Head): Promise<void> {
    const key = `histories/${this.id}.json`
    await this.#store.put(key, sealed(key, head))
  }

  retention(): Promise<Retention> {
    return this.#read(`histories/${this.id}.retention.json`, retentionSchema)
  }

  async writeRetention(retention: Retention): Promise<void> {
    const key = `histories/${this.id}.retention.json`
    await this.#store.put(key, sealed(key, retention))
  }

  manifest(number: number): Promise<Manifest> {
    return this.#read(this.#stateKey(number), manifestSchema)
  }

  /** Returns false if a state with the manifest's number exists. */
  addManifest(manifest: Manifest): Promise<boolean> {
    const key = this.#stateKey(manifest.number)
    return this.#store.create(key, sealed(key, manifest))
  }

  async contents({ stamp, description, digest, files: listed }: Manifest): Promise<Contents> {
    const pages = new Map<string, string[]>()
    await inParallel(
      listed.flatMap((file) => file.pages),
      OBJECTS_AT_ONCE,
      async (name) => {
        pages.set(name, await this.page(name))
      },
    )
    const files = new Map<string, FileEntry>()
    for (const { file, size, pages: own } of listed)
      files.set(file, { size, hashes: own.flatMap((name) => pages.get(name) ?? []).map(hashIn) })
    const names = new Map([...pages].flat(2).map((name) => [hashIn(name), name]))
    return { state: { stamp, description, digest, files }, names }
  }

  async page(name: string): Promise<string[]> {
    const names = new TextDecoder().decode(await this.block(name)).split('\n')
    if (names.every(isBlockName)) return names
    throw this.#damaged(`${this.id}/blocks/${name}`)
  }

  /** Returns a block whose hash is right. */
  async block(name: string): Promise<Uint8Array> {
    const key = `${this.id}/blocks/${name}`
    const object = await this.#store.get(key)
    if (object === null) throw this.#damaged(key, 'is missing')
    const body = object.subarray(1)
    const bytes = object[0] === Packing.none ? body : await unpackBlock(body).catch(() => null)
    if (bytes === null || hashOf(bytes) !== hashIn(name)) throw this.#damaged(key)
    return bytes
  }

  /** Returns the size of the object. */
  async addBlock(name: string, bytes: Uint8Array): Promise<number> {
    const packed = await packBlock(bytes)
    const object = Buffer.concat([
      Buffer.of(packed ? Packing.deflate : Packing.none),
      packed ?? bytes,
    ])
    await this.#store.put(`${this.id}/blocks/${name}`, object)
    return object.length
  }

  /** Yields names in the order of their numbers; with a `number`, only those that have it. */
  list(folder: 'blocks' | 'states', number?: number): AsyncIterable<string> {
    return this.#store.list(`${this.id}/${folder}`, number === undefined ? '' : digits(number))
  }

  delete(folder: 'blocks' | 'states', name: string): Promise<void> {
    return this.#store.delete(`${this.id}/${folder}/${name}`)
  }

  #stateKey(number: number): string {
    return `${this.id}/states/${digits(number)}.json`
  }

  async #read<Content>(key: string, schema: z.ZodType<Content>): Promise<Content> {
    const bytes = await this.#store.get(key)
    if (bytes === null) throw this.#damaged(key, 'is missing')
    const { format, checksum, content } = parseFields(bytes)
    if (checksum !== checksumOf(key, format, content)) throw this.#damaged(key)
    const { data } = schema.safeParse(content)
    if (format === FORMAT && data !== undefined) return data
    throw archiveError(`a later version has written ${this.#store.url}/${key}`, 'Upgrade rdb.')
  }

  #damaged(key: string, fault: 'is missing' | 'is damaged' = 'is damaged'): DamagedObject {
    return new DamagedObject(`${this.#store.url}/${key}`, fault)
  }
}

export function keptNumbers({ kept, allFrom }: Retention, newest: number): number[] {
  return [...kept, ...Array.from({ length: newest + 1 - allFrom }, (_, index) => allFrom + index)]
}

export function sizeOf({ files }: Manifest): number {
  return files.reduce((sum, { size }) => sum + size, 0)
}

export function blockName(firstState: number, hash: string): string {
  return `${digits(firstState)}-${Buffer.from(hash, 'base64').toString('hex')}`
}

export function isBlockName(name: string): boolean {
  return BLOCK_NAME.test(name)
}

export function hashIn(name: string): string {
  return Buffer.from(name.slice(NUMBER_DIGITS + 1), 'hex').toString('base64')
}

/** The number that the name of a block or a state begins with; NaN for a foreign name. */
export function numberIn(name: string): number {
  return Number(/^\d{10}/.exec(name)?.[0])
}

function digits(number: number): string {
  return String(number).padStart(NUMBER_DIGITS, '0')
}

function sealed(key: string, content: object): Buffer {
  return Buffer.from(
    JSON.stringify({ format: FORMAT, checksum: checksumOf(key, FORMAT, content), content }),
  )
}

/** The checksum includes the object's key, so that an object cannot stand in for another. */
function checksumOf(key: string, format: unknown, content: unknown): string {
  return hashOf(Buffer.from(JSON.stringify([key, format, content])))
}
