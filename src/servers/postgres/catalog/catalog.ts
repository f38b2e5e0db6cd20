/**
 * PostgreSQL's catalogue for databases without a PostgreSQL server. It lives in the memory of an
 * engine process, beside the database itself, so that copies on any node and of any version have
 * it.
 */
import { StatementParser } from '../../../engines/postgres/statements/statement-parser.ts'
import { LruMap } from '../../../base/core/lru-map.ts'
import type { QueryValue } from '../../../query-protocol/core/query-value.ts'
import { MeshError } from '../../../base/errors.ts'
import type { PostgresInspection } from '../inspection.ts'
import type { QueryResponse } from '../../../query-protocol/types.ts'
import type { RowColumn } from '../wire/server-messages.ts'
import { CatalogEngine } from './catalog-engine.ts'
import { declaredType } from './declared-objects.ts'
import {
  type EngineObjects,
  type ListedObjects,
  objectsQuery,
  readObjects,
  TABLE_LISTS,
} from './engine-objects.ts'
import { mayNameSchema, ownSchemaOf, qualifyOwnSchema } from '../dialect/own-schema.ts'
import { mentionsPostgres, planStatement } from '../dialect/plan-statement.ts'
import { completeQuery, neededTables } from '../dialect/schema/complete-query.ts'
import { Draft } from '../dialect/schema/draft.ts'
import { checkSearchPath, schemasOfPath } from '../dialect/schema/search-path.ts'
import { probedTable, targetOf } from '../dialect/schema/source.ts'
import { uniqueKeysOf } from '../dialect/schema/tables.ts'
import type { Catalog, CatalogSession, StatementPlan } from './types.ts'

const PLANS_MAX = 1024
/** Plans of longer statements are not cached. */
const CACHED_CHARACTERS_MAX = 16_384
/** Longer statements are not parsed: they carry data, and are never about the catalogue. */
const PARSED_CHARACTERS_MAX = 131_072
const VERSION = '15.0'
const PUBLIC = /\bpublic\b/i
/** Matches statements whose plan holds values of their session, and so cannot be cached. */
const ABOUT_SESSION = /\b(?:user|current_role|session_user|current_user|current_setting)\b/i

/** State that the sessions of a node share. */
interface SharedCatalogs {
  readonly parser: StatementParser
  readonly engines: Map<string, CatalogEngine>
  readonly plans: LruMap<StatementPlan>
}

const shared = new WeakMap<PostgresInspection, SharedCatalogs>()

/** Opens a session's catalogue. No work happens until a statement needs it. */
export function openCatalog(
  inspection: PostgresInspection,
  database: string,
  session: CatalogSession,
): Catalog {
  const kind = inspection.engineOf(database)?.kind
  const isDuckDb = kind === undefined || kind === 'duckdb' || kind === 'mesh'
  return new SessionCatalog({ ...sharedOf(inspection), inspection, database, session, isDuckDb })
}

interface SessionCatalogDeps extends SharedCatalogs {
  readonly inspection: PostgresInspection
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

  async mayDefer(read: (sql: string) => Promise<ListedObjects>): Promise<boolean> {
    return await this.#ask((engine) => engine.mayDefer(read))
  }

  async withDeclaredTypes(
    sql: string,
    columns: readonly RowColumn[],
  ): Promise<readonly RowColumn[]> {
    const name = this.#deps.isDuckDb ? probedTable(sql) : null
    if (name === null) return columns
    const draft = new Draft(await this.#objects(objectsQuery(TABLE_LISTS, name.slice(-1))))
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

  /** @throws SessionError */
  async #checkSearchPath(sql: string): Promise<void> {
    const { parser, session, isDuckDb } = this.#deps
    const path = schemasOfPath(session.setting?.('search_path') ?? '')
    if (!isDuckDb || path.length === 0) return
    const tree = await parser.tree(sql).catch((error: unknown) => {
      if (error instanceof MeshError && error.code === 'ERR_SQL') return null
      throw error
    })
    if (tree !== null) checkSearchPath(tree, path, await this.#objects(objectsQuery()))
  }

  /** Lists objects anew, as the session's transaction sees them. */
  async #objects(query: string): Promise<EngineObjects> {
    const own = this.#deps.session.readOwn?.(query)
    return readObjects(await (own ?? this.#ask((engine) => engine.list(query))))
  }

  async findKey(sql: string, columns: string): Promise<{ table: string; name: string } | null> {
    const target = targetOf(sql)
    if (target === null) return null
    const query = objectsQuery([...TABLE_LISTS, 'indexes'], target.slice(-1))
    const draft = new Draft(readObjects(await this.#ask((engine) => engine.list(query))))
    const table = draft.find(draft.dottedName(target))
    const name =
      table && uniqueKeysOf(table).find((key) => key.columns.join(', ') === columns)?.name
    return table === undefined || name === undefined ? null : { table: table.name, name }
  }

  async plan(sql: string, parameters?: readonly QueryValue[]): Promise<StatementPlan> {
    const { database, isDuckDb, session } = this.#deps
    const plan = await this.#completedPlan(sql, parameters ?? null)
    if (
      !mayNameSchema(sql, database) ||
      !isDuckDb ||
      plan.kind === 'catalog' ||
      plan.change !== undefined
    )
      return plan
    const listed = await (session.readOwn?.(objectsQuery(['schemas'])) ??
      this.#ask((engine) => engine.schemas()))
    const schema = ownSchemaOf(readObjects(listed))
    if (schema === null) return plan
    return { ...plan, sql: qualifyOwnSchema(plan.sql, schema), originOf: () => 0 }
  }

  async #completedPlan(
    sql: string,
    parameters: readonly QueryValue[] | null,
  ): Promise<StatementPlan> {
    await this.#checkSearchPath(sql)
    const plan = await this.#cachedPlan(sql)
    const { incomplete: tree } = plan
    if (tree === undefined) return plan
    // The keys are read anew each time, because any node may have changed them.
    const query = objectsQuery([...TABLE_LISTS, 'indexes'], neededTables(tree))
    const completed = completeQuery(sql, tree, await this.#objects(query), parameters)
    return completed === sql ? plan : await this.#cachedPlan(completed)
  }

  async #cachedPlan(sql: string): Promise<StatementPlan> {
    const { database, isDuckDb, plans } = this.#deps
    if (sql.length > PARSED_CHARACTERS_MAX || !mentionsPostgres(sql)) return { kind: 'mesh', sql }
    const publicSchema =
      isDuckDb && PUBLIC.test(sql) ? await this.#ask((engine) => engine.publicSchema()) : 'main'
    const isCached = sql.length <= CACHED_CHARACTERS_MAX && !ABOUT_SESSION.test(sql)
    const key = JSON.stringify([database, publicSchema, sql])
    const known = isCached ? plans.get(key) : undefined
    if (known !== undefined) return known
    const plan = await this.#plan(sql, publicSchema)
    if (isCached && plan.change === undefined) plans.set(key, plan)
    return plan
  }

  async #plan(sql: string, publicSchema: string): Promise<StatementPlan> {
    const { parser, database, session, isDuckDb } = this.#deps
    const tree = await parser.tree(sql).catch(ignoreSyntax)
    if (tree === null) return { kind: 'mesh', sql }
    const { user, setting } = session
    const facts = { user, database, version: VERSION, publicSchema, setting, isDuckDb }
    return planStatement(sql, tree, facts)
  }

  async query(
    plan: StatementPlan,
    parameters: readonly QueryValue[],
    signal: AbortSignal,
  ): Promise<QueryResponse> {
    const own = await this.#deps.session.readOwn?.(objectsQuery())
    return await this.#ask((engine) => engine.query(plan, parameters, signal, own ?? null))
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

/** Ignores syntax errors, because the database's engine explains its own syntax better. */
function ignoreSyntax(error: unknown): null {
  if (error instanceof MeshError && ['ERR_SQL', 'ERR_QUERY_TOO_LARGE'].includes(error.code))
    return null
  throw error
}

function sharedOf(inspection: PostgresInspection): SharedCatalogs {
  const known = shared.get(inspection)
  if (known !== undefined) return known
  const catalogs: SharedCatalogs = {
    parser: new StatementParser(),
    engines: new Map(),
    plans: new LruMap(PLANS_MAX),
  }
  shared.set(inspection, catalogs)
  inspection.onClose('PostgreSQL catalogue', async () => {
    catalogs.parser.close()
    await Promise.all([...catalogs.engines.values()].map((engine) => engine.close()))
  })
  return catalogs
}

/** Maps an error's position in a rewritten statement back to the client's statement. */
export function withClientPosition(error: unknown, { originOf }: StatementPlan): unknown {
  if (!(error instanceof MeshError) || originOf === undefined) return error
  const { position } = error.details
  if (typeof position !== 'number') return error
  return new MeshError(error.code, error.message, {
    nextStep: error.nextStep,
    details: { ...error.details, position: originOf(position) },
    cause: error,
  })
}
