/** Answers queries on the catalogue of one database, and keeps its tables up to date. */
import { toRequest } from '../../../client/request.ts'
import type { QueryValue } from '../../../query-protocol/core/query-value.ts'
import { MeshError } from '../../../base/errors.ts'
import { RemoteEngine } from '../../../engines/processes/remote-engine.ts'
import type { PostgresInspection } from '../inspection.ts'
import type { EngineResult } from '../../../query-protocol/results/encoded-result.ts'
import type { QueryResponse } from '../../../query-protocol/types.ts'
import { encodeArrowSchema } from '../../../query-protocol/results/arrow-schema.ts'
import type { ColumnField } from '../../../query-protocol/results/column-field.ts'
import { encodeColumnsHeader } from '../../../query-protocol/results/columns-format.ts'
import { createResultDecoder, decodeFields } from '../../../query-protocol/results/decoder.ts'
import { hasPublicSchema, OBJECTS_QUERY, readObjects } from './engine-objects.ts'
import {
  type CatalogRows,
  createStatements,
  deleteStatements,
  insertStatements,
  serverRows,
} from './server-tables.ts'
import { readDatabase } from './user-objects.ts'
import { userRows } from './user-rows.ts'
import type { MemoryContent, OwnStatement } from '../../../engines/duckdb/memory-content.ts'
import { functionStatements } from './functions.ts'

/** The list of tables is cached this long, as clients send several queries in a row. */
const CACHED_MS = 1_000
/** For this long after a statement that changes tables, every query refreshes the list. */
const CHANGING_MS = 10_000
const MEMORY_BYTES_MAX = 128 * 2 ** 20
const CONCURRENT_QUERIES_MAX = 4

export class CatalogEngine {
  readonly #inspection: PostgresInspection
  readonly #database: string
  readonly #engine: RemoteEngine
  /** The list of tables as text, to see whether it has changed. */
  #listed = ''
  #rows: CatalogRows = new Map()
  #refreshedMs = -Infinity
  #refreshing: Promise<void> | null = null
  #changedMs = -Infinity
  #hasPublic = false

  constructor(inspection: PostgresInspection, database: string) {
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
          memory: openingContent(this.#rows),
        }),
      },
      { clock: inspection.clock, processes: inspection.engineProcesses },
    )
  }

  /** @throws MeshError */
  async query(
    sql: string,
    parameters: readonly QueryValue[],
    signal: AbortSignal,
  ): Promise<QueryResponse> {
    const nowMs = this.#inspection.clock.nowMs()
    const isChanging = nowMs - this.#changedMs < CHANGING_MS
    if (isChanging || nowMs - this.#refreshedMs > CACHED_MS) await this.#refreshOnce()
    const result = await this.#engine.execute({ sql, parameters, signal })
    return { ...result, header: nameServerTypes(result), route: null, trailer: () => null }
  }

  /** The schema that clients mean by `public`: `main`, unless the database has one of that name. */
  async publicSchema(): Promise<'main' | 'public'> {
    if (this.#listed === '') await this.#refreshOnce()
    return this.#hasPublic ? 'public' : 'main'
  }

  /** Records that a client is about to change tables. */
  handleChange(): void {
    this.#changedMs = this.#inspection.clock.nowMs()
  }

  async close(): Promise<void> {
    await this.#engine.close()
  }

  async #refreshOnce(): Promise<void> {
    await (this.#refreshing ??= this.#refresh().finally(() => (this.#refreshing = null)))
  }

  async #refresh(): Promise<void> {
    const startedMs = this.#inspection.clock.nowMs()
    const objects = await this.#objects()
    const listed = JSON.stringify(objects)
    if (listed !== this.#listed) {
      const lists = readObjects(objects)
      this.#hasPublic = hasPublicSchema(lists)
      this.#rows = userRows(readDatabase(lists, this.#database))
      // A closed database opens with the new rows, and then harmlessly gets them again.
      await this.#engine.define(changeStatements(this.#rows), new AbortController().signal)
      this.#listed = listed
    }
    this.#refreshedMs = startedMs
  }

  /** Lists the database's objects; empty for an engine without DuckDB's `duckdb_…()` functions. */
  async #objects(): Promise<Array<readonly [string, string]>> {
    const request = toRequest(OBJECTS_QUERY, { database: this.#database })
    const rows: Array<readonly [string, string]> = []
    try {
      const response = await this.#inspection.query(request, new AbortController().signal)
      const decoder = createResultDecoder(response.format, response.header)
      for await (const { bytes } of response.batches) {
        const batch = decoder.decode(bytes)
        for (let row = 0; row < batch.rowCount; row++)
          rows.push([String(batch.value(row, 0)), String(batch.value(row, 1))])
      }
    } catch (error) {
      if (!(error instanceof MeshError) || error.code !== 'ERR_SQL') throw error
      this.#inspection.log.debug(
        { database: this.#database, error: error.message },
        'an engine does not list its tables for PostgreSQL clients',
      )
    }
    return rows
  }
}

/**
 * Gives columns the types that PostgreSQL has for ids of objects and for single characters. Only
 * these are UINTEGER and ENUM in the catalogue.
 */
function nameServerTypes({ format, header }: EngineResult): Uint8Array {
  const rename = (field: ColumnField): ColumnField => ({
    ...field,
    sqlType: serverType(field.sqlType),
    children: field.children.map(rename),
  })
  const fields = decodeFields(format, header).map(rename)
  return format === 'arrow' ? encodeArrowSchema(fields) : encodeColumnsHeader(fields)
}

function serverType(sqlType: string): string {
  if (sqlType === 'UINTEGER') return 'oid'
  return sqlType.startsWith('ENUM') ? '"char"' : sqlType
}

/** Returns the statements that create the catalogue's database in memory. */
function openingContent(rows: CatalogRows): MemoryContent {
  return {
    statements: [
      ...createStatements(),
      ...insertStatements(serverRows()),
      ...functionStatements(),
      ...insertStatements(rows),
    ],
    files: [],
    folders: [],
  }
}

/** Returns the statements that replace the rows about user objects. */
function changeStatements(rows: CatalogRows): OwnStatement[] {
  return [...deleteStatements(rows), ...insertStatements(rows)]
}
