/** Adds the states of a primary to the history that they continue, or else to a new one. */
import { randomBytes } from 'node:crypto'
import { inParallel } from '../../base/in-parallel.ts'
import { type History as Lineage, areCopies, relationTo } from '../replication/core/lineage.ts'
import type { BlockPlace, State } from '../replication/core/state.ts'
import type { TakenState } from '../replication/types.ts'
import { hashOf } from '../replication/hashes.ts'
import { archiveError, nullIfDamaged } from './archive-error.ts'
import {
  ArchivedHistory,
  blockName,
  COVERED_MS,
  hashIn,
  isBlockName,
  type Manifest,
  OBJECTS_AT_ONCE,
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
}

/** An archived history with its newest state. */
interface Tip {
  readonly history: ArchivedHistory
  readonly newest: Manifest | null
  readonly currentMs: number
}

export class HistoryWriter {
  readonly history: ArchivedHistory
  readonly #deps: WriterDeps
  #newest: Manifest | null
  #currentMs: number
  /** The blocks that the next state may use, by hash: the newest state's, and its own so far. */
  #names = new Map<string, string>()
  #isNewestWhole = true

  private constructor(deps: WriterDeps, { history, newest, currentMs }: Tip) {
    this.#deps = deps
    this.history = history
    this.#newest = newest
    this.#currentMs = currentMs
  }

  /** @throws MeshError ERR_ARCHIVE */
  static async open(deps: WriterDeps, nowMs: number): Promise<HistoryWriter> {
    const tip = (await findTip(deps)) ?? (await beginHistory(deps))
    const { history, newest } = tip
    if (newest === null) await history.writeRetention({ sweptMs: nowMs, kept: [], allFrom: 1 })
    const writer = new HistoryWriter(deps, tip)
    const contents = newest && (await history.contents(newest).catch(nullIfDamaged))
    writer.#isNewestWhole = contents !== null
    // An upload that was cut off goes on where it stopped.
    for await (const name of history.list('blocks', writer.number + 1))
      if (isBlockName(name)) writer.#names.set(hashIn(name), name)
    for (const [hash, name] of contents?.names ?? []) writer.#names.set(hash, name)
    return writer
  }

  /** The number of the newest archived state; 0 before the first. */
  get number(): number {
    return this.#newest?.number ?? 0
  }

  /** The archive has every commit before this time; null before the first state. */
  get currentMs(): number | null {
    return this.#newest && this.#currentMs
  }

  /** The source's run when this writer opened. A later run may serve a replaced file. */
  get run(): string {
    return this.#deps.lineage.run
  }

  /** False if another writer has added a state, or the history is gone. */
  async isAtHead(): Promise<boolean> {
    return (await this.history.head().catch(nullIfDamaged))?.number === this.number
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
  async commit({ state, currentMs, wallMs }: TakenState): Promise<boolean> {
    const { stamp, description, digest } = state
    const { origin } = this.#deps.lineage
    const last = this.#newest
    const isChanged = digest !== last?.digest
    const isLastWhole = async (): Promise<boolean> =>
      this.#isNewestWhole &&
      (await this.history.manifest(this.number).catch(nullIfDamaged)) !== null
    // A new or restarted primary always adds a state, which makes the former writer's next fail.
    if (isChanged || stamp.run !== last.stamp.run || !(await isLastWhole())) {
      const { files, names } = await this.#addPages(state)
      const hasGap = last !== null && isChanged && wallMs - this.#currentMs > COVERED_MS
      const manifest: Manifest = {
        number: this.number + 1,
        // The clock of the former primary may have been ahead.
        wallMs: Math.max(wallMs, (last?.wallMs ?? 0) + 1),
        ...(hasGap && { gapSinceMs: this.#currentMs }),
        ...(origin && { origin: { inode: origin.inode, databaseId: origin.databaseId } }),
        ...{ stamp, description, digest, files },
      }
      if (!(await this.history.addManifest(manifest))) return false
      this.#newest = manifest
      this.#names = names
      this.#isNewestWhole = true
    }
    this.#currentMs = currentMs
    await this.history.writeHead({ number: this.number, currentMs })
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
    for (const name of lost) if (this.#names.delete(hashIn(name))) this.#isNewestWhole = false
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

/** Returns null for a database that was replaced, restored or made anew. */
async function findTip({ store, database, lineage }: WriterDeps): Promise<Tip | null> {
  const tips: Tip[] = []
  for (const history of await ArchivedHistory.list(store, `${database}.${lineage.identity}.`)) {
    const tip = await tipOf(history).catch(nullIfDamaged)
    if (tip !== null) tips.push(tip)
  }
  tips.sort((one, other) => other.currentMs - one.currentMs)
  // An old history is never continued once another has states of a later epoch.
  const lastEpoch = Math.max(...tips.map(({ newest }) => newest?.stamp.epoch ?? 0))
  const continued = tips.find(
    ({ newest }) =>
      newest !== null &&
      newest.stamp.epoch >= Math.min(lastEpoch, lineage.epoch) &&
      continues(lineage, newest),
  )
  if (continued !== undefined) return continued
  if (lastEpoch > lineage.epoch)
    throw archiveError(
      `${store.url} has the writes of a later primary of ${database}`,
      'rdb archive:restore gets them back. To go on with this copy, give it another archive or prefix.',
    )
  return tips.find(({ newest }) => newest === null) ?? null
}

function continues(lineage: Lineage, { stamp, origin }: Manifest): boolean {
  // A takeover continues the history even if it has lost the last commits. A new primary knows
  // only its predecessor's run, so after several takeovers the files' ids are compared instead.
  if (stamp.epoch < lineage.epoch)
    return lineage.ended.some(({ run }) => run === stamp.run) || areCopies(origin, lineage.origin)
  // A copy of the data folder has the same lineage, but its original may still be running.
  return origin?.inode === lineage.origin?.inode && relationTo(stamp, lineage) === 'follows'
}

async function tipOf(history: ArchivedHistory): Promise<Tip> {
  const { number, currentMs } = await history.head()
  return { history, currentMs, newest: number === 0 ? null : await history.manifest(number) }
}

async function beginHistory({ store, database, lineage }: WriterDeps): Promise<Tip> {
  const id = `${database}.${lineage.identity}.${randomBytes(4).toString('hex')}`
  const history = new ArchivedHistory(store, id)
  await history.writeHead({ number: 0, currentMs: 0 })
  return { history, newest: null, currentMs: 0 }
}
