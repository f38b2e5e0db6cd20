/** Tables, keys and indexes of a database as PostgreSQL sees them, from the lists of its engine. */
import { notesOfView } from '../../sql/view-notes.ts'
import { sqlIdentifier } from '../../sql/quoting.ts'
import {
  declaredType,
  enumTypes,
  spellConstraint,
  spellDefault,
  spellKey,
} from './declared-objects.ts'
import { ordersOf } from '../dialect/schema/enum-orders.ts'
import {
  type EngineObject,
  type EngineObjects,
  hasPublicSchema,
  ObjectIds,
} from './engine-objects.ts'
import type { ColumnType } from './engine-types.ts'
import { quoteName } from './object-names.ts'
import { storedSequences } from '../dialect/schema/sequences.ts'
import {
  type Column,
  type Index,
  qualified,
  type Reference,
  type Sequence,
  type Table,
  type TableName,
} from '../../sql/schema/table.ts'
import { keyColumn, nameOf, readColumns, readTables, textsOf } from '../dialect/schema/tables.ts'
import { SCHEMA_IDS } from './server-tables.ts'
import type { ServerType } from './server-types.ts'

export interface UserColumn {
  readonly name: string
  readonly number: number
  readonly type: ColumnType
  readonly isNullable: boolean
  /** The default, or the expression of a generated column. */
  readonly default: string | null
  readonly isGenerated: boolean
  /** `a` for GENERATED ALWAYS AS IDENTITY, `d` for BY DEFAULT; otherwise empty. */
  readonly identity: string
  readonly sequence: Sequence | null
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
  readonly method: string
  /** Each key as SQL, with its column's number; 0 for an expression. */
  readonly keys: ReadonlyArray<{
    readonly sql: string
    readonly number: number
    readonly isDescending: boolean
  }>
  readonly predicate: string | null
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
  readonly reference: Reference | null
  readonly definition: string
  /** Index of the key. For a foreign key, it is the index of the referenced key. */
  readonly index: UserIndex | null
}

export interface UserSequence extends Sequence {
  readonly id: number
  readonly schema: string
  readonly owner: { readonly relation: UserRelation; readonly column: UserColumn } | null
}

export interface UserEnum {
  /** The enum's type, and the type of its arrays. */
  readonly types: readonly [ServerType, ServerType]
  readonly labels: readonly string[]
  readonly orders: readonly number[]
}

export interface UserDatabase {
  readonly id: number
  readonly name: string
  readonly schemas: ReadonlyMap<string, number>
  readonly relations: readonly UserRelation[]
  readonly indexes: readonly UserIndex[]
  readonly constraints: readonly UserConstraint[]
  readonly sequences: readonly UserSequence[]
  readonly enums: readonly UserEnum[]
}

/** Names and numbers the objects of one database. */
interface Naming {
  readonly ids: ObjectIds
  /** DuckDB's schema `main` is PostgreSQL's `public`. */
  readonly shownSchema: (schema: unknown) => string
  readonly shownName: (name: TableName) => string
}

export function readDatabase(objects: EngineObjects, name: string): UserDatabase {
  const ids = new ObjectIds()
  const hasPublic = hasPublicSchema(objects)
  const shownSchema = (schema: unknown): string =>
    schema === 'main' && !hasPublic ? 'public' : String(schema)
  const shownName = ({ schema, name: own }: TableName): string =>
    shownSchema(schema) === 'public' ? quoteName(own) : `${quoteName(schema)}.${quoteName(own)}`
  const naming = { ids, shownSchema, shownName }
  const schemas = readSchemas(objects, ids, shownSchema)
  const enums = readEnums(objects, naming, schemas)
  const tables = readTables(objects)
  const relations = readRelations(objects, tables, naming, enums)
  const indexes: UserIndex[] = []
  const constraints: UserConstraint[] = []
  const relationOf = (table: Table): UserRelation => relations.get(qualified(table)) as UserRelation
  const owned = tables.flatMap((table) =>
    table.constraints.map((constraint) => ({ relation: relationOf(table), constraint })),
  )
  // Read foreign keys last, because they refer to the indexes of other keys.
  owned.sort((a, b) => Number(a.constraint.kind === 'f') - Number(b.constraint.kind === 'f'))
  for (const { relation, constraint } of owned) {
    const { kind, reference = null } = constraint
    const referenced = reference && (relations.get(qualified(reference.table)) ?? null)
    const referencedColumns = columnsNamed(referenced, reference?.columns)
    let index: UserIndex | null = null
    // DuckDB does not list the indexes of keys.
    if (kind === 'p' || kind === 'u') {
      const keys = constraint.columns.map((column) => ({ sql: sqlIdentifier(column), suffix: '' }))
      const key = { name: constraint.name, isUnique: true, method: 'btree', keys, predicate: null }
      index = toIndex(ids, relation, key, kind === 'p')
      indexes.push(index)
    } else if (kind === 'f')
      index = indexes.find((key) => isKeyOf(key, referenced, referencedColumns)) ?? null
    constraints.push({
      id: ids.idOf('constraint', relation.schema, `${relation.name}.${constraint.name}`),
      name: constraint.name,
      kind,
      relation,
      columns: columnsNamed(relation, constraint.columns),
      referenced,
      referencedColumns,
      reference,
      definition: spellConstraint(constraint, shownName),
      index,
    })
  }
  for (const table of tables)
    indexes.push(...table.indexes.map((index) => toIndex(ids, relationOf(table), index, false)))
  return {
    id: ids.idOf('database', '', name),
    name,
    schemas,
    relations: [...relations.values()],
    indexes,
    constraints,
    sequences: readSequences(objects, naming, [...relations.values()]),
    enums: [...enums.values()],
  }
}

function readEnums(
  objects: EngineObjects,
  { ids, shownSchema, shownName }: Naming,
  schemas: ReadonlyMap<string, number>,
): ReadonlyMap<string, UserEnum> {
  return new Map(
    objects.types.map((object) => {
      const named = nameOf(object, 'type_name')
      const [schema, { name }] = [shownSchema(named.schema), named]
      const types = enumTypes(name, shownName(named), [
        ids.idOf('type', schema, name),
        ids.idOf('array', schema, name),
        schemas.get(schema) ?? 0,
      ])
      return [
        qualified(named),
        { types, labels: textsOf(object['labels']), orders: ordersOf(object) },
      ]
    }),
  )
}

function readSequences(
  objects: EngineObjects,
  { ids, shownSchema }: Naming,
  relations: readonly UserRelation[],
): UserSequence[] {
  const owners = new Map(
    relations.flatMap((relation) =>
      relation.columns.map((column) => {
        const name = qualified({ schema: relation.schema, name: column.sequence?.name ?? '' })
        return [name, { relation, column }] as const
      }),
    ),
  )
  return storedSequences(objects).map((stored) => {
    const schema = shownSchema(stored.schema)
    const owner = owners.get(qualified({ schema, name: stored.name })) ?? null
    const id = ids.idOf('relation', schema, stored.name)
    return { ...(owner?.column.sequence ?? stored), id, schema, owner }
  })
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
  tables: readonly Table[],
  { ids, shownSchema }: Naming,
  enums: ReadonlyMap<string, UserEnum>,
): Map<string, UserRelation> {
  const relations = new Map<string, UserRelation>()
  const add = (object: EngineObject, kind: 'r' | 'v', read: Described): void => {
    const schema = shownSchema(read.schema)
    const bytes = bytesOfFiles(read.comment)
    relations.set(qualified(read), {
      id: ids.idOf('relation', schema, read.name),
      schema,
      name: read.name,
      kind,
      columns: read.columns.map((column, at) => toColumn(column, at + 1, enums)),
      rows: Number(object['estimated_size'] ?? -1),
      bytes,
      comment: bytes === null ? read.comment : null,
      definition: kind === 'v' ? String(object['sql']).replace(/^CREATE VIEW .*? AS /s, ' ') : null,
    })
  }
  objects.tables.forEach((object, at) => add(object, 'r', tables[at] as Table))
  const columnsOf = Map.groupBy(objects.columns, (each) => qualified(nameOf(each, 'table_name')))
  for (const view of objects.views) {
    const name = nameOf(view, 'view_name')
    const notes = notesOfView(String(view['sql']))
    const columns = readColumns(columnsOf.get(qualified(name)) ?? []).map((column, at) => ({
      ...column,
      ...notes.get(at + 1),
    }))
    add(view, 'v', { ...name, columns, comment: textOrNull(view['comment']) })
  }
  return relations
}

type Described = Pick<Table, 'schema' | 'name' | 'columns' | 'comment'>

function toColumn(
  column: Column,
  number: number,
  enums: ReadonlyMap<string, UserEnum>,
): UserColumn {
  const { name, isNullable, isGenerated, comment, identity = '', sequence = null } = column
  const type = declaredType(column, (named) => enums.get(qualified(named))?.types)
  const value = identity === '' ? spellDefault(column.default, type) : null
  return {
    name,
    number,
    type,
    isNullable,
    default: value,
    isGenerated,
    identity,
    sequence,
    comment,
  }
}

function toIndex(
  ids: ObjectIds,
  relation: UserRelation,
  { name, isUnique, method, keys, predicate }: Index,
  isPrimary: boolean,
): UserIndex {
  const table = `${quoteName(relation.schema)}.${quoteName(relation.name)}`
  const list = keys.map((key) => spellKey(key) + key.suffix).join(', ')
  const where = predicate === null ? '' : ` WHERE ${predicate}`
  return {
    id: ids.idOf('relation', relation.schema, name),
    name,
    relation,
    columns: columnsNamed(relation, keys.map(keyColumn)),
    isPrimary,
    isUnique,
    method,
    keys: keys.map((key) => ({
      sql: spellKey(key),
      number: columnsNamed(relation, [keyColumn(key)])[0]?.number ?? 0,
      isDescending: key.suffix.includes(' DESC'),
    })),
    predicate,
    definition: `CREATE ${isUnique ? 'UNIQUE ' : ''}INDEX ${quoteName(name)} ON ${table} USING ${method} (${list})${where}`,
  }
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
