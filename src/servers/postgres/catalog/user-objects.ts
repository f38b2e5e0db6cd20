/** Tables, keys and indexes of a database as PostgreSQL sees them, from the lists of its engine. */
import {
  type EngineObject,
  type EngineObjects,
  hasPublicSchema,
  ObjectIds,
} from './engine-objects.ts'
import { type ColumnType, columnTypeOf } from './engine-types.ts'
import { constraintName, quoteName, spellConstraint } from './object-names.ts'
import { SCHEMA_IDS } from './server-tables.ts'

export interface UserColumn {
  readonly name: string
  readonly number: number
  readonly type: ColumnType
  readonly isNullable: boolean
  readonly default: string | null
  readonly comment: string | null
}

export interface UserRelation {
  readonly id: number
  readonly schema: string
  readonly name: string
  readonly kind: 'r' | 'v'
  readonly columns: readonly UserColumn[]
  /** Estimated number of rows; -1 if unknown. */
  readonly rows: number
  /** Size of the table's data files; null for tables of a database file. */
  readonly bytes: number | null
  readonly comment: string | null
  /** Query of a view. */
  readonly definition: string | null
}

export interface UserIndex {
  readonly id: number
  readonly name: string
  readonly relation: UserRelation
  /** The indexed columns, without indexed expressions. */
  readonly columns: readonly UserColumn[]
  readonly isPrimary: boolean
  readonly isUnique: boolean
  readonly definition: string
}

export interface UserConstraint {
  readonly id: number
  readonly name: string
  readonly kind: 'p' | 'u' | 'f' | 'c'
  readonly relation: UserRelation
  readonly columns: readonly UserColumn[]
  readonly referenced: UserRelation | null
  readonly referencedColumns: readonly UserColumn[]
  readonly definition: string
  /** Index of the key. For a foreign key, it is the index of the referenced key. */
  readonly index: UserIndex | null
}

export interface UserDatabase {
  readonly id: number
  readonly name: string
  readonly schemas: ReadonlyMap<string, number>
  readonly relations: readonly UserRelation[]
  readonly indexes: readonly UserIndex[]
  readonly constraints: readonly UserConstraint[]
}

const CONSTRAINT_KINDS: Readonly<Record<string, UserConstraint['kind']>> = {
  'PRIMARY KEY': 'p',
  UNIQUE: 'u',
  'FOREIGN KEY': 'f',
  CHECK: 'c',
}

export function readDatabase(objects: EngineObjects, name: string): UserDatabase {
  const ids = new ObjectIds()
  const hasPublic = hasPublicSchema(objects)
  // DuckDB's schema `main` is PostgreSQL's `public`.
  const shownSchema = (schema: unknown): string =>
    schema === 'main' && !hasPublic ? 'public' : String(schema)
  const relations = readRelations(objects, ids, shownSchema)
  const find = (schema: unknown, table: unknown): UserRelation | undefined =>
    relations.get(JSON.stringify([shownSchema(schema), table]))
  const indexes: UserIndex[] = []
  const constraints: UserConstraint[] = []
  // Read foreign keys last, because they refer to the indexes of other keys.
  const inOrder = objects.constraints.toSorted(
    (a, b) => Number(isForeign(a)) - Number(isForeign(b)),
  )
  for (const object of inOrder) {
    const relation = find(object['schema_name'], object['table_name'])
    const kind = CONSTRAINT_KINDS[String(object['constraint_type'])]
    if (relation === undefined || kind === undefined) continue
    const shownName = constraintName(object)
    const columns = columnsNamed(relation, object['constraint_column_names'])
    const referenced = find(object['schema_name'], object['referenced_table']) ?? null
    const referencedColumns = columnsNamed(referenced, object['referenced_column_names'])
    let index: UserIndex | null = null
    // DuckDB does not list the indexes of keys.
    if (kind === 'p' || kind === 'u') {
      index = toIndex(ids, relation, shownName, columns, true, kind === 'p')
      indexes.push(index)
    } else if (kind === 'f')
      index = indexes.find((key) => isKeyOf(key, referenced, referencedColumns)) ?? null
    constraints.push({
      id: ids.idOf('constraint', relation.schema, `${relation.name}.${shownName}`),
      name: shownName,
      kind,
      relation,
      columns,
      referenced,
      referencedColumns,
      definition: spellConstraint(kind, object),
      index,
    })
  }
  for (const object of objects.indexes) {
    const relation = find(object['schema_name'], object['table_name'])
    if (relation === undefined) continue
    const columns = columnsNamed(relation, indexedNames(object['expressions']))
    const isUnique = object['is_unique'] === true
    indexes.push(toIndex(ids, relation, String(object['index_name']), columns, isUnique, false))
  }
  return {
    id: ids.idOf('database', '', name),
    name,
    schemas: readSchemas(objects, ids, shownSchema),
    relations: [...relations.values()],
    indexes,
    constraints,
  }
}

function readSchemas(
  objects: EngineObjects,
  ids: ObjectIds,
  shownSchema: (schema: unknown) => string,
): ReadonlyMap<string, number> {
  const schemas = new Map<string, number>([['public', SCHEMA_IDS.public]])
  for (const { schema_name: schema } of objects.schemas) {
    const name = shownSchema(schema)
    if (name === 'pg_catalog' || name === 'information_schema' || schemas.has(name)) continue
    schemas.set(name, ids.idOf('schema', '', name))
  }
  return schemas
}

function readRelations(
  objects: EngineObjects,
  ids: ObjectIds,
  shownSchema: (schema: unknown) => string,
): Map<string, UserRelation> {
  const columnsOf = Map.groupBy(objects.columns, (column) =>
    JSON.stringify([column['schema_name'], column['table_name']]),
  )
  const relations = new Map<string, UserRelation>()
  const add = (object: EngineObject, kind: 'r' | 'v', name: string): void => {
    const schema = shownSchema(object['schema_name'])
    const columns = columnsOf.get(JSON.stringify([object['schema_name'], name])) ?? []
    const bytes = bytesOfFiles(object['comment'])
    relations.set(JSON.stringify([schema, name]), {
      id: ids.idOf('relation', schema, name),
      schema,
      name,
      kind,
      columns: columns.map(toColumn).toSorted((a, b) => a.number - b.number),
      rows: Number(object['estimated_size'] ?? -1),
      bytes,
      comment: bytes === null ? textOrNull(object['comment']) : null,
      definition: kind === 'v' ? String(object['sql']).replace(/^CREATE VIEW .*? AS /s, ' ') : null,
    })
  }
  for (const table of objects.tables) add(table, 'r', String(table['table_name']))
  for (const view of objects.views) add(view, 'v', String(view['view_name']))
  return relations
}

function toColumn(object: EngineObject): UserColumn {
  return {
    name: String(object['column_name']),
    number: Number(object['column_index']),
    type: columnTypeOf(String(object['data_type'])),
    isNullable: object['is_nullable'] !== false,
    default: spellDefault(textOrNull(object['column_default'])),
    comment: textOrNull(object['comment']),
  }
}

function toIndex(
  ids: ObjectIds,
  relation: UserRelation,
  name: string,
  columns: readonly UserColumn[],
  isUnique: boolean,
  isPrimary: boolean,
): UserIndex {
  const table = `${quoteName(relation.schema)}.${quoteName(relation.name)}`
  const names = columns.map((column) => quoteName(column.name)).join(', ')
  return {
    id: ids.idOf('relation', relation.schema, name),
    name,
    relation,
    columns,
    isPrimary,
    isUnique,
    definition: `CREATE ${isUnique ? 'UNIQUE ' : ''}INDEX ${quoteName(name)} ON ${table} USING btree (${names})`,
  }
}

function isForeign(constraint: EngineObject): boolean {
  return constraint['constraint_type'] === 'FOREIGN KEY'
}

function isKeyOf(
  index: UserIndex,
  relation: UserRelation | null,
  columns: readonly UserColumn[],
): boolean {
  return (
    index.relation === relation &&
    index.columns.length === columns.length &&
    index.columns.every((column, position) => column === columns[position])
  )
}

function columnsNamed(relation: UserRelation | null, names: unknown): UserColumn[] {
  if (relation === null || !Array.isArray(names)) return []
  return (names as readonly unknown[]).flatMap((name) =>
    relation.columns.filter((column) => column.name === name),
  )
}

/** DuckDB lists the columns of an index as text: `['"order date"', item]`. */
function indexedNames(expressions: unknown): string[] {
  const text = String(expressions ?? '').replace(/^\[|\]$/g, '')
  return text.split(/,\s*/).map((name) => name.replace(/^'?"?|"?'?$/g, ''))
}

/** Writes `CAST('f' AS BOOLEAN)` as `false`, and `'new'` as `'new'::text`. */
function spellDefault(expression: string | null): string | null {
  const truth = /^CAST\('([ft])' AS BOOLEAN\)$/.exec(expression ?? '')?.[1]
  if (truth !== undefined) return truth === 't' ? 'true' : 'false'
  return expression !== null && /^'(?:[^']|'')*'$/.test(expression)
    ? `${expression}::text`
    : expression
}

function textOrNull(value: unknown): string | null {
  return typeof value === 'string' ? value : null
}

/**
 * Returns the size of a file table's files, from the JSON record that is its comment (see
 * engines/files/tables). Returns null for a comment that a user wrote.
 */
function bytesOfFiles(comment: unknown): number | null {
  if (typeof comment !== 'string' || !comment.startsWith('{"columns":')) return null
  try {
    const { files } = JSON.parse(comment) as { files: ReadonlyArray<{ look: { size: number } }> }
    return files.reduce((bytes, { look }) => bytes + look.size, 0)
  } catch {
    return null // A user wrote a comment that happens to look like the record.
  }
}
