/**
 * An engine that commits and checkpoints on the simulated disk in DuckDB's order. A statement is
 * `read`, or the kind of a write. Its result is the number of the last commit that it has seen.
 */
import { dirname } from 'node:path'
import { MeshError, notStarted } from '../../../src/base/errors.ts'
import type { ServedFiles } from '../../../src/databases/replication/replica.ts'
import type { WriteGate } from '../../../src/databases/replication/write-gate.ts'
import type { WrittenSince } from '../../../src/engines/duckdb/duckdb-options.ts'
import type {
  Access,
  BeginOptions,
  EngineRequest,
  EngineTransaction,
} from '../../../src/engines/engine.ts'
import type { EngineResult } from '../../../src/query-protocol/results/encoded-result.ts'
import {
  blockOf,
  blockOffsetOf,
  CHECKPOINT_BLOCKS,
  type Content,
  contentOf,
  CorruptionError,
  entryOf,
  headerOf,
  headerOffsetOf,
  logHeaderOf,
} from './database-file.ts'
import type { Disk, Inode } from './disk.ts'
import type { Judge } from './judge.ts'
import type { Process, Scheduler } from '../processes/scheduler.ts'

export type WriteKind = 'rows' | 'bulk' | 'schema'

/** Fails with an error that shows the last commit, like a duplicate key. */
export const FAILING_WRITE = 'duplicate'

export interface EngineDeps {
  readonly files: ServedFiles
  readonly gate: WriteGate
  readonly disk: Disk
  readonly process: Process
  readonly scheduler: Scheduler
  readonly judge: Judge
  readonly epoch: () => number
}

interface Instance {
  readonly file: Inode
  readonly session: string
  content: Content
  turn: number
  ranges: Array<{ readonly offset: number; readonly length: number }>
}

export function commitOf({ header }: Pick<EngineResult, 'header'>): number {
  return Buffer.from(header).readUInt32LE()
}

export function readContent(disk: Disk, path: string): Content {
  return contentOf(disk.get(path).content, disk.find(`${disk.realPath(path)}.wal`)?.content)
}

export class SimulatedEngine {
  readonly isReadOnly = false
  readonly #deps: EngineDeps
  readonly #running = new Set<Promise<unknown>>()
  #instance: Instance | null = null
  #turns: Promise<unknown> = Promise.resolve()
  #isClosed = false

  constructor(deps: EngineDeps) {
    this.#deps = deps
  }

  isReady(): boolean {
    return !this.#isClosed
  }

  refusal(): null {
    return null
  }

  onChange(): () => void {
    return () => undefined
  }

  classify(sql: string): Promise<Access> {
    return Promise.resolve(/^(read|SELECT)/.test(sql) ? 'read' : 'write')
  }

  async execute({ sql }: Pick<EngineRequest, 'sql'>): Promise<EngineResult> {
    if ((await this.classify(sql)) === 'read') return resultOf(await this.#read())
    const leave = this.#deps.gate.enter()
    return resultOf(await this.#write(sql).finally(leave))
  }

  /** A write transaction takes its snapshot at its begin, and a read at its first statement. */
  async begin({ access }: BeginOptions): Promise<EngineTransaction> {
    const leave = access === 'read' ? () => undefined : this.#deps.gate.enter()
    const ended = Promise.withResolvers<void>()
    const closed = this.#track(ended.promise.then(leave))
    const end = (): Promise<void> => (ended.resolve(), closed)
    let snapshot: number | null = null
    let write: string | null = null
    try {
      if (access !== 'read') snapshot = await this.#read()
    } catch (error) {
      await end()
      throw error
    }
    return {
      execute: async ({ sql }) => {
        snapshot ??= await this.#read()
        if (sql === FAILING_WRITE) throw duplicateError(snapshot)
        if ((await this.classify(sql)) === 'write') write = sql
        return resultOf(snapshot)
      },
      commit: async () => {
        await (write === null ? end() : this.#write(write).finally(end))
      },
      rollback: end,
    }
  }

  async open(): Promise<void> {
    if (this.#instance === null) await this.#read()
  }

  warmUp(): Promise<void> {
    return this.open()
  }

  /** Each change of the schema is followed by its checkpoint here. */
  commitSchemaAlone(): Promise<void> {
    return Promise.resolve()
  }

  /** No other program makes checkpoints here. */
  recordCheckpoints(): Promise<void> {
    return Promise.resolve()
  }

  advance(): Promise<void> {
    this.#instance = null
    return Promise.resolve()
  }

  untilReleased(): Promise<void> {
    return this.#deps.process.sleep(this.#deps.scheduler.below(20))
  }

  async writtenBlocks(): Promise<WrittenSince | null> {
    await this.#turns
    const instance = this.#instance
    if (instance === null) return null
    return { session: instance.session, turn: ++instance.turn, ranges: instance.ranges.splice(0) }
  }

  async checkpoint(): Promise<boolean> {
    const [done] = await Promise.allSettled([this.#inTurn((open) => this.#checkpoint(open))])
    return done.status === 'fulfilled'
  }

  async checkpointIfOpen(): Promise<void> {
    if (this.#instance !== null) await this.checkpoint()
  }

  async untilIdle(): Promise<void> {
    while (this.#running.size > 0) await Promise.allSettled(this.#running)
  }

  async close(): Promise<void> {
    if (this.#deps.files.role === 'primary') await this.checkpointIfOpen()
    this.#isClosed = true
    await this.#turns
    this.#instance = null
  }

  #read(): Promise<number> {
    return this.#inTurn(({ content }) => Promise.resolve(content.commit))
  }

  #write(sql: string): Promise<number> {
    const { judge, epoch } = this.#deps
    return this.#inTurn(async (instance) => {
      const { commit: parent, blocks } = instance.content
      if (sql === FAILING_WRITE) throw duplicateError(parent)
      const kind = sql.split(' ')[0] as WriteKind
      const commit = judge.addCommit(sql, parent, epoch())
      if (kind === 'bulk') await this.#writeFile(instance, blockOf(commit), blockOffsetOf(blocks))
      await this.#appendLog(instance, entryOf(kind, commit, parent), entryOf('commit'))
      instance.content = { ...instance.content, commit, blocks: blocks + Number(kind === 'bulk') }
      if (kind === 'schema') await this.#checkpoint(instance)
      return commit
    })
  }

  async #checkpoint(instance: Instance): Promise<void> {
    const { disk, files } = this.#deps
    if (disk.find(`${files.path}.wal`) === undefined) return
    const { commit, isClean } = instance.content
    const checkpoints = instance.content.checkpoints + 1
    if (isClean) await this.#appendLog(instance, entryOf('checkpoint'))
    await this.#writeFile(instance, blockOf(commit), blockOffsetOf(checkpoints % 2))
    await this.#writeFile(instance, headerOf(checkpoints), headerOffsetOf(checkpoints))
    await disk.callSoon('change', () => disk.remove(`${files.path}.wal`))
    instance.content = { checkpoints, commit, blocks: CHECKPOINT_BLOCKS, isClean: true }
  }

  async #writeFile({ file, ranges }: Instance, bytes: Buffer, offset: number): Promise<void> {
    const { disk } = this.#deps
    await disk.callSoon('grow', () => disk.write(file, bytes, offset))
    ranges.push({ offset, length: bytes.length })
    await disk.callSoon('sync', () => disk.sync(file))
  }

  async #appendLog({ content }: Instance, ...entries: Buffer[]): Promise<void> {
    const { disk, files } = this.#deps
    const path = `${files.path}.wal`
    const isNew = disk.find(path) === undefined
    if (isNew) entries.unshift(logHeaderOf(content.checkpoints))
    const log = await disk.callSoon('grow', () => (isNew ? disk.make(path) : disk.get(path)))
    await disk.callSoon('grow', () => disk.write(log, Buffer.concat(entries)))
    await disk.callSoon('sync', () => disk.sync(log))
    if (isNew) await disk.callSoon('sync', () => disk.sync(disk.get(dirname(path))))
  }

  async #open(): Promise<Instance> {
    const { disk, files, process, scheduler } = this.#deps
    const content = disk.call('read', () => readContent(disk, files.path))
    const session = `${process.name} ${scheduler.nowMs}`
    const instance = { file: disk.get(files.path), session, content, turn: 0, ranges: [] }
    if (files.role !== 'primary') return instance
    // An earlier process may have ended between a write and its sync.
    for (const path of [files.path, `${files.path}.wal`, dirname(files.path)]) {
      const inode = disk.find(path)
      if (inode !== undefined) await disk.callSoon('sync', () => disk.sync(inode))
    }
    if (!content.isClean) await this.#checkpoint(instance)
    return instance
  }

  /** A failed call to the disk ends the instance, and the next statement opens the file again. */
  #inTurn<T>(work: (instance: Instance) => Promise<T>): Promise<T> {
    const { process, scheduler, files } = this.#deps
    const done = this.#turns.then(async () => {
      if (this.#isClosed) throw notStarted('ERR_NOT_SERVING', 'the engine is closed')
      try {
        return await work((this.#instance ??= await this.#open()))
      } catch (error) {
        if (error instanceof MeshError) throw error
        if (error instanceof CorruptionError)
          scheduler.fail(`${process.name} serves a corrupt file: ${error.message}`)
        this.#instance = null
        const message = `IO Error: "${files.path}": ${(error as Error).message}`
        throw new MeshError('ERR_SQL', message, { details: { kind: 'IO' } })
      }
    })
    this.#turns = Promise.allSettled([done])
    return this.#track(done)
  }

  #track<T>(work: Promise<T>): Promise<T> {
    this.#running.add(work)
    return work.finally(() => this.#running.delete(work))
  }
}

function duplicateError(commit: number): MeshError {
  return new MeshError('ERR_SQL', 'Constraint Error: duplicate key', { details: { commit } })
}

function resultOf(commit: number): EngineResult {
  const header = Buffer.alloc(4)
  header.writeUInt32LE(commit)
  return { format: 'arrow', header, batches: (async function* () {})() }
}
