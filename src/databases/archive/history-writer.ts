/** Adds the states of a primary to the history that they continue, or else to a new one. */
import { randomBytes } from 'node:crypto'
import { inParallel } from '../../base/in-parallel.ts'
import type { Log } from '../../base/log.ts'
import type { History as Lineage } from '../replication/core/lineage.ts'
import type { BlockPlace, State } from '../replication/core/state.ts'
import type { TakenState } from '../replication/types.ts'
import { hashOf } from '../replication/hashes.ts'
import { tagStartOf } from '../replication/export-tag.ts'
import { nullIfDamaged } from './archive-error.ts'
import { type Succession, successionOf } from './core/succession.ts'
import {
  ArchivedHistory,
  blockName,
  COVERED_MS,
  hashIn,
  type Head,
  isBlockName,
  type Manifest,
  OBJECTS_AT_ONCE,
  type Survey,
} from './history.ts'
import { Spool, SPOOL_BLOCKS_MAX } from './spool.ts'
import type { ObjectStore } from './stores/object-store.ts'

const NAMES_PER_PAGE = 256

export interface WriterDeps {
  readonly store: ObjectStore
  readonly database: string
  readonly lineage: Lineage
  readonly spoolFolder: string
  readonly onSent: (bytes: number) => void
  readonly log: Log
}

export interface Histories extends Succession<Survey & Manifest> {
  /** All histories of the database. */
  readonly surveys: readonly Survey[]
}

/** Writes nothing. @throws MeshError ERR_ARCHIVE */
export async function findHistories({ store, database, lineage }: WriterDeps): Promise<Histories> {
  const surveys: Survey[] = []
  for (const history of await ArchivedHistory.list(store, database))
    surveys.push(await history.survey())
  const ends = surveys.flatMap((one) =>
    one.newest ? { ...one, ...one.newest, tagStart: tagStartOf(one.newest.digest) } : [],
  )
  return { surveys, ...successionOf(lineage, ends) }
}

export class HistoryWriter {
  readonly history: ArchivedHistory
  readonly #deps: WriterDeps
  #number: number
  #newest: Manifest | null
  #currentMs: number
  /** The blocks that the next state may use, by hash: the newest state's, and its own so far. */
  #names = new Map<string, string>()
  #isNewestWhole = true
  /** Whether objects have vanished. It stays until the operator has accepted that. */
  isDamaged = false

  private constructor(deps: WriterDeps, { history, lastNumber, newest, currentMs }: Survey) {
    this.#deps = deps
    this.history = history
    this.#number = lastNumber
    this.#newest = newest
    this.#currentMs = currentMs
  }

  /** @throws MeshError ERR_ARCHIVE */
  static async open(deps: WriterDeps, found: Histories, nowMs: number): Promise<HistoryWriter> {
    const start = `${deps.database}.${deps.lineage.identity}.`
    const survey =
      found.continued ??
      found.surveys.find(
        ({ history, lastNumber }) => lastNumber === 0 && history.id.startsWith(start),
      ) ??
      (await new ArchivedHistory(deps.store, start + randomBytes(4).toString('hex')).survey())
    const { history, head, lastNumber, newest } = survey
    await history.makeFolders()
    if (newest === null) {
      await history.writeHead({ number: 0, currentMs: 0 })
      await history.writeRetention({ sweptMs: nowMs, kept: [], allFrom: 1 })
    }
    const writer = new HistoryWriter(deps, survey)
    if (lastNumber > (head?.number ?? Infinity) && (await history.deleteIfEmpty(lastNumber)))
      writer.#number--
    // Blocks pass only from each state to the next, so all are sent again after a lost state.
    const contents =
      newest?.number === writer.number ? await history.contents(newest).catch(nullIfDamaged) : null
    writer.#isNewestWhole = contents !== null
    for (const [hash, name] of contents?.names ?? []) writer.#names.set(hash, name)
    // An upload that was cut off goes on where it stopped. A copy of the archive may have torn it.
    const uploaded: string[] = []
    for await (const name of history.list('blocks', writer.number + 1)) uploaded.push(name)
    await inParallel(uploaded.filter(isBlockName), OBJECTS_AT_ONCE, async (name) => {
      if (await history.block(name).catch(nullIfDamaged)) writer.#names.set(hashIn(name), name)
    })
    return writer
  }

  /** The number of the newest archived state; 0 before the first. */
  get number(): number {
    return this.#number
  }

  /** The archive has every commit before this time; null before the first state. */
  get currentMs(): number | null {
    return this.#newest && this.#currentMs
  }

  /** The source's run when this writer opened. A later run may serve a replaced file. */
  get run(): string {
    return this.#deps.lineage.run
  }

  /** False if another writer has added a state, or the history is gone. Notes smaller losses. */
  async isAtHead(): Promise<boolean> {
    const { history, number } = this
    if (await history.hasState(number + 1)) return false
    const stored = await history.manifest(number).catch(nullIfDamaged)
    if (stored !== null) {
      // A server without `If-None-Match` lets another writer replace the state.
      if (stored.stamp.run !== this.#newest?.stamp.run) return false
      // One page serves as a sample, because listing all blocks takes many requests.
      const page = this.#isNewestWhole ? stored.files[0]?.pages[0] : undefined
      if (page !== undefined && (await history.block(page).catch(nullIfDamaged)) === null)
        this.forget([page, ...(await this.findLost())])
      return true
    }
    // The head proves nothing, because an idle primary also writes it into an emptied bucket.
    if ((await history.retention().catch(nullIfDamaged)) === null) return false
    const { lastNumber, newest } = await history.survey()
    if (lastNumber > number || (newest === null && number > 1)) return false
    if (this.#isNewestWhole) this.#handleLoss('its newest state')
    this.forget(await this.findLost())
    return true
  }

  /** If the archive has this state already, notes that it is still current. Makes no request. */
  extend({ state, currentMs, wallMs }: TakenState): boolean {
    const last = this.#newest
    // A new or restarted primary always adds a state, which makes the former writer's next fail.
    const isSame = state.digest === last?.digest && state.stamp.run === last.stamp.run
    if (!isSame || !this.#isNewestWhole || this.#isSetBack(wallMs)) return false
    this.#currentMs = currentMs
    return true
  }

  /** Sends the blocks that the archive lacks. Returns those that were overwritten meanwhile. */
  async upload({ state, read }: TakenState): Promise<BlockPlace[]> {
    const wanted = new Map<string, BlockPlace>()
    // The log comes first, because the next checkpoint removes it.
    for (const [file, { hashes }] of [...state.files].reverse())
      for (const [index, hash] of hashes.entries())
        if (!this.#names.has(hash)) wanted.set(hash, { file, index })
    const spool = new Spool(this.#deps.spoolFolder)
    try {
      // More than the spool holds goes straight from the file, and a later state brings the rest.
      for (const [hash, place] of wanted.size <= SPOOL_BLOCKS_MAX ? wanted : []) {
        const bytes = await read(place, hash)
        if (bytes !== null) await spool.add(hash, bytes)
      }
      await inParallel([...wanted], OBJECTS_AT_ONCE, async ([hash, place]) => {
        const bytes = (await spool.read(hash)) ?? (await read(place, hash))
        if (bytes === null || hashOf(bytes) !== hash) return
        await this.#addBlock(hash, bytes)
        wanted.delete(hash)
      })
    } finally {
      await spool.close()
    }
    return [...wanted.values()]
  }

  /** Publishes a state whose blocks are all uploaded. Returns false if another writer was first. */
  async commit(taken: TakenState, newer?: Head['newer']): Promise<boolean> {
    if (!this.extend(taken)) {
      const { state, currentMs, wallMs } = taken
      const { stamp, description, digest } = state
      const { origin } = this.#deps.lineage
      const last = this.#newest
      const number = this.number + 1
      const { files, names } = await this.#addPages(state)
      const isSetBack = this.#isSetBack(wallMs)
      // An equal state proves an idle time, unless a takeover may have undone commits.
      const wasIdle = digest === last?.digest && stamp.epoch === last.stamp.epoch
      const isLate = last !== null && !wasIdle && wallMs - this.#currentMs > COVERED_MS
      const manifest: Manifest = {
        number,
        // Small differences between the clocks of two primaries leave the times in order.
        wallMs: isSetBack ? wallMs : Math.max(wallMs, (last?.wallMs ?? 0) + 1),
        orderedFrom: isSetBack ? number : last?.orderedFrom,
        ...((isLate || isSetBack) && { gapSinceMs: this.#currentMs }),
        ...(origin && { origin: { inode: origin.inode, databaseId: origin.databaseId } }),
        ...{ stamp, description, digest, files },
      }
      if (!(await this.history.addManifest(manifest))) return false
      this.#number = number
      this.#newest = manifest
      this.#names = names
      this.#isNewestWhole = true
      this.#currentMs = currentMs
    }
    await this.history.writeHead({ number: this.number, currentMs: this.#currentMs, newer })
    return true
  }

  /** Returns the names of blocks in use that somebody has deleted. It may run beside an upload. */
  async findLost(): Promise<string[]> {
    const unseen = new Set(this.#names.values())
    for await (const name of this.history.list('blocks')) unseen.delete(name)
    return [...unseen]
  }

  /** Makes the next state send these blocks again. Call it between two states. */
  forget(lost: readonly string[]): void {
    const { size } = this.#names
    for (const name of lost) this.#names.delete(hashIn(name))
    if (this.#names.size < size) this.#handleLoss(`${size - this.#names.size} blocks`)
  }

  #handleLoss(what: string): void {
    const { database, log } = this.#deps
    this.#isNewestWhole = false
    this.isDamaged = true
    log.warn(
      { database },
      `The archive of ${database} is missing ${what}, and gets a new state. Earlier states may be damaged: run rdb archive:verify, and remove any rule of the bucket that deletes old objects.`,
    )
  }

  #isSetBack(wallMs: number): boolean {
    return wallMs < Math.max(this.#currentMs, this.#newest?.wallMs ?? 0) - COVERED_MS
  }

  async #addPages(state: State): Promise<{ files: Manifest['files']; names: Map<string, string> }> {
    const names = new Map<string, string>()
    const use = (hash: string): string => {
      const name = this.#names.get(hash)
      if (name === undefined) throw new Error('a state was committed before its upload')
      names.set(hash, name)
      return name
    }
    const files: Manifest['files'] = []
    for (const [file, { size, hashes }] of state.files) {
      const pages: string[] = []
      for (let start = 0; start < hashes.length; start += NAMES_PER_PAGE) {
        const page = Buffer.from(
          hashes
            .slice(start, start + NAMES_PER_PAGE)
            .map(use)
            .join('\n'),
        )
        const hash = hashOf(page)
        if (!this.#names.has(hash)) await this.#addBlock(hash, page)
        pages.push(use(hash))
      }
      files.push({ file, size, pages })
    }
    return { files, names }
  }

  async #addBlock(hash: string, bytes: Uint8Array): Promise<void> {
    const name = blockName(this.number + 1, hash)
    this.#deps.onSent(await this.history.addBlock(name, bytes))
    this.#names.set(hash, name)
  }
}
