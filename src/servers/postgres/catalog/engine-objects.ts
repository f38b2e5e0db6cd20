/** Tables and other objects of a database, as a DuckDB engine lists them. */
import { createHash } from 'node:crypto'
import { FIRST_USER_ID } from './server-tables.ts'

/**
 * Lists each object as one JSON text, so that nodes with another version of DuckDB can answer too:
 * their lists may have other columns.
 */
export const OBJECTS_QUERY = ['schemas', 'tables', 'views', 'columns', 'constraints', 'indexes']
  .map(
    (list) =>
      `SELECT '${list}' AS list, to_json(o)::VARCHAR AS object FROM duckdb_${list}() o WHERE database_name = current_database()`,
  )
  .join(' UNION ALL ')

export type EngineObject = Readonly<Record<string, unknown>>

export interface EngineObjects {
  readonly schemas: readonly EngineObject[]
  readonly tables: readonly EngineObject[]
  readonly views: readonly EngineObject[]
  readonly columns: readonly EngineObject[]
  readonly constraints: readonly EngineObject[]
  readonly indexes: readonly EngineObject[]
}

export function readObjects(rows: ReadonlyArray<readonly [string, string]>): EngineObjects {
  const lists: Record<keyof EngineObjects, EngineObject[]> = {
    schemas: [],
    tables: [],
    views: [],
    columns: [],
    constraints: [],
    indexes: [],
  }
  for (const [list, text] of rows) {
    const object = JSON.parse(text) as EngineObject
    const isOwn = object['internal'] === true && list !== 'schemas'
    if (!isOwn && list in lists) lists[list as keyof EngineObjects].push(object)
  }
  return lists
}

/** Whether the database has its own schema `public`. If so, `main` is not shown as `public`. */
export function hasPublicSchema({ schemas }: EngineObjects): boolean {
  return schemas.some(({ schema_name: name }) => name === 'public')
}

/**
 * Assigns object ids. They are derived from the names, so that they are the same on all nodes and
 * stay the same while an object exists.
 */
export class ObjectIds {
  readonly #names = new Map<number, string>()

  idOf(kind: string, schema: string, name: string): number {
    const key = JSON.stringify([kind, schema, name])
    const start = createHash('sha256').update(key).digest().readUInt32BE(0)
    const range = 2 ** 31 - FIRST_USER_ID
    let id = start % range
    while (this.#names.has(id) && this.#names.get(id) !== key) id = (id + 1) % range
    this.#names.set(id, key)
    return id + FIRST_USER_ID
  }
}
