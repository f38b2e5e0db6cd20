/** Reads the texts of a column from DuckDB, also those inside its lists and structs. */
import duckdb from '@duckdb/node-bindings'
import { sqlIdentifier } from '../../../sql/quoting.ts'
import { strings } from '../../duckdb/raw-database.ts'
import type { TableColumn, TableNotice } from '../../file-tables.ts'
import type { TableRecord } from '../cache/table-record.ts'
import { configuredType } from '../columns/typed-columns.ts'
import { columnShapes, leavesOf } from '../json/json-types.ts'

/** Runs work on a connection that sees the table. */
export type Connected = <T>(work: (connection: duckdb.Connection) => Promise<T>) => Promise<T>
export type Ask = (sql: string) => Promise<string[][]>

/** The column itself, or a value inside it. */
export interface TextLeaf {
  /** The path for messages, such as `items[].price`. */
  readonly label: string
  /** Returns an SQL FROM item with the texts as `v`, from a row of the table on. */
  readonly from: (firstRow: number) => string
}

export const SHAPE = "translate(v, '123456789', '000000000')"
export const SHAPES_MAX = 2048
export const CHARS_MAX = 100
const VALUES_MAX = 256
/** These doubts already say why a column is text, and every query of the column gets them. */
const OPEN_READING = /^(?:ambiguous|mixed|stray)-/
/** These notices name a cell because of which a column is text. */
const CAUSE = /^(?:stray-text|kept-as-text|stored-as-text|not-converted)$/

export function askOn(connection: duckdb.Connection): Ask {
  return async (sql) => await strings(await duckdb.query(connection, sql))
}

/** Whether a column has text that no setting accounts for. */
export function isUnsetText({ name, type }: TableColumn, record: TableRecord): boolean {
  return type.includes('VARCHAR') && configuredType(name, record.settings) === null
}

/** Whether the reader has a doubt about why the column is text. */
export function hasOpenReading({ name, type }: TableColumn, { notices }: TableRecord): boolean {
  return (
    type === 'VARCHAR' &&
    notices.some(
      ({ column, kind, isDoubt }) => column === name && isDoubt === true && OPEN_READING.test(kind),
    )
  )
}

export function causeOf(label: string, { notices }: TableRecord): TableNotice | undefined {
  return notices.findLast(({ column, kind }) => column === label && CAUSE.test(kind))
}

export async function textLeaves(
  connection: duckdb.Connection,
  table: string,
  { name, type }: TableColumn,
): Promise<TextLeaf[]> {
  const column = `SELECT ${sqlIdentifier(name)} FROM main.${sqlIdentifier(table)}`
  const source = (firstRow: number): string =>
    firstRow === 0 ? `(${column})` : `(${column} WHERE rowid >= ${firstRow})`
  const shapes = type === 'VARCHAR' ? null : await columnShapes(connection, source(0))
  const leavesFrom = (firstRow: number): ReturnType<typeof leavesOf> =>
    shapes?.flatMap((shape) => leavesOf(shape, source(firstRow))) ?? []
  const texts = (cell: string, from: string): string =>
    `(FROM (SELECT ${sqlIdentifier(cell)} AS v FROM ${from}) WHERE v IS NOT NULL)`
  if (shapes === null) return [{ label: name, from: (firstRow) => texts(name, source(firstRow)) }]
  return leavesFrom(0).flatMap((leaf, at) => {
    const from = (firstRow: number): string =>
      texts(leaf.name, (leavesFrom(firstRow)[at] ?? leaf).source)
    return leaf.type === 'VARCHAR' ? [{ label: leaf.label, from }] : []
  })
}

/** Picks some of many different values by their hash, so that the order of rows has no effect. */
export async function sampleOf(
  ask: Ask,
  texts: string,
): Promise<{ readonly counts: Map<string, number>; readonly isWhole: boolean }> {
  const [[distinct] = []] = await ask(`SELECT approx_count_distinct(v) FROM ${texts}`)
  const step = Math.max(1, Math.ceil(Number(distinct) / VALUES_MAX))
  const picked = await ask(
    `SELECT left(v, ${CHARS_MAX}), count(*) FROM ${texts} WHERE hash(v) % ${step} = 0 GROUP BY v LIMIT ${VALUES_MAX * 4}`,
  )
  const counts = new Map(picked.map(([text = '', count]) => [text, Number(count)]))
  return { counts, isWhole: step === 1 }
}
