/** Answers queries on the catalogue of one database, and keeps its tables up to date. */
import { TEMPORARY_PATTERN } from '../../sql/hidden-schemas.ts'
import { createCache } from '../../base/core/cache.ts'
import { SCHEMA_VERSION_QUERY } from '../../sql/column-marks.ts'
import { toRequest } from '../../client/request.ts'
import type { QueryValue } from '../../query-protocol/core/query-value.ts'
import { MeshError } from '../../base/errors.ts'
import { RemoteEngine } from '../../engines/processes/remote-engine.ts'
import type { EmulationInspection } from '../inspection.ts'
import type { EngineResult } from '../../query-protocol/results/encoded-result.ts'
import type { QueryResponse } from '../../query-protocol/types.ts'
import { encodeArrowSchema } from '../../query-protocol/results/arrow-writer.ts'
import type { ColumnField } from '../../query-protocol/results/column-field.ts'
import { encodeColumnsHeader } from '../../query-protocol/results/columns-format.ts'
import { decodeFields } from '../../query-protocol/results/decoder.ts'
import {
  hasPublicSchema,
  type ListedObjects,
  objectsQuery,
  readObjects,
  textRows,
} from './engine-objects.ts'
import {
  type CatalogRows,
  createStatements,
  deleteStatements,
  insertStatements,
  serverRows,
} from './server-tables.ts'
import type { StatementPlan } from './types.ts'
import { readDatabase } from './user-objects.ts'
import { userRows } from './user-rows.ts'
import type { MemoryContent, OwnStatement } from '../../engines/duckdb/memory-content.ts'
import { functionStatements, namesStatement } from './functions.ts'

/** The age limit for what no version covers: sizes, and names of schemas. */
const CACHED_MS = 1_000
const LISTINGS_MAX = 128
const IN_TEMPORARY_SCHEMA = new RegExp(`"schema_name":"(${TEMPORARY_PATTERN})"`)
const MEMORY_BYTES_MAX = 128 * 2 ** 20
const CONCURRENT_QUERIES_MAX = 4

/** Runs a query with the consistency that a session has chosen. */
export type Reader = (query: string) => Promise<ListedObjects>

interface Listing {
  readonly rows: ListedObjects
  readonly atMs: number
  /** Empty if the engine reports none. */
  readonly schemaVersion: string
  readonly dataVersion: string
}

export class CatalogEngine {
  readonly #inspection: EmulationInspection
  readonly #database: string
  readonly #engine: RemoteEngine
  /** The list of tables as text, to see whether it has changed. */
  #listed = ''
  #rows: CatalogRows = new Map()
  /** Answers that hold as long as their version, by their query. */
  readonly #listings = createCache<Listing>(LISTINGS_MAX)
  /** Answers that hold for `CACHED_MS`, by their query, of which there are two. */
  readonly #recent = new Map<string, { readonly atMs: number; readonly rows: ListedObjects }>()
  /** Ends when the last query has started. Queries take turns, as each may need other rows. */
  #turn: Promise<unknown> = Promise.resolve()
  #changes = 0
  /** A guess whether the database has deferrable foreign keys. The engine checks it. */
  mayDefer = false
  #shown: ListedObjects | null = null
  #schemas: ReadonlySet<unknown> = new Set()
  /** The search path by which the catalogue's functions find names. */
  #path: readonly string[] = []
  /** The statement that has listed the names of the present objects; empty if none has. */
  #namesSql = ''
  #hasPublic: boolean | null = null

  constructor(inspection: EmulationInspection, database: string) {
    this.#inspection = inspection
    this.#database = database
    const name = `PostgreSQL catalogue of ${database}`
    this.#engine = new RemoteEngine(
      {
        database: name,
        role: 'replica',
        isReadOnly: true,
        bytes: 0,
        options: () => ({
          database: name,
          path: ':memory:',
          role: 'replica',
          memoryLimitBytes: MEMORY_BYTES_MAX,
          threads: 1,
          tempDir: null,
          concurrentQueriesMax: CONCURRENT_QUERIES_MAX,
          memory: openingContent(this.#rows, this.#path),
        }),
      },
      { clock: inspection.clock, processes: inspection.engineProcesses },
    )
  }

  /**
   * @param own the objects as the session's transaction sees them, or else the session's reader of
   * the committed ones; null if the node's default consistency will do
   * @throws MeshError
   */
  async query(
    { sql, nameLists = [] }: StatementPlan,
    parameters: readonly QueryValue[],
    signal: AbortSignal,
    own: ListedObjects | Reader | null,
    path: readonly string[],
  ): Promise<QueryResponse> {
    const objects =
      own === null || typeof own === 'function'
        ? await this.#current(objectsQuery(), true, own)
        : own
    const started = this.#turn.then(async () => {
      await this.#show(objects, path)
      await this.#follow(path)
      return await this.#engine.execute({ sql, parameters, signal })
    })
    this.#turn = Promise.allSettled([started])
    const result = await started
    return {
      ...result,
      header: nameServerTypes(result, nameLists),
      route: null,
      trailer: () => null,
    }
  }

  /** The schema that clients mean by `public`: `main`, unless the database has one of that name. */
  async publicSchema(): Promise<'main' | 'public'> {
    this.#hasPublic ??= hasPublicSchema(readObjects(await this.schemas()))
    return this.#hasPublic ? 'public' : 'main'
  }

  async schemas(): Promise<ListedObjects> {
    return await this.#cached(objectsQuery(['schemas']))
  }

  /** Lists objects as they are defined now. Sizes and the values of sequences may be old. */
  async definitions(query: string, reader: Reader | null = null): Promise<ListedObjects> {
    return await this.#current(query, false, reader)
  }

  /** Records that a client has changed tables. */
  handleChange(): void {
    this.#changes++
    this.#recent.clear()
    this.#listings.clear()
  }

  async close(): Promise<void> {
    await this.#engine.close()
  }

  /** Asks for the version first, so that a list is never older than the version it is kept by. */
  async #current(
    query: string,
    isForClient: boolean,
    reader: Reader | null,
  ): Promise<ListedObjects> {
    const [atMs, changes] = [this.#inspection.clock.nowMs(), this.#changes]
    const known = this.#listings.get(query)
    const isRecent = known !== undefined && atMs - known.atMs <= CACHED_MS
    if (isRecent && known.schemaVersion === '')
      return isForClient && reader === null ? known.rows : await this.#list(query, reader)
    const [schemaVersion = '', dataVersion = ''] =
      (await this.#list(SCHEMA_VERSION_QUERY, reader))[0] ?? []
    const hasSizes = !isForClient || isRecent || known?.dataVersion === dataVersion
    if (schemaVersion !== '' && known?.schemaVersion === schemaVersion && hasSizes)
      return known.rows
    const rows = await this.#list(query, reader)
    if (changes === this.#changes)
      this.#listings.set(query, { rows, atMs, schemaVersion, dataVersion })
    return rows
  }

  async #cached(query: string): Promise<ListedObjects> {
    const atMs = this.#inspection.clock.nowMs()
    const known = this.#recent.get(query)
    if (known !== undefined && atMs - known.atMs <= CACHED_MS) return known.rows
    const changes = this.#changes
    const rows = await this.#list(query)
    if (changes === this.#changes) this.#recent.set(query, { atMs, rows })
    return rows
  }

  /** Fills the catalogue's tables with these objects, except other sessions' temporary ones. */
  async #show(all: ListedObjects, path: readonly string[]): Promise<void> {
    if (all === this.#shown && this.#listed !== '') return
    this.#shown = all
    const objects = all.filter(([, text = '']) => {
      const [, schema] = IN_TEMPORARY_SCHEMA.exec(text) ?? []
      return schema === undefined || path.includes(schema)
    })
    const listed = JSON.stringify(objects)
    if (listed === this.#listed) return
    const lists = readObjects(objects)
    this.#hasPublic = hasPublicSchema(lists)
    this.#schemas = new Set(lists.schemas.map((each) => each['schema_name']))
    this.#rows = userRows(readDatabase(lists, this.#database))
    this.#listed = ''
    this.#namesSql = ''
    // A closed database opens with the new rows, and then harmlessly gets them again.
    await this.#engine.define(changeStatements(this.#rows), new AbortController().signal)
    this.#listed = listed
  }

  /** Sets the search path. It omits missing schemas, so that most users have the same. */
  async #follow(path: readonly string[]): Promise<void> {
    this.#path = path.filter((name) => name === 'public' || this.#schemas.has(name))
    const statement = namesStatement(this.#path)
    if (statement.sql === this.#namesSql) return
    this.#namesSql = ''
    await this.#engine.define([statement], new AbortController().signal)
    this.#namesSql = statement.sql
  }

  /** Lists the database's objects; empty for an engine without DuckDB's `duckdb_…()` functions. */
  async #list(query: string, reader: Reader | null = null): Promise<ListedObjects> {
    const request = { ...toRequest(query, { database: this.#database }), isOfNode: true } as const
    try {
      if (reader !== null) return await reader(query)
      return await textRows(await this.#inspection.query(request, new AbortController().signal))
    } catch (error) {
      if (!(error instanceof MeshError) || error.code !== 'ERR_SQL') throw error
      this.#inspection.log.debug(
        { database: this.#database, error: error.message },
        'an engine does not list its tables for PostgreSQL clients',
      )
      return []
    }
  }
}

/**
 * Gives columns the types that PostgreSQL has for ids of objects and for single characters. Only
 * these are UINTEGER and ENUM in the catalogue.
 */
function nameServerTypes(
  { format, header }: EngineResult,
  nameLists: readonly number[],
): Uint8Array {
  const rename = (field: ColumnField): ColumnField => ({
    ...field,
    sqlType: serverType(field),
    children: field.children.map(rename),
  })
  const asName = (item: ColumnField): ColumnField => ({ ...item, sqlType: 'name' })
  const fields = decodeFields(format, header).map((field, at) =>
    nameLists.includes(at) ? { ...field, children: field.children.map(asName) } : rename(field),
  )
  return format === 'arrow' ? encodeArrowSchema(fields) : encodeColumnsHeader(fields)
}

function serverType({ name, sqlType }: ColumnField): string {
  if (sqlType === 'VARCHAR' && /^ind(?:key|option)$/.test(name)) return 'int2vector'
  if (sqlType === 'UINTEGER') return 'oid'
  return sqlType.startsWith('ENUM') ? '"char"' : sqlType
}

/** Returns the statements that create the catalogue's database in memory. */
function openingContent(rows: CatalogRows, path: readonly string[]): MemoryContent {
  return {
    statements: [
      ...createStatements(),
      ...insertStatements(serverRows()),
      ...insertStatements(rows),
      ...functionStatements(path),
    ],
    files: [],
    folders: [],
  }
}

/** Returns the statements that replace the rows about user objects. */
function changeStatements(rows: CatalogRows): OwnStatement[] {
  return [...deleteStatements(rows), ...insertStatements(rows)]
}
