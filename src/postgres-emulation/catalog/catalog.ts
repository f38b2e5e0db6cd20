/**
 * PostgreSQL's catalogue for databases without a PostgreSQL server. It lives in the memory of an
 * engine process, beside the database itself, so that copies on any node and of any version have
 * it.
 */
import { isTemporarySchema } from '../../sql/hidden-schemas.ts'
import type { QueryValue } from '../../query-protocol/core/query-value.ts'
import { MeshError } from '../../base/errors.ts'
import type { EmulationInspection } from '../inspection.ts'
import type { QueryResponse } from '../../query-protocol/types.ts'
import type { RowColumn } from '../../postgres-protocol/wire/server-messages.ts'
import { CatalogEngine, type Reader } from './catalog-engine.ts'
import { declaredType } from './declared-objects.ts'
import { type EngineObjects, objectsQuery, readObjects, TABLE_LISTS } from './engine-objects.ts'
import { searchPathOf } from '../dialect/names/search-path.ts'
import { ownSchemaOf } from '../dialect/own-schema.ts'
import { Draft } from '../dialect/schema/draft.ts'
import { probedTable, targetOf } from '../dialect/schema/source.ts'
import type { Catalog, CatalogSession, ChangedTable, StatementPlan } from './types.ts'

/** The engines that the sessions of a node share, by their database. */
const shared = new WeakMap<EmulationInspection, Map<string, CatalogEngine>>()

/** Opens a session's catalogue. No work happens until a statement needs it. */
export function openCatalog(
  inspection: EmulationInspection,
  database: string,
  session: CatalogSession,
): Catalog {
  const kind = inspection.engineOf(database)?.kind
  const isDuckDb = kind === undefined || kind === 'duckdb' || kind === 'mesh'
  return new SessionCatalog({
    engines: enginesOf(inspection),
    inspection,
    database,
    session,
    isDuckDb,
  })
}

interface SessionCatalogDeps {
  readonly engines: Map<string, CatalogEngine>
  readonly inspection: EmulationInspection
  readonly database: string
  readonly session: CatalogSession
  /** Whether the engine speaks DuckDB's SQL. Other engines get statements unchanged. */
  readonly isDuckDb: boolean
}

class SessionCatalog implements Catalog {
  readonly #deps: SessionCatalogDeps

  constructor(deps: SessionCatalogDeps) {
    this.#deps = deps
  }

  get isDuckDb(): boolean {
    return this.#deps.isDuckDb
  }

  handleChange(): void {
    this.#deps.engines.get(this.#deps.database)?.handleChange()
  }

  noteDeferring(mayDefer: boolean): void {
    const engine = this.#deps.engines.get(this.#deps.database)
    if (engine !== undefined) engine.mayDefer = mayDefer
  }

  mayDefer(): Promise<boolean> {
    return this.#ask((engine) => Promise.resolve(engine.mayDefer))
  }

  async withDeclaredTypes(
    sql: string,
    columns: readonly RowColumn[],
  ): Promise<readonly RowColumn[]> {
    const name = this.#deps.isDuckDb ? probedTable(sql) : null
    if (name === null) return columns
    const draft = new Draft(await this.objects(objectsQuery(TABLE_LISTS, name.slice(-1))))
    const table = draft.find(draft.dottedName(name))
    return columns.map((column) => {
      const own = table?.columns.find((each) => each.name === column.name)
      if (own === undefined || !/^(?:var|bp)char$/.test(own.declared?.name ?? '')) return column
      const { type, modifier } = declaredType(own, () => undefined)
      return type.name.startsWith('_')
        ? column
        : { ...column, typeId: type.id, typeModifier: modifier }
    })
  }

  async objects(query: string): Promise<EngineObjects> {
    const own = this.#deps.session.readOwn?.(query)
    return readObjects(
      await (own ?? this.#ask((engine) => engine.definitions(query, this.#readerFor('')))),
    )
  }

  async changedTable(sql: string, withOthers: boolean): Promise<ChangedTable | null> {
    const target = targetOf(sql)
    if (target === null) return null
    const names = withOthers ? undefined : target.slice(-1)
    const query = objectsQuery([...TABLE_LISTS, 'indexes'], names)
    const draft = new Draft(readObjects(await this.#ask((engine) => engine.definitions(query))))
    const table = draft.find(draft.dottedName(target))
    return table === undefined ? null : { table, tables: draft.tables }
  }

  async publicSchema(): Promise<string> {
    return await this.#ask((engine) => engine.publicSchema())
  }

  async currentSchemas(): Promise<string[]> {
    const { schemas } = await this.objects(objectsQuery(['schemas']))
    const existing = ['public', 'pg_catalog', ...schemas.map((each) => each['schema_name'])]
    return [...new Set(searchPathOf(this.#deps.session))].filter(
      (name) => existing.includes(name) && !isTemporarySchema(name),
    )
  }

  async ownSchema(): Promise<string | null> {
    const own = this.#deps.session.readOwn?.(objectsQuery(['schemas']))
    return ownSchemaOf(readObjects(await (own ?? this.#ask((engine) => engine.schemas()))))
  }

  async query(
    plan: StatementPlan,
    parameters: readonly QueryValue[],
    signal: AbortSignal,
    hinted = '',
  ): Promise<QueryResponse> {
    const own = await this.#deps.session.readOwn?.(objectsQuery())
    return await this.#ask((engine) =>
      engine.query(
        plan,
        parameters,
        signal,
        own ?? this.#readerFor(hinted),
        searchPathOf(this.#deps.session),
      ),
    )
  }

  #readerFor(sql: string): Reader | null {
    return this.#deps.session.readerFor?.(sql) ?? null
  }

  /** Asks the catalogue's engine. Drops it if the database is unknown: clients may name any. */
  async #ask<T>(question: (engine: CatalogEngine) => Promise<T>): Promise<T> {
    const { engines, inspection, database } = this.#deps
    const engine = engines.get(database) ?? new CatalogEngine(inspection, database)
    engines.set(database, engine)
    try {
      return await question(engine)
    } catch (error) {
      if (error instanceof MeshError && error.code === 'ERR_DATABASE_UNKNOWN')
        engines.delete(database)
      throw error
    }
  }
}

function enginesOf(inspection: EmulationInspection): Map<string, CatalogEngine> {
  const known = shared.get(inspection)
  if (known !== undefined) return known
  const engines = new Map<string, CatalogEngine>()
  shared.set(inspection, engines)
  inspection.onClose('PostgreSQL catalogue', async () => {
    await Promise.all([...engines.values()].map((engine) => engine.close()))
  })
  return engines
}
