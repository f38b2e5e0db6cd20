/** The interface between a session and PostgreSQL's catalogue for databases of other engines. */
import type { QueryValue } from '../../../query-protocol/core/query-value.ts'
import type { QueryResponse } from '../../../query-protocol/types.ts'

export interface StatementPlan {
  /** `catalog`: pass the SQL to `Catalog.query`; `mesh`: query the mesh with it. */
  readonly kind: 'mesh' | 'catalog'
  /** The statement rewritten for DuckDB; unchanged if it uses nothing specific to PostgreSQL. */
  readonly sql: string
  /**
   * Numbers of parameters that are arrays, from 1, as in `id = ANY ($1)`. Clients send these as
   * texts such as `{1,2}`, often without a type; pass them through `toListText`.
   */
  readonly lists?: ReadonlySet<number>
  /** Maps a position in `sql` to the client's statement. Absent when `sql` is unchanged. */
  readonly originOf?: (position: number) => number
}

/** Facts of the session on which the answers of the catalogue depend. */
export interface CatalogSession {
  readonly user: string
  /** Current value of a setting, for `current_setting()` and `pg_settings`. */
  setting?(name: string): string | undefined
}

/** The catalogue as one session uses it. `openCatalog` creates one cheaply. */
export interface Catalog {
  /**
   * Plans one statement. If PostgreSQL's parser refuses it, it goes to the mesh unchanged: it may
   * be in DuckDB's own syntax, and otherwise the engine explains the mistake.
   */
  plan(sql: string): Promise<StatementPlan>
  /** @throws MeshError ERR_SQL, ERR_QUERY_CANCELLED, ERR_OVERLOADED */
  query(sql: string, parameters: readonly QueryValue[], signal: AbortSignal): Promise<QueryResponse>
}
