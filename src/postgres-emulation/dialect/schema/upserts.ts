/**
 * Refuses an `INSERT … ON CONFLICT` of which DuckDB would drop rows. It first keeps one of the new
 * rows for each value of each key, and counts NULLs as equal for that. It also takes a partial or
 * computed index for a plain key.
 */
import { inspect } from 'node:util'
import type { QueryValue } from '../../../query-protocol/core/query-value.ts'
import { sqlIdentifier, sqlString } from '../../../sql/quoting.ts'
import type { StatementText } from '../syntax/statement-text.ts'
import { type Fields, findAll, listOf, unwrap } from '../syntax/syntax-tree.ts'
import { type Draft, unsupported } from './draft.ts'
import { insertedRows } from './identities.ts'
import { columnOf } from './sequences.ts'
import { findToken, startOf } from './source.ts'
import { type Column, columnList, type Table } from '../../../sql/schema/table.ts'
import { keyColumn, uniqueKeysOf } from './tables.ts'

type Key = readonly Column[]

const DROPS_ROWS =
  'ON CONFLICT for several rows that share NULLs in a key, or only one of their keys,'
export const REPEATS_KEY = 'ON CONFLICT DO UPDATE for several rows with one key'
const ALWAYS_NEW = /\b(?:nextval|gen_random_uuid|uuid\w*)\(/

/** Returns the upserts that need a look at their table. One row and one plain key need none. */
export function doubtfulUpserts(tree: unknown): Fields[] {
  return findAll(tree, 'InsertStmt').filter((insert) => {
    if (!('onConflictClause' in insert)) return false
    const target = targetOf(insert)
    return target === undefined || !isPlainTarget(target) || insertedRows(insert)?.length !== 1
  })
}

function targetOf(insert: Fields): Fields | undefined {
  return (insert['onConflictClause'] as Fields)['infer'] as Fields | undefined
}

function isPlainTarget(target: Fields): boolean {
  const elements = listOf(target['indexElems'])
  return !('whereClause' in target) && elements.every((each) => 'name' in unwrap(each)[1])
}

/** @param parameters null while the statement is only described @throws SessionError */
export function checkUpsert(
  text: StatementText,
  insert: Fields,
  draft: Draft,
  parameters: readonly QueryValue[] | null,
): void {
  const table = draft.find(draft.nameOf(insert['relation']))
  if (table === undefined) return
  const named = listOf(insert['cols']).map((each) => String(unwrap(each)[1]['name']))
  const written = named.length > 0 ? named.map((name) => columnOf(table, name)) : table.columns
  const isNew = (column: Column): boolean => ALWAYS_NEW.test(column.default ?? '')
  const keys = keysOf(table, targetOf(insert)).filter((key) =>
    key.every((column) => written.includes(column) || !isNew(column)),
  )
  const rows = insertedRows(insert)
  const isUpdate = (insert['onConflictClause'] as Fields)['action'] === 'ONCONFLICT_UPDATE'
  const isSimple = keys.length < 2 && !keys.flat().some(({ isNullable }) => isNullable)
  if (isSimple && (rows === null || !isUpdate)) return
  if (rows === null) return guardQuery(text, insert, keys, written)
  if (parameters === null && findAll(rows, 'ParamRef').length > 0) return
  const values = rows.map((row, at) =>
    keys.map((key) =>
      key.map((column) => {
        const node = row[written.indexOf(column)]
        if (node !== undefined && unwrap(node)[0] !== 'SetToDefault')
          return valueOf(node, column, parameters ?? [])
        return isNew(column) ? `new ${at}` : column.default
      }),
    ),
  )
  if (keys.some((_, at) => losesRows(values, at)))
    throw unsupported(DROPS_ROWS, 'Insert these rows one by one, or without ON CONFLICT.')
  if (
    isUpdate &&
    keys.length > 0 &&
    new Set(values.map((row) => JSON.stringify(row))).size < rows.length
  )
    throw unsupported(REPEATS_KEY, 'Send one row for each key.')
}

/** Returns the keys on which rows may conflict. @throws SessionError */
function keysOf(table: Table, target: Fields | undefined): Key[] {
  const isPlain =
    target === undefined
      ? table.indexes.every(
          ({ isUnique, predicate, keys }) =>
            !isUnique || (predicate === null && keys.every((key) => keyColumn(key) !== null)),
        )
      : isPlainTarget(target)
  if (!isPlain)
    throw unsupported(
      'ON CONFLICT with a partial or computed unique index',
      'Name the columns of another key, or insert the rows WHERE NOT EXISTS.',
    )
  const lists =
    target !== undefined && 'indexElems' in target
      ? [listOf(target['indexElems']).map((each) => String(unwrap(each)[1]['name']))]
      : uniqueKeysOf(table)
          .filter(({ name }) => target === undefined || name === target['conname'])
          .map(({ columns }) => columns)
  return lists.map((names) => names.map((name) => columnOf(table, name)))
}

/** Returns a text that equal values share; null for a value that is or may be NULL. */
function valueOf(node: unknown, column: Column, parameters: readonly QueryValue[]): string | null {
  const [kind, fields] = unwrap(node)
  if (kind === 'TypeCast') return valueOf(fields['arg'], column, parameters)
  if (kind === 'ParamRef') {
    const value = parameters[Number(fields['number']) - 1] ?? null
    if (value === null) return null
    return typeof value === 'object' ? inspect(value, { maxArrayLength: null }) : String(value)
  }
  if (kind !== 'A_Const') return column.isNullable ? null : `computed ${JSON.stringify(node)}`
  const [constant, content] = unwrap({ ...fields, location: undefined })
  return constant === 'isnull' ? null : String(content[constant] ?? (constant === 'ival' ? 0 : ''))
}

/** Whether two rows share the key `at`, although it has a NULL or their other keys differ. */
function losesRows(rows: ReadonlyArray<ReadonlyArray<Array<string | null>>>, at: number): boolean {
  const seen = new Map<string, string>()
  return rows.some((keys) => {
    const [own, all] = [JSON.stringify(keys[at]), JSON.stringify(keys)]
    const earlier = seen.get(own)
    seen.set(own, all)
    return earlier !== undefined && (earlier !== all || keys[at]?.includes(null) === true)
  })
}

/** Makes the query of an INSERT fail if `losesRows` holds for its result. */
function guardQuery(text: StatementText, insert: Fields, keys: Key[], written: Key): void {
  const valueSql = (column: Column): string => {
    if (written.includes(column)) return sqlIdentifier(column.name)
    return column.default === null ? 'NULL::integer' : '1::integer'
  }
  const count = (columns: Key): string =>
    `(SELECT count(*) FROM (SELECT DISTINCT ${columns.map(valueSql).join(', ')} FROM new_rows) AS d)`
  const losses = keys.flatMap((key) => {
    const hasNull = key.map((column) => `${valueSql(column)} IS NULL`).join(' OR ')
    const grouped = key.map(valueSql).join(', ')
    return [
      `EXISTS (SELECT 1 FROM new_rows WHERE ${hasNull} GROUP BY ${grouped} HAVING count(*) > 1)`,
      ...(keys.length > 1 ? [`${count(key)} < ${count(keys.flat())}`] : []),
    ]
  })
  const failure = `error(${sqlString(unsupported(DROPS_ROWS, '').message)})`
  const names = columnList(written.map(({ name }) => name))
  const conflict = startOf(text, insert['onConflictClause'] as Fields)
  text.before(queryStart(text, insert), `WITH new_rows (${names}) AS MATERIALIZED (`)
  text.before(
    conflict,
    `) SELECT * FROM new_rows WHERE CASE WHEN ${losses.join(' OR ')} THEN ${failure} ELSE true END `,
  )
}

function queryStart(text: StatementText, insert: Fields): number {
  const table = startOf(text, insert['relation'] as Fields)
  const from = 'cols' in insert ? text.matching(findToken(text, table, '(')) + 1 : table + 1
  return text.tokens.findIndex(
    (token, at) =>
      at >= from && token.kind !== 'name' && /^(?:select|with|table|\()$/.test(token.text),
  )
}
