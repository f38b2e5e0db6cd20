/** CREATE, DROP and renaming of indexes. */
import { sqlIdentifier } from '../../../sql/quoting.ts'
import { SessionError } from '../../../postgres-protocol/session-error.ts'
import { type Fields, lastName, listOf, unwrap } from '../syntax/syntax-tree.ts'
import type { ForeignKey } from '../../../sql/schema/foreign-keys.ts'
import { dropDependents, keysTo } from './alter-table.ts'
import { nullsNotDistinct } from './definitions.ts'
import { type Definition, expressionSql } from './expressions.ts'
import { checkCase, type Draft } from './draft.ts'
import { columnOf } from './sequences.ts'
import { findToken, itemEnd, startOf } from './source.ts'
import { createIndex } from './table-sql.ts'
import {
  type Index,
  isSameSet,
  isSameTable,
  qualified,
  type Table,
  type TableName,
} from '../../../sql/schema/table.ts'
import { isBuilt, uniqueKeysOf } from './tables.ts'

/**
 * @param hasUpdated whether the transaction has updated rows, after which DuckDB builds no index
 * @throws SessionError
 */
export function addIndex(definition: Definition, fields: Fields, hasUpdated: boolean): void {
  const { draft, text, table } = definition
  if (fields['nulls_not_distinct'] === true) throw nullsNotDistinct()
  const elements = listOf(fields['indexParams']).map((element) => unwrap(element)[1])
  const labels = elements.map((element) => String(element['name'] ?? 'expr'))
  const name = (fields['idxname'] as string | undefined) ?? draft.chooseName(table, labels, 'idx')
  if ('idxname' in fields) {
    const [owner, other] = findIndex(draft, { schema: table.schema, name }) ?? []
    if (fields['if_not_exists'] === true && draft.isTaken({ schema: table.schema, name }))
      return checkCase(name, other, owner?.quoted)
    draft.checkFree({ schema: table.schema, name })
  }
  // Only a unique index has an effect on answers.
  const sqlOf = (node: unknown, first: number, last: number, isCondition: boolean): string => {
    const written = text.changedFrom(first, last)
    return fields['unique'] === true
      ? expressionSql(definition, node, written, isCondition)
      : `(${written})`
  }
  let start = findToken(text, startOf(text, fields['relation'] as Fields), '(') + 1
  const keys = elements.map((element) => {
    const { name: column, opclass, ordering, nulls_ordering: nulls } = element
    const sql =
      typeof column === 'string'
        ? sqlIdentifier(columnOf(table, column).name)
        : sqlOf(element['expr'], start, text.matching(findToken(text, start, '(')), false)
    start = itemEnd(text, start) + 2
    const isDescending = ordering === 'SORTBY_DESC'
    const unusualNulls = isDescending ? 'LAST' : 'FIRST'
    const suffixes = [
      opclass === undefined ? '' : ` ${lastName(opclass)}`,
      isDescending ? ' DESC' : '',
      nulls === `SORTBY_NULLS_${unusualNulls}` ? ` NULLS ${unusualNulls}` : '',
    ]
    return { sql, suffix: suffixes.join('') }
  })
  const where = findToken(text, start - 1, 'where') + 1
  const index: Index = {
    name,
    isUnique: fields['unique'] === true,
    method: fields['accessMethod'] === 'art' ? 'btree' : String(fields['accessMethod']),
    keys,
    predicate: where === 0 ? null : sqlOf(fields['whereClause'], where, itemEnd(text, where), true),
  }
  table.indexes.push(index)
  if ('idxname' in fields || table.quoted.includes(table.name)) table.quoted.push(name)
  if (!isBuilt(index)) draft.change(table)
  else if (hasUpdated) draft.rebuild(table)
  else draft.change(table, createIndex(table, index))
}

export function findIndex(draft: Draft, wanted: TableName): readonly [Table, Index] | undefined {
  for (const table of draft.tables)
    for (const index of table.indexes)
      if (isSameTable({ schema: table.schema, name: index.name }, wanted)) return [table, index]
  return undefined
}

/** @throws SessionError */
export function dropIndex(draft: Draft, name: TableName, statement: Fields): void {
  const found = findIndex(draft, name)
  if (found === undefined && statement['missing_ok'] === true) return
  if (found === undefined) throw new SessionError('42704', `index "${name.name}" does not exist`)
  const [table, index] = found
  const isBacked = ({ reference }: ForeignKey): boolean =>
    uniqueKeysOf(table).some(({ columns }) => isSameSet(columns, reference.columns))
  // An outline lacks the unique keys that may take the place of the index.
  const isKnown = draft.need(table).outline === undefined
  const backed = index.isUnique && isKnown ? keysTo(draft, table).filter(isBacked) : []
  table.indexes = table.indexes.filter((other) => other !== index)
  const dependents = backed.filter((key) => !isBacked(key))
  dropDependents(draft, dependents, statement, `index ${index.name}`)
  // DuckDB keeps enforcing a dropped index until the commit.
  if (index.isUnique) draft.rebuild(table)
  else draft.change(table, ...(isBuilt(index) ? [`DROP INDEX ${qualified(name)}`] : []))
}
