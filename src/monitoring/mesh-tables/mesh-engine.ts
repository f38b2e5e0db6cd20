/**
 * Serves the mesh database through the engine port. It lives in the memory of an engine process,
 * which gets the current rows of a table before each query that reads it.
 *
 * A client that may read only its own statements gets a database of its own, which never holds
 * those of others. So no query, however it names a table and whenever it runs, can reach them.
 */
import { raceSignal } from 'race-signal'
import { MeshError } from '../../base/errors.ts'
import type { EngineProcesses } from '../../engines/processes/engine-processes.ts'
import { RemoteEngine } from '../../engines/processes/remote-engine.ts'
import type { NodeInspection } from '../inspection.ts'
import { type Clock, waitAtMost } from '../../base/time/clock.ts'
import type { Access, EngineRequest, QueryEngine } from '../../engines/engine.ts'
import type { EngineResult } from '../../query-protocol/results/encoded-result.ts'
import { PassedBatches } from '../../query-protocol/passed-batches.ts'
import { MESH_DATABASE } from '../../base/name-forms.ts'
import type { LiveSources } from './live-tables.ts'
import { type AskedStatement, MEMBER_QUERIES_MAX, MemberTables } from './member-tables.ts'
import {
  currentHistoryStatements,
  explainError,
  liveStatements,
  openingContent,
  readsHistory,
} from './mesh-tables.ts'
import { createCache } from '../../base/core/cache.ts'
import { Semaphore } from '../../base/semaphore.ts'
import { audienceOf } from '../../queries/log/recorded-statement.ts'

/** Sources of the tables; available once the node runs. */
export interface MeshSources extends LiveSources {
  readonly inspection: LiveSources['inspection'] &
    Pick<NodeInspection, 'askMember' | 'leases' | 'copies' | 'cost' | 'pooling'>
  readonly clock: Clock
  readonly dataDir: string
  readonly processes: EngineProcesses
  /** Writes pending samples to the files. */
  readonly flush: () => Promise<void>
}

/** One database in the memory of an engine process. */
interface Tables {
  readonly engine: RemoteEngine
  readonly sources: MeshSources
  readonly members: MemberTables
}

const AUDIENCES_MAX = 256
const FLUSH_WAIT_MS = 2_000
const MEMORY_BYTES_MAX = 256 * 2 ** 20
const THREADS = 2
const CONCURRENT_QUERIES_MAX = 4
const noSignal = new AbortController().signal

export class MeshEngine implements QueryEngine {
  readonly database = MESH_DATABASE
  readonly kind = 'mesh'
  readonly role = 'replica'
  readonly isReadOnly = true
  readonly isPrivate = true
  /** The tables with the statements of all clients. */
  #all: Tables | null = null
  readonly #ofAudience = createCache<Tables>(AUDIENCES_MAX)
  readonly #memberSlots = new Semaphore({ slots: MEMBER_QUERIES_MAX, waitingMax: 0 })
  readonly #started = Promise.withResolvers<void>()

  /** Provides the data of the tables. Queries wait until then. */
  bind(sources: MeshSources): void {
    this.#all = this.#createTables(this.database, sources)
    this.#started.resolve()
  }

  /** The engine processes open the database at its first query, and close it when it is idle. */
  #createTables(database: string, sources: MeshSources): Tables {
    const { clock, processes, inspection } = sources
    const engine = new RemoteEngine(
      {
        database,
        role: this.role,
        isReadOnly: true,
        bytes: 0,
        options: () => ({
          database,
          path: ':memory:',
          role: this.role,
          memoryLimitBytes: MEMORY_BYTES_MAX,
          threads: THREADS,
          tempDir: null,
          concurrentQueriesMax: CONCURRENT_QUERIES_MAX,
          memory: openingContent(sources),
        }),
      },
      { clock, processes },
    )
    const members = new MemberTables({ engine, inspection, slots: this.#memberSlots })
    return { engine, sources, members }
  }

  #tablesOf({ reader }: EngineRequest): Tables {
    const all = this.#open()
    const audience = audienceOf(reader ?? null)
    if (audience === null) return all
    const tables =
      this.#ofAudience.get(audience) ??
      this.#createTables(`${this.database} of ${audience}`, { ...all.sources, reader })
    this.#ofAudience.set(audience, tables)
    return tables
  }

  isReady(): boolean {
    return this.#all?.engine.isReady() === true
  }

  /** The data change all the time, so results must not be cached. */
  dataVersion(): Promise<null> {
    return Promise.resolve(null)
  }

  async classify(sql: string, signal: AbortSignal = noSignal): Promise<Access> {
    // A node accepts queries a moment before its operations have started.
    await raceSignal(this.#started.promise, signal)
    const access = await this.#open().engine.classify(sql, signal)
    if (access === 'read') return 'read'
    throw new MeshError(
      'ERR_READ_ONLY',
      `the database ${MESH_DATABASE} is read-only: it shows the state of the mesh`,
      {
        details: { database: MESH_DATABASE, started: 'no' },
        nextStep: 'Change the mesh with the commands of rdb.',
      },
    )
  }

  /** Retries once if a file was moved or deleted after the views were made. */
  async execute(request: EngineRequest): Promise<EngineResult> {
    const own = this.#tablesOf(request)
    const { engine } = own
    try {
      await engine.classify(request.sql, request.signal)
      const tables = engine.tablesOf(request.sql)
      await this.#refresh(own, tables, request.signal)
      const asked = readsHistory(tables) ? await this.#askMembers(own, request) : null
      if (asked !== null) return await this.#executeAsked(own, request, asked)
      try {
        return await engine.execute(request)
      } catch (error) {
        if (!isMissingFile(error) || !readsHistory(tables)) throw error
        await this.#refresh(own, tables, request.signal)
        return await engine.execute(request)
      }
    } catch (error) {
      throw explainError(error)
    }
  }

  /** The condition on `node` may name any column of the table `nodes`. */
  async #askMembers(
    { engine, sources, members }: Tables,
    request: EngineRequest,
  ): Promise<AskedStatement | null> {
    // Most queries never mention `node` and need not be parsed.
    if (!/\bnode\b/i.test(request.sql)) return null
    await engine.define(liveStatements(['nodes'], sources), request.signal)
    return await members.ask(request)
  }

  async #executeAsked(
    { engine }: Tables,
    request: EngineRequest,
    { sql, release }: AskedStatement,
  ): Promise<EngineResult> {
    try {
      const result = await engine.execute({ ...request, sql })
      return { ...result, batches: new PassedBatches(result.batches, { handleEnded: release }) }
    } catch (error) {
      release()
      throw error
    }
  }

  async close(): Promise<void> {
    this.#started.resolve()
    await this.#all?.engine.close()
  }

  #open(): Tables {
    if (this.#all?.engine.isReady() !== true)
      throw new MeshError(
        'ERR_NOT_SERVING',
        `the database ${MESH_DATABASE} is not available while the node starts or stops`,
        { details: { started: 'no' }, nextStep: 'Try again in a moment.' },
      )
    return this.#all
  }

  async #refresh(
    { engine, sources }: Tables,
    tables: readonly string[],
    signal: AbortSignal,
  ): Promise<void> {
    const leases = tables.includes('leases') ? await sources.inspection.leases() : []
    const copies = tables.includes('copies') ? await sources.inspection.copies() : []
    const cost = tables.includes('cost') ? await sources.inspection.cost() : undefined
    const readsPooling = tables.includes('clients') || tables.includes('pools')
    const pooling = readsPooling ? await sources.inspection.pooling.ofMembers() : []
    const statements = liveStatements(tables, { ...sources, leases, copies, cost, pooling })
    if (readsHistory(tables)) {
      // With a hanging disk, older data are better than no answer.
      await waitAtMost(sources.clock, FLUSH_WAIT_MS, sources.flush())
      statements.push(...(await currentHistoryStatements(sources.dataDir, this.#nodeName(sources))))
    }
    if (statements.length > 0) await engine.define(statements, signal)
  }

  #nodeName({ inspection }: MeshSources): string {
    return inspection.members().find(({ local }) => local)?.name ?? ''
  }
}

/** DuckDB takes the path of a missing file for a folder, which the sandbox refuses. */
function isMissingFile(error: unknown): boolean {
  return error instanceof MeshError && ['IO', 'Permission'].includes(String(error.details['kind']))
}
