/** The actions of ALTER TABLE, and renaming. */
import { sqlIdentifier } from '../../../sql/quoting.ts'
import { SessionError } from '../../../postgres-protocol/session-error.ts'
import { type Fields, listOf, unwrap } from '../syntax/syntax-tree.ts'
import { castAs, engineTypeOf, isInteger, type SqlType } from '../typed/types.ts'
import { fold } from '../../../sql/names.ts'
import { checkActionOrder } from './action-order.ts'
import { addColumn, addConstraint, addIdentity, defaultOf, setType } from './definitions.ts'
import { checkCase, type Draft, unsupported } from './draft.ts'
import { assignedSql, fittedSql, type Definition, readExpression, typeOf } from './expressions.ts'
import { type ForeignKey, foreignKeysOf } from '../../../sql/schema/foreign-keys.ts'
import { alterSequence, columnOf, dropSequenceOf, fitSequence, readOptions } from './sequences.ts'
import {
  dropUsesOfColumn,
  renameUsesOfColumn,
  usesColumn,
  withColumnRenamed,
  withNameChanged,
} from '../../../sql/schema/column-uses.ts'
import { findToken, itemEnd, startOf } from './source.ts'
import { columnSql, typeChecks } from './table-sql.ts'
import {
  type Column,
  isSameList,
  isSameName,
  isSameTable,
  qualified,
  type Table,
} from '../../../sql/schema/table.ts'
import { isSpellingOf } from './tables.ts'
import { checkColumnName, checkRename } from './views.ts'

/** `start` is a token of the action, before its expressions. */
type Action = (definition: Definition, fields: Fields, start: number) => void

/** @throws SessionError */
export function alterTable(definition: Definition, statement: Fields): void {
  const { text } = definition
  let start = startOf(text, statement['relation'] as Fields)
  const actions = listOf(statement['cmds']).map((command) => unwrap(command)[1])
  checkActionOrder(actions)
  for (const fields of actions) {
    const action = ACTIONS[String(fields['subtype'])]
    if (action === undefined)
      throw unsupported('this action of ALTER TABLE', 'Leave it out of the migration.')
    action(definition, fields, start)
    start = itemEnd(text, start) + 2
  }
  for (const { subtype, name } of actions)
    if (subtype === 'AT_AlterColumnType') recheckKeys(definition, String(name))
}

/** Groups of types that PostgreSQL compares with each other. */
const COMPARABLE = [
  /^(?:int\d|float\d|numeric)$/,
  /^(?:text|varchar|bpchar)$/,
  /^(?:date|timestamp)/,
]

/** Checks the foreign keys again that have a column with a new type at one of their ends. */
function recheckKeys({ draft, table }: Definition, name: string): void {
  for (const { table: child, constraint, reference } of foreignKeysOf(draft.tables)) {
    if (child !== table && !isSameTable(reference.table, table)) continue
    const parent = draft.find(reference.table)
    if (parent === undefined) continue
    constraint.columns.forEach((from, at) => {
      const to = reference.columns[at] ?? ''
      const isChanged =
        (child === table && isSameName(from, name)) || (parent === table && isSameName(to, name))
      if (!isChanged) return
      draft.unchecked.add(constraint)
      if ([draft.need(child), draft.need(parent)].some(({ outline }) => outline)) return
      const types = [columnOf(child, from), columnOf(parent, to)].map((each) => typeOf(each).name)
      const groups = types.map((type) => COMPARABLE.findIndex((group) => group.test(type)))
      if (groups[0] !== groups[1])
        throw new SessionError(
          '42804',
          `foreign key constraint "${constraint.name}" cannot be implemented`,
          {
            detail: `Key columns "${from}" and "${to}" are of incompatible types: ${types.join(' and ')}.`,
            hint: 'Drop the constraint, change both columns, and add it again.',
          },
        )
    })
  }
}

function onColumn(
  action: (definition: Definition, column: Column, fields: Fields, start: number) => void,
): Action {
  return (definition, fields, start) =>
    action(definition, columnOf(definition.table, String(fields['name'])), fields, start)
}

/** A table with DuckDB's own options cannot be rebuilt, so DuckDB alters it as far as it can. */
function prefersRebuild({ indexes, constraints, hasEngineOptions }: Table): boolean {
  return !hasEngineOptions && indexes.length + constraints.length > 0
}

/** Changes a table in place if DuckDB can: if it has neither indexes nor constraints. */
function changeOrRebuild(draft: Draft, table: Table, action: string): void {
  const hasMore = table.columns.some((column) => typeChecks(column).length > 0)
  if (hasMore || prefersRebuild(table)) draft.rebuild(table)
  else draft.alter(table, action)
}

function setNullable(isNullable: boolean): Action {
  return onColumn(({ draft, table }, column) => {
    if (column.isNullable === isNullable) return
    column.isNullable = isNullable
    const action = `ALTER ${sqlIdentifier(column.name)} ${isNullable ? 'DROP' : 'SET'} NOT NULL`
    changeOrRebuild(draft, table, action)
  })
}

function setDefault({ draft, table }: Definition, column: Column, value: string | null): void {
  // A new column fills the stored rows with the default that it was added with.
  if (column.source === null) column.source = column.default ?? 'NULL'
  column.default = value
  const action = value === null ? 'DROP DEFAULT' : `SET DEFAULT (${value})`
  draft.change(
    table,
    `ALTER TABLE ${qualified(table)} ALTER ${sqlIdentifier(column.name)} ${action}`,
  )
}

function hasColumn({ columns, quoted }: Table, name: string): boolean {
  const found = columns.find((column) => isSameName(column.name, name))
  checkCase(name, found, quoted)
  return found !== undefined
}

/** Refuses a new type for a column that a stored expression casts or divides as the old one. */
function checkRetyped(draft: Draft, table: Table, column: Column, old: SqlType): void {
  const type = typeOf(column)
  if (engineTypeOf(type) === engineTypeOf(old) || type.name === 'enum' || old.name === 'enum')
    return
  checkColumnName(draft, table, column.name)
  const stored = [
    ...table.constraints.map(({ expression }) => expression),
    ...table.columns.map((each) => (each.isGenerated ? each.default : null)),
    ...table.indexes
      .filter(({ isUnique }) => isUnique)
      .flatMap(({ keys, predicate }) => [predicate, ...keys.map(({ sql }) => sql)]),
  ]
  const isTyped = (sql: string): boolean =>
    /CAST\((?!['\d-])/.test(sql) || (sql.includes('/') && isInteger(old) !== isInteger(type))
  if (stored.some((sql) => sql && isTyped(sql) && usesColumn(sql, column.name)))
    throw unsupported(
      `changing the type of "${column.name}" under an expression that computes with it`,
      'Drop that check, index or generated column first, and add it again afterwards.',
    )
}

const ACTIONS: Readonly<Record<string, Action>> = {
  AT_AddColumn: (definition, fields) => {
    const { draft, table } = definition
    const [, defined] = unwrap(fields['def'])
    if (fields['missing_ok'] === true && hasColumn(table, String(defined['colname']))) return
    const constraints = addColumn(definition, defined)
    const column = table.columns.at(-1) as Column
    checkColumnName(draft, table, column.name)
    const needsMore = !column.isNullable && table.indexes.length > 0
    if (needsMore || column.isGenerated || column.sequence || typeChecks(column).length > 0)
      draft.rebuild(table)
    else draft.alter(table, `ADD COLUMN ${columnSql(column)}`)
    for (const constraint of constraints) addConstraint(definition, constraint)
  },
  AT_DropColumn: ({ draft, table }, fields) => {
    const written = String(fields['name'])
    const found = table.columns.find((each) => isSpellingOf(written, each.name, table.quoted))
    if (fields['missing_ok'] === true && found === undefined) return
    // The capitals may have been quoted, which only this port records.
    if (fields['missing_ok'] === true) checkCase(written, found, [found?.name ?? ''])
    const column = columnOf(table, written)
    const { name } = column
    checkColumnName(draft, table, name)
    const users = keysTo(draft, table).filter(({ reference }) => reference.columns.includes(name))
    dropDependents(draft, users, fields, `column ${name} of table ${table.name}`)
    changeOrRebuild(draft, table, `DROP COLUMN ${sqlIdentifier(name)}`)
    table.columns = table.columns.filter((each) => each !== column)
    dropUsesOfColumn(table, name)
    draft.after.push(...dropSequenceOf(table, column))
  },
  AT_ColumnDefault: onColumn((definition, column, fields, start) => {
    const { text } = definition
    const first = findToken(text, start, 'default') + 1
    const value = 'def' in fields ? text.changedFrom(first, itemEnd(text, start)) : null
    setDefault(
      definition,
      column,
      value === null ? null : defaultOf(definition, column, fields['def'], value),
    )
  }),
  AT_SetNotNull: setNullable(false),
  AT_DropNotNull: setNullable(true),
  AT_AlterColumnType: onColumn((definition, column, fields) => {
    const { draft, text, table } = definition
    const [, defined] = unwrap(fields['def'])
    const type = defined['typeName'] as Fields
    const end = itemEnd(text, startOf(text, type))
    const using = 'raw_default' in defined ? findToken(text, startOf(text, type), 'using') : end + 1
    const collation = defined['collClause'] as Fields | undefined
    if (collation !== undefined)
      throw unsupported('changing a collation', 'Write COLLATE in the queries that need it.')
    const hadCheck = typeChecks(column).length > 0
    const stored = sqlIdentifier(column.name)
    const value =
      using <= end
        ? readExpression(definition, defined['raw_default'])
        : { sql: column.source ?? stored, type: typeOf(column) }
    const oldDefault =
      column.default === null || column.isGenerated ? null : castAs(column.default, typeOf(column))
    const [old, defaultBefore] = [typeOf(column), column.default]
    setType(definition, column, type, using - 1)
    checkRetyped(draft, table, column, old)
    const converted =
      assignedSql(definition, value, column) ??
      (using <= end ? text.changedFrom(using + 1, end) : stored)
    if (converted !== stored) column.source = `(${converted})`
    column.source &&= fittedSql(column.source, column)
    // PostgreSQL casts the default from the old type. DuckDB would read its text as the new one.
    const isRecast =
      old.name !== typeOf(column).name &&
      !/^(?:int|text|enum)/.test(old.name) &&
      Number.isNaN(Number(column.default ?? 0))
    const isNow = /^(?:make_timestamptz\(+epoch_us\(now\(\)\).*|now\(\)|current_timestamp)$/i.test(
      column.default ?? '',
    )
    if (isNow && typeOf(column).name.startsWith('timestamp') && old.size !== typeOf(column).size)
      column.default = defaultOf(definition, column, null, 'now()')
    else if (isRecast)
      column.default = assignedSql(definition, oldDefault, column) ?? column.default
    const action = `ALTER ${sqlIdentifier(column.name)} TYPE ${column.type}`
    // DuckDB also converts the earlier versions of rows, whose texts the client may have mended.
    const readsText =
      old.name === 'text' && typeOf(column).name !== 'text' && !table.hasEngineOptions
    if (hadCheck || readsText || column.default !== defaultBefore) draft.rebuild(table)
    else
      changeOrRebuild(
        draft,
        table,
        converted === stored ? action : `${action} USING ${column.source}`,
      )
    fitSequence(draft, table, column)
  }),
  AT_AddConstraint: (definition, fields) => addConstraint(definition, unwrap(fields['def'])[1]),
  AT_DropConstraint: ({ draft, table }, fields) => {
    const found = table.constraints.find(({ name }) => name === fields['name'])
    if (found === undefined && fields['missing_ok'] === true) return
    if (found === undefined) throw noConstraint(table, String(fields['name']))
    const users = keysTo(draft, table).filter(
      ({ reference }) =>
        'pu'.includes(found.kind) &&
        isSameList(reference.columns.toSorted(), found.columns.toSorted()),
    )
    dropDependents(draft, users, fields, `constraint ${found.name} on table ${table.name}`)
    table.constraints = table.constraints.filter((constraint) => constraint !== found)
    if ((found.reference?.keptBy ?? 'engine') === 'engine') draft.rebuild(table)
    else draft.change(table)
  },
  // The stored rows were checked when the constraint was added, even with NOT VALID.
  AT_ValidateConstraint: ({ table }, fields) => {
    if (!table.constraints.some(({ name }) => name === fields['name']))
      throw noConstraint(table, String(fields['name']))
  },
  AT_AddIdentity: onColumn((definition, column, fields) => {
    addIdentity(definition, column, unwrap(fields['def'])[1])
    definition.draft.rebuild(definition.table)
  }),
  AT_DropIdentity: onColumn(({ draft, table }, column, fields) => {
    if (column.identity === undefined && fields['missing_ok'] === true) return
    if (column.identity === undefined) throw noIdentity(column)
    draft.between.push(...dropSequenceOf(table, column))
    Object.assign(column, { identity: undefined, sequence: undefined, default: null })
    draft.rebuild(table)
  }),
  AT_SetIdentity: onColumn(({ draft, table }, column, fields) => {
    if (column.sequence === undefined) throw noIdentity(column)
    const options = new Map(readOptions(unwrap(fields['def'])[1]['items']))
    const generated = options.get('generated')
    if (generated !== undefined) {
      if (column.identity === undefined) throw noIdentity(column)
      column.identity = String.fromCodePoint(Number(generated['number']))
      options.delete('generated')
      draft.change(table)
    }
    alterSequence(draft, { schema: table.schema, name: column.sequence.name }, options)
  }),
}

function noIdentity({ name }: Column): SessionError {
  return new SessionError('55000', `column "${name}" is not an identity column`)
}

export function noConstraint(table: Table, name: string): SessionError {
  return new SessionError(
    '42704',
    `constraint "${name}" of relation "${table.name}" does not exist`,
  )
}

export function keysTo(draft: Draft, table: Table): ForeignKey[] {
  // An outline lacks DuckDB's own foreign keys.
  const name = fold(table.name)
  for (const other of draft.tables) {
    const sql = other.outline?.includes(' REFERENCES ') === true ? fold(other.outline) : ''
    if (sql.includes(`${name}(`) || sql.includes(sqlIdentifier(name))) draft.need(other)
  }
  return foreignKeysOf(draft.tables).filter(({ reference }) => isSameTable(reference.table, table))
}

/** Drops foreign keys if the statement says CASCADE. @throws SessionError otherwise */
export function dropDependents(
  draft: Draft,
  keys: readonly ForeignKey[],
  statement: Fields,
  object: string,
): void {
  for (const { table, constraint, reference } of keys) {
    if (statement['behavior'] !== 'DROP_CASCADE')
      throw new SessionError('2BP01', `cannot drop ${object} because other objects depend on it`, {
        detail: `constraint ${constraint.name} on table ${table.name} depends on ${object}`,
        hint: 'Add CASCADE to drop the dependent objects too.',
      })
    table.constraints = table.constraints.filter((each) => each !== constraint)
    if (reference.keptBy === 'engine') draft.rebuild(table)
    else draft.change(table)
  }
}

export function renameTable(draft: Draft, table: Table, name: string): void {
  const { schema, name: before } = table
  draft.checkFree({ schema, name })
  checkRename(draft, table)
  for (const key of keysTo(draft, table)) {
    key.reference.table = { schema, name }
    draft.change(key.table)
  }
  table.name = name
  const hasSequence = table.columns.some(({ sequence }) => sequence !== undefined)
  if (hasSequence || prefersRebuild(table)) draft.rebuild(table)
  else {
    const old = qualified({ schema, name: before })
    draft.change(table, `ALTER TABLE ${old} RENAME TO ${sqlIdentifier(name)}`)
  }
}

export function renameColumn(draft: Draft, table: Table, column: Column, to: string): void {
  const { name: from } = column
  if (table.columns.some((other) => other !== column && isSameName(other.name, to)))
    throw new SessionError('42701', `column "${to}" of relation "${table.name}" already exists`)
  for (const name of [from, to]) checkColumnName(draft, table, name)
  column.name = to
  for (const key of keysTo(draft, table)) {
    key.reference.columns = withNameChanged(key.reference.columns, from, to)
    draft.change(key.table)
  }
  for (const other of table.columns)
    if (other.isGenerated) other.default = withColumnRenamed(other.default ?? '', from, to)
  renameUsesOfColumn(table, from, to)
  const action = `RENAME COLUMN ${sqlIdentifier(from)} TO ${sqlIdentifier(to)}`
  if (table.indexes.length > 0) draft.rebuild(table)
  else draft.change(table, `ALTER TABLE ${qualified(table)} ${action}`)
}
