/**
 * Looks up in the server's catalog which relations only a primary can read: a standby refuses
 * unlogged tables, and its sequences are ahead of the primary's without any error.
 */
import { LruMap } from '../../../base/core/lru-map.ts'
import type { CatalogQuery } from './function-catalog.ts'

const ENTRIES_MAX = 4096

/** Matches a name in all schemas, and follows views to the relations that they use. */
const QUERY = `WITH RECURSIVE used (name, id) AS (
  SELECT relname, oid FROM pg_catalog.pg_class WHERE relname = ANY ($1::name[])
  UNION SELECT used.name, d.refobjid FROM used
  JOIN pg_catalog.pg_rewrite r ON r.ev_class = used.id
  JOIN pg_catalog.pg_depend d ON d.objid = r.oid AND d.classid = 'pg_catalog.pg_rewrite'::regclass AND d.refclassid = 'pg_catalog.pg_class'::regclass)
SELECT name, bool_or(c.relkind = 'S' OR c.relpersistence = 'u' OR c.relname = 'pg_sequences')
FROM used JOIN pg_catalog.pg_class c ON c.oid = used.id GROUP BY name`

export class RelationCatalog {
  readonly #query: CatalogQuery
  readonly #known = new LruMap<boolean>(ENTRIES_MAX)

  constructor(query: CatalogQuery) {
    this.#query = query
  }

  /** Whether one of the relations needs the primary. False for what the catalog does not know. */
  async needPrimary(tables: readonly string[]): Promise<boolean> {
    const names = tables.map((name) => name.slice(name.lastIndexOf('.') + 1))
    const unknown = names.filter((name) => this.#known.get(name) === undefined)
    if (unknown.length > 0)
      for (const [name, needs] of (await this.#query(QUERY, [unknown])) ?? [])
        this.#known.set(String(name), needs === 't')
    return names.some((name) => this.#known.get(name) === true)
  }

  /** Clears the cache. Call it after anything that may have changed a relation. */
  forget(): void {
    this.#known.clear()
  }
}
