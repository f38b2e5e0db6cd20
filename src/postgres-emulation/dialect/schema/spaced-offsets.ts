/**
 * DuckDB cannot read a time with a space before its offset, as in `'2024-05-01 10:00:00 +02:00'`.
 * The space can go only where the text is known to be a time, and not data for a column of texts.
 * Only statements in DuckDB's own SQL need this.
 */
import type { EngineObjects } from '../../catalog/engine-objects.ts'
import {
  constantText,
  type Fields,
  findAll,
  lastName,
  listOf,
  unwrap,
} from '../syntax/syntax-tree.ts'
import { StatementText } from '../syntax/statement-text.ts'
import { Draft } from './draft.ts'
import { startOf } from './source.ts'
import { isSameName } from '../../../sql/schema/table.ts'

export const SPACED_OFFSET = /^(\d{4}-\d\d-\d\d[ T][\d:.]+) ([+-]\d\d(?::?\d\d)?)$/

export function hasSpacedOffset(sql: string): boolean {
  return /\d [+-]\d\d(?::?\d\d)?'/.test(sql)
}

export function closeOffsets(sql: string, tree: unknown, objects: EngineObjects): string {
  const [text, draft] = [new StatementText(sql), new Draft(objects)]
  const columns = relationsOf(tree).flatMap((each) => draft.find(draft.nameOf(each))?.columns ?? [])
  const isTime = (name: unknown): boolean => {
    const named = columns.filter((column) => isSameName(column.name, String(name)))
    return named.length > 0 && named.every(({ type }) => /^(?:TIMESTAMP|DATE)/.test(type))
  }
  const close = (value: unknown): void => {
    const [kind, fields] = unwrap(value)
    if (kind === 'List') listOf(fields['items']).forEach(close)
    const [, time, offset] = SPACED_OFFSET.exec(constantText(value) ?? '') ?? []
    const at = startOf(text, fields)
    if (time !== undefined && at >= 0) text.replace(at, at, `'${time}${offset}'`)
  }
  const columnOf = (value: unknown): string => lastName(unwrap(value)[1]['fields'])
  for (const { lexpr, rexpr } of findAll(tree, 'A_Expr')) {
    if (isTime(columnOf(lexpr))) close(rexpr)
    if (isTime(columnOf(rexpr))) close(lexpr)
  }
  for (const { arg, typeName } of findAll(tree, 'TypeCast'))
    if (/^(?:timestamp|date)/.test(lastName((typeName as Fields)['names']))) close(arg)
  for (const { targetList } of findAll(tree, 'UpdateStmt', 'onConflictClause'))
    for (const [, { name, val }] of listOf(targetList).map(unwrap)) if (isTime(name)) close(val)
  for (const { cols, selectStmt } of findAll(tree, 'InsertStmt')) {
    const times = listOf(cols).map((column) => isTime(unwrap(column)[1]['name']))
    for (const row of listOf(unwrap(selectStmt)[1]['valuesLists']))
      listOf(unwrap(row)[1]['items'])
        .filter((_, at) => times[at])
        .forEach(close)
  }
  return text.toString()
}

/** Returns the tables that a statement reads or writes. */
export function relationsOf(tree: unknown): Fields[] {
  return findAll(tree, 'RangeVar', 'relation')
}
