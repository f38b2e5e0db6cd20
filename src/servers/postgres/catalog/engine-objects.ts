/** Tables and other objects of a database, as a DuckDB engine lists them. */
import { createHash } from 'node:crypto'
import { FIRST_USER_ID } from './server-tables.ts'

/**
 * One text for each object, so that nodes with another version of DuckDB can answer as well: their
 * lists may have other columns.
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

/** `main` keeps its name then, and is no other name for `public`. */
export function hasPublicSchema({ schemas }: EngineObjects): boolean {
  return schemas.some(({ schema_name: name }) => name === 'public')
}

/**
 * Numbers of objects. They follow from the names, so that all nodes give the same ones, and stay
 * while an object lives.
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
