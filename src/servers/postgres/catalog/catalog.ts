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
import { firstWord } from '../../../sql/statements.ts'
import { CatalogEngine } from './catalog-engine.ts'
import { checkNumberedColumns } from './rewriting/numbered-columns.ts'
import { mentionsPostgres, planStatement } from './rewriting/plan-statement.ts'
import type { Catalog, CatalogSession, StatementPlan } from './types.ts'

const PLANS_MAX = 1024
/** Plans of longer statements are not cached. */
const CACHED_CHARACTERS_MAX = 16_384
/** Longer statements are not parsed: they carry data, and are never about the catalogue. */
const PARSED_CHARACTERS_MAX = 131_072
const VERSION = '15.0'
const PUBLIC = /\bpublic\b/i
const CHANGES: ReadonlySet<string> = new Set(['CREATE', 'ALTER', 'DROP', 'COMMENT'])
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

  async plan(sql: string): Promise<StatementPlan> {
    const { engines, database, isDuckDb, plans } = this.#deps
    if (CHANGES.has(firstWord(sql, 'duckdb'))) {
      if (isDuckDb) checkNumberedColumns(sql)
      engines.get(database)?.handleChange()
    }
    if (sql.length > PARSED_CHARACTERS_MAX || !mentionsPostgres(sql)) return { kind: 'mesh', sql }
    const publicSchema =
      isDuckDb && PUBLIC.test(sql) ? await this.#ask((engine) => engine.publicSchema()) : 'main'
    const isCached = sql.length <= CACHED_CHARACTERS_MAX && !ABOUT_SESSION.test(sql)
    const key = JSON.stringify([database, publicSchema, sql])
    const known = isCached ? plans.get(key) : undefined
    if (known !== undefined) return known
    const plan = await this.#plan(sql, publicSchema)
    if (isCached) plans.set(key, plan)
    return plan
  }

  async #plan(sql: string, publicSchema: string): Promise<StatementPlan> {
    const { parser, database, session, isDuckDb } = this.#deps
    const tree = await parser.tree(sql).catch(ignoreSyntax)
    if (tree === null) return { kind: 'mesh', sql }
    const { user, setting } = session
    const facts = { user, database, version: VERSION, publicSchema, setting }
    const plan = planStatement(sql, tree, facts)
    return plan.kind === 'mesh' && !isDuckDb ? { kind: 'mesh', sql } : plan
  }

  async query(
    sql: string,
    parameters: readonly QueryValue[],
    signal: AbortSignal,
  ): Promise<QueryResponse> {
    return await this.#ask((engine) => engine.query(sql, parameters, signal))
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
