/** Adds the columns and constraints that a statement defines to a table. */
import { isTemporarySchema } from '../../../sql/hidden-schemas.ts'
import { sqlIdentifier } from '../../../sql/quoting.ts'
import { SessionError } from '../../../postgres-protocol/session-error.ts'
import { toListText } from '../../catalog/rewriting/operators.ts'
import { UNBOUNDED_NUMERIC } from '../../encoding/literals.ts'
import { type Fields, listOf, namesOf, unwrap } from '../syntax/syntax-tree.ts'
import { COLLATION_HINT, isOfLanguage } from '../typed/collations.ts'
import { unsupported } from './draft.ts'
import {
  assignedSql,
  fittedSql,
  type Definition,
  expressionSql,
  noteType,
  readExpression,
} from './expressions.ts'
import { changesRows } from '../../../sql/schema/foreign-keys.ts'
import { columnOf, numberColumn } from './sequences.ts'
import { usesColumn } from '../../../sql/schema/column-uses.ts'
import { findToken, itemEnd, nextParentheses, startOf } from './source.ts'
import {
  type Column,
  type Constraint,
  isSameList,
  isSameName,
  isSameTable,
  type Reference,
  type Table,
} from '../../../sql/schema/table.ts'
import { nameOf, uniqueKeysOf } from './tables.ts'

const SERIALS: Readonly<Record<string, string>> = {
  smallserial: 'SMALLINT',
  serial2: 'SMALLINT',
  serial: 'INTEGER',
  serial4: 'INTEGER',
  bigserial: 'BIGINT',
  serial8: 'BIGINT',
}
/** DuckDB's `float` has 4 bytes, and PostgreSQL's 8. */
const FLOATS: Readonly<Record<string, string>> = { float4: 'FLOAT', float8: 'DOUBLE' }
/** Types that DuckDB stores as another one. */
const RECORDED_TYPES = new Set(['varchar', 'bpchar', 'jsonb', 'inet', 'cidr', 'macaddr', 'xml'])
/** Types whose precision DuckDB does not take. */
const TIME_TYPES = new Set(['timestamp', 'timestamptz', 'time', 'timetz'])
const MISSING_TYPES =
  /^(?:money|hstore|citext|ltree|tsquery|point|line|lseg|box|path|polygon|circle|(?:int[48]|num|ts|tstz|date)(?:multi)?range)$/

/** Sets a column's type from a `TypeName` that ends with the token `last`. */
export function setType(definition: Definition, column: Column, type: Fields, last: number): void {
  const { draft, text } = definition
  const parts = namesOf(type['names'])
  const name = parts.at(-1) ?? ''
  const isArray = type['arrayBounds'] !== undefined
  const [modifier] = listOf(type['typmods']).map((each) => unwrap(each)[1]['ival'] as Fields | null)
  const size = modifier === undefined ? undefined : Number(modifier?.['ival'] ?? 0)
  const named = draft.dottedName(parts)
  const isEnum = draft.objects.types.some((each) => isSameTable(nameOf(each, 'type_name'), named))
  if (!isEnum && MISSING_TYPES.test(name))
    throw unsupported(`the type ${name}`, 'Use text, json or several columns instead.')
  column.type = text.changedFrom(startOf(text, type), last)
  column.isQuotient = undefined
  column.hasAsciiCase = undefined
  column.declared = undefined as Column['declared']
  if (isEnum) column.declared = { ...named, isArray }
  else if (RECORDED_TYPES.has(name)) column.declared = { name, size, isArray }
  else if (TIME_TYPES.has(name) && size !== undefined) {
    column.declared = { name, size, isArray }
    if (name !== 'timestamp') column.type = isArray ? `${name}[]` : name
  }
  if (size !== undefined && !isEnum) keepExact(column, name, size)
  const respelled =
    name === 'numeric' && size === undefined ? UNBOUNDED_NUMERIC : (SERIALS[name] ?? FLOATS[name])
  if (respelled !== undefined)
    column.type = respelled + '[]'.repeat(listOf(type['arrayBounds']).length)
  // PostgreSQL ignores the declared length of an array.
  column.type = column.type.replace(/\[\d+\]$/, '[]')
  noteType(definition, column, type)
}

/** Marks a column whose values PostgreSQL pads or rounds, and DuckDB does not. */
function keepExact(column: Column, type: string, size: number): void {
  const isHonoured = size >= 6 || (type === 'timestamp' && size % 3 === 0)
  if (type !== 'bpchar' && type !== 'interval' && (!TIME_TYPES.has(type) || isHonoured)) return
  if (column.declared?.isArray !== false)
    throw unsupported(`the size or the fields of column "${column.name}"`, 'Leave them out.')
  column.declared = { ...column.declared, isExact: true }
}

/**
 * Adds a `ColumnDef`. Returns its constraints, which need all columns of the table.
 * @throws SessionError
 */
export function addColumn(definition: Definition, fields: Fields): Fields[] {
  const { draft, text, table } = definition
  const name = String(fields['colname'])
  if (table.columns.some((column) => isSameName(column.name, name)))
    throw new SessionError('42701', `column "${name}" of relation "${table.name}" already exists`)
  const column: Column = {
    name,
    type: '',
    isNullable: true,
    default: null,
    isGenerated: false,
    comment: null,
    source: null,
  }
  table.columns.push(column)
  table.quoted.push(name)
  const clauses = listOf(fields['constraints']).map((clause) => unwrap(clause)[1])
  const collation = fields['collClause'] as Fields | undefined
  const starts = [...clauses, ...(collation ? [collation] : [])].map((each) => startOf(text, each))
  const endOf = (start: number): number =>
    Math.min(itemEnd(text, start), ...starts.filter((at) => at > start).map((at) => at - 1))
  const type = fields['typeName'] as Fields
  setType(definition, column, type, endOf(startOf(text, type)))
  if (collation !== undefined) setCollation(column, collation)
  if (Object.hasOwn(SERIALS, namesOf(type['names']).join('.'))) numberColumn(draft, table, column)
  const constraints: Array<Record<string, unknown>> = []
  for (const clause of clauses) {
    const start = startOf(text, clause)
    const kind = String(clause['contype']).replace('CONSTR_', '')
    if (kind === 'NOTNULL') column.isNullable = false
    else if (kind === 'DEFAULT')
      column.default = defaultOf(
        definition,
        column,
        clause['raw_expr'],
        text.changedFrom(findToken(text, start, 'default') + 1, endOf(start)),
      )
    else if (kind === 'IDENTITY') addIdentity(definition, column, clause)
    else if (kind === 'GENERATED') {
      column.default = nextParentheses(text, start)
      column.isGenerated = true
      constraints.push({ ...clause, name })
    } else if (kind === 'ATTR_DEFERRABLE' || kind === 'ATTR_DEFERRED')
      Object.assign(constraints.at(-1) ?? {}, {
        deferrable: true,
        ...(kind === 'ATTR_DEFERRED' ? { initdeferred: true } : {}),
      })
    else if (kind !== 'NULL' && !kind.startsWith('ATTR_')) constraints.push({ ...clause, name })
  }
  if (column.isGenerated && !column.isNullable)
    throw unsupported('NOT NULL on a generated column', 'Declare the column without NOT NULL.')
  return constraints
}

/** Translates a default, which is written as `value`. It rounds `now()` for its column. */
export function defaultOf(
  definition: Definition,
  column: Column,
  node: unknown,
  value: string,
): string {
  const { type, declared } = column
  const isNow = /^\(*(?:now\(\)|current_timestamp(?:\(\d\))?)\)*$/i.test(value)
  if (
    isNow &&
    declared !== undefined &&
    (declared.isExact ?? declared.isRounded) &&
    declared.name.startsWith('timestamp')
  ) {
    const step = 10 ** (6 - (declared.size ?? 6))
    return `make_timestamptz((epoch_us(now()) + ${step / 2}) // ${step} * ${step})`
  }
  const translated =
    isNow && !/^(?:var|text|char)/i.test(type)
      ? null
      : assignedSql(definition, readExpression(definition, node), column)
  // Frameworks compare a default with their own, so only a text that may not fit is changed.
  const [, spaced = ''] = /^'((?:[^']|'')* )'$/.exec(translated ?? '') ?? []
  const isLong = Array.from(spaced.replaceAll("''", "'")).length > (declared?.size ?? Infinity)
  if (translated !== null)
    return isLong || declared?.name === 'bpchar' ? fittedSql(translated, column) : translated
  const isArrayText = /(?:\]|\barray)$/i.test(type) && /^'\{.*\}'$/s.test(value)
  return isArrayText ? `'${toListText(value.slice(1, -1))}'` : value
}

/** DuckDB compares texts by their bytes, unless a column has one of its own collations. */
function setCollation(column: Column, clause: Fields): void {
  const name = namesOf(clause['collname']).join('.').replace('pg_catalog.', '')
  if (['C', 'POSIX', 'ucs_basic'].includes(name)) column.hasAsciiCase = true
  else if (isOfLanguage(name)) throw unsupported(`the collation "${name}"`, COLLATION_HINT)
  else if (!/^(?:default|C\.utf8)$/.test(name)) column.type += ` COLLATE ${sqlIdentifier(name)}`
}

export function addIdentity({ draft, table }: Definition, column: Column, clause: Fields): void {
  numberColumn(draft, table, column, clause['options'])
  column.identity = String(clause['generated_when'])
}

/**
 * Adds a `Constraint`. The field `name` holds the column in whose definition it stands.
 * @throws SessionError
 */
export function addConstraint(definition: Definition, fields: Fields): void {
  const { draft, table } = definition
  const { conname: given, contype: kind } = fields
  if (table.constraints.some(({ name }) => name === given))
    throw new SessionError(
      '42710',
      `constraint "${String(given)}" for relation "${table.name}" already exists`,
    )
  const written = namesOf(fields['keys'] ?? fields['fk_attrs'])
  const names = typeof fields['name'] === 'string' ? [fields['name']] : written
  const columns = names.map((name) => columnOf(table, name).name)
  if (kind === 'CONSTR_FOREIGN') return addForeignKey(definition, fields, columns)
  if (kind === 'CONSTR_CHECK') addCheck(definition, fields)
  else if (kind === 'CONSTR_GENERATED')
    generate(definition, columnOf(table, String(columns)), fields)
  else if (kind === 'CONSTR_PRIMARY' || kind === 'CONSTR_UNIQUE')
    addKey(definition, fields, columns)
  else throw unsupported('this kind of constraint', 'Check the rule in the application.')
  draft.rebuild(table)
}

function generate(definition: Definition, column: Column, { raw_expr: node }: Fields): void {
  column.default =
    assignedSql(definition, readExpression(definition, node), column) ?? column.default
}

function addCheck(definition: Definition, fields: Fields): void {
  const { draft, text, table } = definition
  const expression = expressionSql(
    definition,
    fields['raw_expr'],
    nextParentheses(text, startOf(text, fields)),
  )
  const columns = table.columns.map(({ name }) => name).filter((c) => usesColumn(expression, c))
  const given = fields['conname'] as string | undefined
  const name = given ?? draft.chooseName(table, columns.length === 1 ? columns : [], 'check')
  table.constraints.push({ name, kind: 'c', columns, expression })
}

function addKey({ draft, table }: Definition, fields: Fields, written: string[]): void {
  const isPrimary = fields['contype'] === 'CONSTR_PRIMARY'
  if (fields['nulls_not_distinct'] === true) throw nullsNotDistinct()
  if (fields['deferrable'] === true)
    throw unsupported('deferring a unique or primary key', 'Declare the key without DEFERRABLE.')
  if (fields['indexname'] !== undefined)
    throw unsupported('USING INDEX', 'Drop the index, and name the columns in the constraint.')
  if (isPrimary && table.constraints.some(({ kind }) => kind === 'p'))
    throw new SessionError(
      '42P16',
      `multiple primary keys for table "${table.name}" are not allowed`,
    )
  const given = fields['conname'] as string | undefined
  const name =
    given ?? draft.chooseName(table, isPrimary ? [] : written, isPrimary ? 'pkey' : 'key')
  if (isPrimary) for (const column of written) columnOf(table, column).isNullable = false
  table.constraints.push({
    name,
    kind: isPrimary ? 'p' : 'u',
    columns: written,
  })
}

export function nullsNotDistinct(): SessionError {
  return unsupported('NULLS NOT DISTINCT', 'Create a unique index on coalesce(column, …).')
}

function addForeignKey({ draft, table }: Definition, fields: Fields, columns: string[]): void {
  const parent = draft.get(draft.nameOf(fields['pktable']))
  if (isTemporarySchema(table.schema) || isTemporarySchema(parent.schema))
    throw unsupported('a foreign key from or to a temporary table', 'Leave the key out.')
  const referenced = referencedColumns(parent, namesOf(fields['pk_attrs']))
  if (referenced.length !== columns.length)
    throw new SessionError(
      '42830',
      'number of referencing and referenced columns for foreign key disagree',
    )
  if ((fields['fk_matchtype'] === 'f' && columns.length > 1) || 'fk_del_set_cols' in fields)
    throw unsupported('MATCH FULL, or SET NULL for some columns,', 'Declare the key without it.')
  const rules = {
    onDelete: String(fields['fk_del_action']),
    onUpdate: String(fields['fk_upd_action']),
    isDeferrable: fields['deferrable'] === true,
    isDeferred: fields['initdeferred'] === true,
  }
  const isSimple = ![rules.onDelete, rules.onUpdate].some(changesRows) && !rules.isDeferrable
  if (!draft.objects.hasTriggers && !(isSimple && draft.isNew(table)))
    throw unsupported(
      'in a file from before DuckDB 2.0, a foreign key with an action, deferred or added later,',
      'Stop the node, and convert the file with rdb db:convert FILE.',
    )
  const reference: Reference = {
    table: { schema: parent.schema, name: parent.name },
    columns: referenced,
    ...rules,
    keptBy: draft.objects.hasTriggers ? 'triggers' : 'engine',
  }
  const name = (fields['conname'] as string | undefined) ?? draft.chooseName(table, columns, 'fkey')
  const constraint: Constraint = { name, kind: 'f', columns, reference }
  table.constraints.push(constraint)
  draft.unchecked.add(constraint)
  draft.change(table)
}

/** @throws SessionError unless the columns are unique */
function referencedColumns(parent: Table, written: readonly string[]): string[] {
  const columns =
    written.length > 0
      ? written.map((name) => columnOf(parent, name).name)
      : (parent.constraints.find(({ kind }) => kind === 'p')?.columns ?? [])
  const wanted = columns.toSorted()
  if (uniqueKeysOf(parent).some((key) => isSameList(key.columns.toSorted(), wanted)))
    return [...columns]
  throw new SessionError(
    '42830',
    `there is no unique constraint matching given keys for referenced table "${parent.name}"`,
  )
}
