/** Reads tables from DuckDB's lists and from the records in their comments. */
import { sqlIdentifier } from '../../../sql/quoting.ts'
import { fold } from '../../../sql/names.ts'
import { indexNames, type StoredName, type StoredNames } from '../../../sql/stored-names.ts'
import {
  type Column,
  type Constraint,
  type Index,
  type IndexKey,
  isSameList,
  type Reference,
  type Table,
  tableKey,
  type TableName,
  type TableRecord,
} from '../../../sql/schema/table.ts'
import { parseTableRecord } from '../../../sql/table-record.ts'
import type { EngineObject, EngineObjects } from '../../catalog/engine-objects.ts'
import { constraintName } from '../../../sql/schema/constraint-name.ts'

/** Begins each check that reports its own error. Such checks are described by the record. */
const OWN_CHECK =
  /"?error"?\('(?:value too long for type|padding or rounding|new row violates check constraint) /

/**
 * Whether a name, folded as PostgreSQL does, stands for a stored one. DuckDB keeps the capitals of
 * an unquoted name, so lower case fits too, unless the stored name is known to have been quoted.
 */
export function isSpellingOf(written: string, stored: string, quoted?: readonly string[]): boolean {
  return written === stored || (written === fold(stored) && quoted?.includes(stored) !== true)
}

/** Whether DuckDB has the index. Others only speed up PostgreSQL, and are just recorded. */
export function isBuilt({ isUnique, method, predicate }: Index): boolean {
  return isUnique || (predicate === null && (method === 'btree' || method === 'hash'))
}

/** Returns the column of an index's key; null for an expression. */
export function keyColumn({ sql }: IndexKey): string | null {
  return /^"((?:[^"]|"")*)"$/.exec(sql)?.[1]?.replaceAll('""', '"') ?? null
}

/** Returns the keys and indexes that keep whole columns unique. */
export function uniqueKeysOf({
  constraints,
  indexes,
}: Table): Array<Pick<Constraint, 'name' | 'columns'>> {
  return [
    ...constraints.filter(({ kind }) => kind === 'p' || kind === 'u'),
    ...indexes
      .filter(({ isUnique, predicate }) => isUnique && predicate === null)
      .map(({ name, keys }) => ({ name, columns: keys.map((key) => keyColumn(key) ?? key.sql) })),
  ]
}

export function nameOf(object: EngineObject, field: string): TableName {
  return { schema: String(object['schema_name']), name: String(object[field]) }
}

export function readTables(objects: EngineObjects): Table[] {
  const byTable = (list: readonly EngineObject[]): Map<string, EngineObject[]> =>
    Map.groupBy(list, (object) => tableKey(nameOf(object, 'table_name')))
  const columns = byTable(objects.columns)
  const constraints = byTable(objects.constraints)
  const indexes = byTable(objects.indexes)
  return objects.tables.map((object) => {
    const name = nameOf(object, 'table_name')
    const key = tableKey(name)
    const isOutline = objects.detailed?.has(name.name) === false
    const stored = readRecord(object['comment'])
    const record = isOutline
      ? stored
      : reconciled(stored, columns.get(key) ?? [], constraints.get(key) ?? [])
    return {
      schema: name.schema,
      name: name.name,
      outline: isOutline ? String(object['sql']) : undefined,
      columns: isOutline
        ? record.columns.map(outlineColumn)
        : readColumns(columns.get(key) ?? [], record.columns),
      constraints: [
        ...(constraints.get(key) ?? []).flatMap((each) => readConstraint(each, record)),
        ...record.constraints.filter((each) => isOutline || isOnlyRecorded(each)),
      ],
      indexes: [
        ...(indexes.get(key) ?? []).map((index) => readIndex(index, record)),
        ...record.indexes.filter((index) => !isBuilt(index)),
      ],
      comment: record.comment,
      quoted: [...(record.quoted ?? [])],
      hasEngineOptions: / (?:COLLATE|USING COMPRESSION) /.test(String(object['sql'])),
    }
  })
}

export function storedNamesOf(objects: EngineObjects): StoredNames {
  const ofTables = readTables(objects).flatMap(
    ({ schema, name, quoted, indexes, constraints }): StoredName[] => [
      { kind: 'table', schema, name, quoted },
      ...[...indexes, ...constraints.filter(({ kind }) => 'pu'.includes(kind))].map(
        (each): StoredName => ({ kind: 'index', schema, name: each.name, quoted }),
      ),
    ],
  )
  const others = (['schema', 'view', 'sequence', 'type'] as const).flatMap((kind) =>
    objects[`${kind}s`].map((each) => ({ kind, ...nameOf(each, `${kind}_name`) })),
  )
  return indexNames([...ofTables, ...others])
}

const NAMED_CHECK =
  /^CASE +WHEN \((.*)\) THEN \("?error"?\('new row violates check constraint "(.*)"'\)/s
const LENGTH_CHECK = /error"?\('value too long for type character( varying)?\((\d+)\)'/

/**
 * Corrects a record by DuckDB's own checks and types, because other clients than the port rename,
 * drop and convert columns without updating it.
 */
function reconciled(
  record: TableRecord,
  columns: readonly EngineObject[],
  constraints: readonly EngineObject[],
): TableRecord {
  if (columns.length === 0) return record
  const types = new Map(columns.map((each) => [each['column_name'], String(each['data_type'])]))
  const checks = new Map<string, Pick<Constraint, 'columns' | 'expression'>>()
  const notes = record.columns.map((note) => {
    const { name = '', schema } = note.declared ?? {}
    const holder = name === 'jsonb' ? 'JSON' : name.startsWith('time') ? 'TIME' : 'VARCHAR'
    const fits = schema !== undefined || types.get(note.name)?.startsWith(holder) === true
    return fits ? note : { ...note, declared: undefined }
  })
  for (const { expression, constraint_column_names: used } of constraints) {
    const names = [...new Set(textsOf(used))]
    const [, violation, check] = NAMED_CHECK.exec(String(expression)) ?? []
    if (check !== undefined)
      checks.set(check.replaceAll("''", "'"), { columns: names, expression: `(NOT ${violation})` })
    const [, varying, size] = LENGTH_CHECK.exec(String(expression)) ?? []
    if (size === undefined) continue
    const type = varying ? { name: 'varchar' } : { name: 'bpchar', isExact: true as const }
    // The first note of a column counts, so this one serves only a renamed column.
    const isArray = types.get(names[0])?.endsWith(']') === true
    notes.push({ name: names[0] ?? '', declared: { ...type, size: Number(size), isArray } })
  }
  const current = record.constraints.flatMap((each) => {
    if (each.kind !== 'c' || each.columns.every((name) => types.has(name))) return each
    return checks.has(each.name) ? { ...each, ...checks.get(each.name) } : []
  })
  return { ...record, columns: notes, constraints: current }
}

function outlineColumn({ name, declared, sequence }: TableRecord['columns'][number]): Column {
  return {
    name,
    declared,
    sequence,
    type: '',
    isNullable: true,
    default: null,
    isGenerated: false,
    comment: null,
    source: null,
  }
}

function isOnlyRecorded({ kind, reference }: Constraint): boolean {
  return kind === 'c' || (reference !== undefined && reference.keptBy !== 'engine')
}

function readRecord(comment: unknown): TableRecord {
  const text = typeof comment === 'string' ? comment : null
  return (
    parseTableRecord<TableRecord>(text) ?? {
      comment: text,
      columns: [],
      constraints: [],
      indexes: [],
    }
  )
}

export function readColumns(
  objects: readonly EngineObject[],
  notes: TableRecord['columns'] = [],
): Column[] {
  return objects
    .toSorted((a, b) => Number(a['column_index']) - Number(b['column_index']))
    .map((object) => readColumn(object, notes))
}

function readColumn(object: EngineObject, notes: TableRecord['columns']): Column {
  const name = String(object['column_name'])
  const { column_default: value, comment } = object
  return {
    ...notes.find((each) => each.name === name),
    name,
    type: String(object['data_type']),
    isNullable: object['is_nullable'] !== false,
    default: typeof value === 'string' ? value : null,
    isGenerated: object['is_generated'] === true,
    comment: typeof comment === 'string' ? comment : null,
    source: sqlIdentifier(name),
  }
}

const KINDS: Readonly<Record<string, Constraint['kind']>> = {
  'PRIMARY KEY': 'p',
  UNIQUE: 'u',
  'FOREIGN KEY': 'f',
  CHECK: 'c',
}

function readConstraint(object: EngineObject, record: TableRecord): Constraint[] {
  const kind = KINDS[String(object['constraint_type'])]
  if (kind === undefined) return []
  const columns = textsOf(object['constraint_column_names'])
  const read = { name: constraintName(object), kind, columns, isUnnamed: true }
  if (kind === 'c') {
    const expression = String(object['expression'])
    return OWN_CHECK.test(expression) ? [] : [{ ...read, expression }]
  }
  const recorded = record.constraints.find(
    (each) => each.kind === kind && !isOnlyRecorded(each) && isSameList(each.columns, columns),
  )
  if (recorded !== undefined || kind !== 'f') return [recorded ?? read]
  const reference: Reference = {
    table: nameOf(object, 'referenced_table'),
    columns: textsOf(object['referenced_column_names']),
    onDelete: 'a',
    onUpdate: 'a',
    isDeferrable: false,
    isDeferred: false,
    keptBy: 'engine',
  }
  return [{ ...read, reference }]
}

function readIndex(object: EngineObject, record: TableRecord): Index {
  const name = String(object['index_name'])
  // DuckDB lists the keys as one text: `['"order date"', item]`.
  const items = String(object['expressions']).matchAll(/'((?:[^'\\]|\\.)*)'|[^[\], ][^\],]*/gs)
  const keys = [...items].map(([bare, quoted]) => ({
    sql: quoted?.replaceAll(/\\(.)/gs, '$1') ?? sqlIdentifier(bare),
    suffix: '',
  }))
  return (
    record.indexes.find((index) => index.name === name) ?? {
      name,
      isUnique: object['is_unique'] === true,
      method: 'btree',
      keys,
      predicate: null,
    }
  )
}

export function textsOf(value: unknown): string[] {
  return Array.isArray(value) ? value.map(String) : []
}
