/** Tables and other objects of a database, as a DuckDB engine lists them. */
import { createHash } from 'node:crypto'
import { createResultDecoder, decodeFields } from '../../query-protocol/results/decoder.ts'
import type { QueryResponse } from '../../query-protocol/types.ts'
import { DECISIONS_SCHEMA } from '../../sql/hidden-schemas.ts'
import { sqlString } from '../../sql/quoting.ts'
import { FIRST_USER_ID } from './server-tables.ts'

/** The schema of the tables that the triggers of foreign keys use. Clients do not see it. */
export const KEYS_SCHEMA = 'reedbase_keys'

/** The lists that every version of DuckDB has. */
const LISTS = 'databases schemas tables views columns constraints indexes sequences types'.split(
  ' ',
)
export const TABLE_LISTS: readonly string[] = ['schemas', 'tables', 'columns', 'constraints']

/**
 * Lists each object as one JSON text, so that nodes with another version of DuckDB can answer too:
 * their lists may have other columns. `tables` limits the lists about tables to these names.
 */
export function objectsQuery(lists: readonly string[] = LISTS, tables?: readonly string[]): string {
  const names = tables && ['', ...tables].map((name) => `lower(${sqlString(name)})`).join(', ')
  const queries = lists.map((list) => {
    const conditions = [
      'database_name = current_database()',
      ...(list === 'types' ? ["logical_type = 'ENUM'"] : []),
      ...(names !== undefined && list !== 'schemas' ? [`lower(table_name) IN (${names})`] : []),
    ]
    return `SELECT '${list}' AS list, to_json(o)::VARCHAR AS object FROM duckdb_${list}() o WHERE ${conditions.join(' AND ')}`
  })
  return queries.join(' UNION ALL ')
}

/** The fields that a change of tables needs of all objects. */
const OUTLINE_FIELDS = {
  tables: 'table_name comment sql',
  views: 'view_name sql',
  indexes: 'table_name index_name is_unique expressions',
  sequences: 'sequence_name cycle comment sql',
}

/** Lists all objects briefly, and no columns or constraints. */
export function outlineQuery(hasTables: boolean): string {
  const lists = Object.entries(OUTLINE_FIELDS).filter(([list]) => hasTables || list !== 'tables')
  const queries = lists.map(([list, names]) => {
    const fields = ['schema_name', ...names.split(' ')].map((name) => `'${name}': o."${name}"`)
    return `SELECT '${list}', to_json({${fields.join(', ')}})::VARCHAR FROM duckdb_${list}() o
      WHERE database_name = current_database()${list === 'views' ? ' AND NOT internal' : ''}`
  })
  return [objectsQuery(['databases', 'schemas', 'types']), ...queries].join(' UNION ALL ')
}

/** Rows of texts. For `objectsQuery`, each has the name of a list and an object. */
export type ListedObjects = ReadonlyArray<readonly string[]>

/** Reads the first two columns of a result. @throws MeshError */
export async function textRows({ format, header, batches }: QueryResponse): Promise<ListedObjects> {
  const rows: string[][] = []
  const decoder = createResultDecoder(format, header)
  const columns = decodeFields(format, header).slice(0, 2)
  for await (const { bytes } of batches) {
    const batch = decoder.decode(bytes)
    for (let row = 0; row < batch.rowCount; row++)
      rows.push(columns.map((_, column) => String(batch.value(row, column))))
  }
  return rows
}

export type EngineObject = Readonly<Record<string, unknown>>

export interface EngineObjects {
  readonly schemas: readonly EngineObject[]
  readonly tables: readonly EngineObject[]
  readonly views: readonly EngineObject[]
  readonly columns: readonly EngineObject[]
  readonly constraints: readonly EngineObject[]
  readonly indexes: readonly EngineObject[]
  readonly sequences: readonly EngineObject[]
  /** Enums. */
  readonly types: readonly EngineObject[]
  /** The names of the tables whose columns and constraints are listed. Absent if all are. */
  readonly detailed?: ReadonlySet<string>
  /** Whether the file's storage version can hold triggers. */
  readonly hasTriggers: boolean
}

export function readObjects(rows: ListedObjects): EngineObjects {
  const byList = Map.groupBy(rows, ([list]) => list)
  const read = (list: string): EngineObject[] =>
    (byList.get(list) ?? [])
      .map(([, text = '']) => JSON.parse(text) as EngineObject)
      .filter((object) => object['internal'] !== true || list === 'schemas')
      .filter(
        (object) =>
          object['schema_name'] !== KEYS_SCHEMA && object['schema_name'] !== DECISIONS_SCHEMA,
      )
  const tags = read('databases')[0]?.['tags'] as EngineObject | undefined
  return {
    schemas: read('schemas'),
    tables: read('tables'),
    views: read('views'),
    columns: read('columns'),
    constraints: read('constraints'),
    indexes: read('indexes'),
    sequences: read('sequences'),
    types: read('types'),
    hasTriggers: Number.parseInt(String(tags?.['storage_version']).slice(1)) >= 2,
  }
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
