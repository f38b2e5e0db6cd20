/** The interface between a session and PostgreSQL's catalogue for databases of other engines. */
import type { Table } from '../../sql/schema/table.ts'
import type { QueryValue } from '../../query-protocol/core/query-value.ts'
import type { QueryResponse } from '../../query-protocol/types.ts'
import type { RowColumn } from '../../postgres-protocol/wire/server-messages.ts'
import type { Translation } from '../dialect/typed/translate.ts'
import type { EngineObjects, ListedObjects } from './engine-objects.ts'
import type { Draws } from '../dialect/schema/sequence-draws.ts'
import type { SchemaStatement } from '../dialect/schema/translate.ts'

export interface StatementPlan {
  /** `catalog`: pass the plan to `Catalog.query`; `mesh`: query the mesh with it. */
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
  /** Positions of the catalogue's results that have the type `name[]`. */
  readonly nameLists?: readonly number[]
  /** A change of tables that takes several of DuckDB's statements, which `SchemaWork` runs. */
  readonly change?: SchemaStatement
  /** The parameters and results of a statement that was translated by its types. */
  readonly typed?: Omit<Translation, 'sql' | 'warnings'>
  /** The client's statement with the schemas of its names. Absent if it needs none. */
  readonly resolved?: { readonly sql: string; readonly values: readonly QueryValue[] | null }
  /** A statement of DuckDB that must follow. */
  readonly afterwards?: string | undefined
  /** The sequences that the statement advances. */
  readonly draws?: Draws
  /** Whether PostgreSQL's parser has accepted the statement. */
  readonly isParsed?: boolean
  readonly warnings?: Translation['warnings']
}

/** Facts of the session on which the answers of the catalogue depend. */
export interface CatalogSession {
  readonly user: string
  /** Current value of a setting; undefined for a program's own that has never been set. */
  setting?(name: string): string | undefined
  /** Runs a query as the session if it sees tables that others do not; otherwise null. */
  readOwn?(sql: string): Promise<ListedObjects> | null
  /**
   * Returns a reader with the session's consistency, if the session or the statement has chosen
   * one.
   */
  readerFor?(sql: string): ((query: string) => Promise<ListedObjects>) | null
  /** The schema of the session's temporary tables, if it has created any. */
  temporarySchema?(): string | undefined
}

/** The catalogue as one session uses it. `openCatalog` creates one cheaply. */
export interface ChangedTable {
  readonly table: Table
  /** The tables that were listed, including `table`. */
  readonly tables: readonly Table[]
}

export interface Catalog {
  /** Lists objects as the session's transaction sees them. */
  objects(query: string): Promise<EngineObjects>
  /** Returns DuckDB's name of the schema `public`. */
  publicSchema(): Promise<string>
  /** Returns the schemas of the session's search path that exist. */
  currentSchemas(): Promise<string[]>
  /** Returns the schema that has the name of its database; null if there is none. */
  ownSchema(): Promise<string | null>
  /** Whether the engine speaks DuckDB's SQL. */
  readonly isDuckDb: boolean
  /** Records that the session has committed a change of tables. */
  handleChange(): void
  /** Records what the engine has said about `mayDefer`. */
  noteDeferring(mayDefer: boolean): void
  /** Guesses whether the database has deferrable foreign keys. */
  mayDefer(): Promise<boolean>
  /**
   * Gives the columns of `SELECT * FROM t LIMIT 1` their declared types of text. Other queries
   * report `text`, which saves them a look at the table.
   */
  withDeclaredTypes(sql: string, columns: readonly RowColumn[]): Promise<readonly RowColumn[]>
  /** Finds the committed table whose rows a statement changes. `withOthers` lists all tables. */
  changedTable(sql: string, withOthers: boolean): Promise<ChangedTable | null>
  /** @throws MeshError ERR_SQL, ERR_QUERY_CANCELLED, ERR_OVERLOADED */
  query(
    plan: StatementPlan,
    parameters: readonly QueryValue[],
    signal: AbortSignal,
    hinted?: string,
  ): Promise<QueryResponse>
}
