/** ALTER TYPE for enums. DuckDB cannot alter one, so the type and its columns are made anew. */
import { sqlString } from '../../../sql/quoting.ts'
import { SessionError } from '../../../postgres-protocol/session-error.ts'
import { StatementText } from '../syntax/statement-text.ts'
import { type Fields, namesOf } from '../syntax/syntax-tree.ts'
import { type Draft, unsupported } from './draft.ts'
import { ordersOf, storeOrders, withOrderAt } from './enum-orders.ts'
import { usesIn } from './source.ts'
import {
  type Column,
  isSameTable,
  qualified,
  type Table,
  type TableName,
} from '../../../sql/schema/table.ts'
import { nameOf, textsOf } from './tables.ts'
import { checkLabel } from './views.ts'

interface Labels {
  readonly labels: readonly string[]
  readonly orders: readonly number[]
}

/** @throws SessionError */
function enumOf(draft: Draft, type: TableName): Labels {
  const found = draft.objects.types.find((each) => isSameTable(nameOf(each, 'type_name'), type))
  if (found !== undefined) return { labels: textsOf(found['labels']), orders: ordersOf(found) }
  throw new SessionError('42704', `type "${type.name}" does not exist`)
}

/** Returns the columns of the type, each with its table. */
function usersOf({ tables }: Draft, type: TableName): Array<readonly [Table, Column]> {
  return tables.flatMap((table) =>
    table.columns
      .filter(({ declared }) =>
        isSameTable({ schema: declared?.schema ?? '', name: declared?.name ?? '' }, type),
      )
      .map((column) => [table, column] as const),
  )
}

/** DuckDB would keep the columns that CASCADE drops with their type. @throws SessionError */
export function checkUnused(draft: Draft, type: TableName): void {
  const [table, column] = usersOf(draft, type)[0] ?? []
  if (table !== undefined)
    throw unsupported(
      `dropping the type "${type.name}" with its columns`,
      `Drop the column "${column?.name}" of "${table.name}" first.`,
    )
}

function replaceType(
  draft: Draft,
  from: TableName,
  to: TableName,
  { labels, orders }: Labels,
): void {
  const values = `ENUM (${labels.map(sqlString).join(', ')})`
  draft.between.push(
    `DROP TYPE ${qualified(from)}`,
    `CREATE TYPE ${qualified(to)} AS ${values}`,
    ...storeOrders(to, orders),
  )
  for (const [table, column] of usersOf(draft, from)) {
    const isArray = column.declared?.isArray === true
    column.declared = { ...to, isArray }
    column.type = isArray ? `${values}[]` : values
    column.source = `${column.source}::VARCHAR${isArray ? '[]' : ''}`
    column.default = column.default?.replace(/^CAST\(('(?:[^']|'')*') AS .*\)$/s, '$1') ?? null
    draft.rebuild(table)
  }
}

/** @throws SessionError */
export function alterEnum(draft: Draft, fields: Fields): void {
  const type = draft.dottedName(namesOf(fields['typeName']))
  const { labels, orders } = enumOf(draft, type)
  const { oldVal: old, newValNeighbor: neighbor } = fields
  const label = String(fields['newVal'] ?? '')
  if (labels.includes(label) && fields['skipIfNewValExists'] === true) return
  if (labels.includes(label))
    throw new SessionError('42710', `enum label "${label}" already exists`)
  const named = (old ?? neighbor) as string | undefined
  const at = named === undefined ? labels.length : labels.indexOf(named)
  if (at < 0) throw new SessionError('22023', `"${named}" is not an existing enum label`)
  if (typeof old !== 'string') {
    const place = at + Number(fields['newValIsAfter'] === true)
    return replaceType(draft, type, type, {
      labels: labels.toSpliced(place, 0, label),
      orders: withOrderAt(orders, place),
    })
  }
  const [from, to] = [sqlString(old), sqlString(label)]
  const renamed = (value: string): string =>
    `CASE WHEN ${value} = ${from} THEN ${to} ELSE ${value} END`
  replaceType(draft, type, type, { labels: labels.with(at, label), orders })
  for (const [, column] of usersOf(draft, type)) {
    column.source =
      column.declared?.isArray === true
        ? `list_transform(${column.source}, lambda item: ${renamed('item')})`
        : renamed(column.source ?? '')
    if (column.default === from) column.default = to
    else if (column.default?.includes(old) === true && column.declared?.isArray === true)
      throw unsupported(
        `renaming a label in the default of "${column.name}"`,
        'Drop the default first.',
      )
  }
  for (const [table, users] of Map.groupBy(usersOf(draft, type), ([table]) => table)) {
    checkLabel(draft, table, from)
    const columns = users.map(([, { name }]) => name)
    const inSql = (sql: string): string => withLabelRenamed(sql, columns, from, to)
    for (const column of table.columns)
      if (column.isGenerated) column.default = inSql(column.default ?? '')
    for (const constraint of table.constraints)
      if (constraint.expression !== undefined) constraint.expression = inSql(constraint.expression)
    for (const index of table.indexes) {
      for (const key of index.keys) key.sql = inSql(key.sql)
      if (index.predicate !== null) index.predicate = inSql(index.predicate)
    }
  }
}

/**
 * Renames a label where an expression compares one of the columns with it.
 * @throws SessionError if the constant stands elsewhere, where it may be a label or a text
 */
function withLabelRenamed(sql: string, columns: string[], from: string, to: string): string {
  const text = new StatementText(sql)
  const uses = columns.flatMap((column) => usesIn(text, column))
  if (uses.length === 0) return sql
  const isBetween = (at: number): boolean =>
    text.tokens[at]?.kind === 'string' || /^(?:[=<>!]+|[(,]|in|not|cast)$/.test(text.text(at))
  text.tokens.forEach(({ kind }, at) => {
    if (kind !== 'string' || text.written(at) !== from) return
    let before = at - 1
    while (isBetween(before)) before--
    if (!uses.includes(before) && text.text(before) !== 'enum')
      throw unsupported(
        `renaming the label ${from} in ${sql}`,
        'Drop that check or index first, and add it again afterwards.',
      )
    text.replace(at, at, to)
  })
  return text.toString()
}

export function renameEnum(draft: Draft, type: TableName, name: string): void {
  replaceType(draft, type, { schema: type.schema, name }, enumOf(draft, type))
}
