/** Reads the cells of text columns from DuckDB, and writes the SQL that converts them. */
import { appendFile } from 'node:fs/promises'
import { join } from 'node:path'
import duckdb from '@duckdb/node-bindings'
import { sqlIdentifier, sqlString } from '../../../sql/quoting.ts'
import { streamStrings, strings } from '../../duckdb/raw-database.ts'
import type { TableColumn, TableSettings } from '../../file-tables.ts'
import { isMissingMark } from '../columns/missing-marks.ts'
import { sqlPath } from '../sql-path.ts'
import type { ReadContext } from '../types.ts'
import { keyOf } from './cell-readings.ts'
import { type ColumnCounts, countCell, readingsOf } from './column-conversion.ts'
import type { ColumnVerdict } from './column-verdict.ts'

export const SAMPLE_ROWS = 2048
const SAMPLE_CELLS = 32
const SAMPLE_CHARS = 101
/** So few different cells say nothing about the others, such as `pending` above amounts. */
const TELLING_CELLS_MIN = 4

/**
 * Returns the columns whose first rows allow that they hold numbers or dates. The others are
 * ordinary text, and are not read again.
 * @param source an SQL FROM item that begins with the first rows of the table
 */
export async function mayHoldValues(
  names: readonly string[],
  source: string,
  { connection, settings }: ReadContext,
): Promise<string[]> {
  if (names.length === 0) return []
  const cells = names.map((name) => `left(${sqlIdentifier(name)}, ${SAMPLE_CHARS})`)
  const sql = `SELECT place, to_json(min_by(v, hash(v), ${SAMPLE_CELLS}))::VARCHAR
    FROM (SELECT DISTINCT unnest(range(${names.length})) AS place, unnest([${cells.join(', ')}]) AS v
      FROM (FROM ${source} LIMIT ${SAMPLE_ROWS})) WHERE v IS NOT NULL GROUP BY ALL`
  const found = await strings(await duckdb.query(connection, sql))
  const texts = found.filter(([, sample = '']) =>
    isOrdinary(JSON.parse(sample) as string[], settings),
  )
  const ordinary = new Set(texts.map(([at]) => Number(at)))
  return names.filter((_, at) => !ordinary.has(at))
}

function isOrdinary(sample: readonly string[], settings: TableSettings): boolean {
  const cells = sample.filter((cell) => cell.trim() !== '' && !isMissingMark(cell))
  if (cells.length < TELLING_CELLS_MIN) return false
  if (cells.every((cell) => /^\d+$/.test(cell)) && cells.some((cell) => /^0\d/.test(cell)))
    return true
  // The names of months in all languages take a while to load, so try the cheaper test first.
  const figures = cells.filter((cell) => /\p{Nd}|^(?:true|false)$/iu.test(cell))
  const areFew = (some: readonly string[]): boolean => some.length * 4 < cells.length
  return areFew(figures) || areFew(figures.filter((cell) => readingsOf(cell, settings).length > 0))
}

/**
 * Adds the cells of a column to its counts, in an order that is the same at all nodes. While all
 * have a reading, it also writes their values for `convertedRows`.
 */
export async function countColumn(
  counts: ColumnCounts,
  at: number,
  name: string,
  { connection, target, settings, scratchDir, signal }: ReadContext,
): Promise<void> {
  const cell = sqlIdentifier(name)
  const sql = `SELECT to_json(list_value(${cell}))::VARCHAR, count(*)::VARCHAR FROM ${target}
    WHERE ${cell} IS NOT NULL GROUP BY ${cell} ORDER BY hash(${cell}), ${cell}`
  await appendFile(valuesPath(scratchDir, at), '')
  for await (const chunk of streamStrings(connection, sql)) {
    signal.throwIfAborted()
    const lines = chunk.map(([json, rows]) => {
      const [text = ''] = JSON.parse(String(json)) as string[]
      const readings = countCell(counts, text, Number(rows), settings)
      const value = readings[0]?.value
      if (readings.every((reading) => reading.value === value)) return { text, value }
      return { text, open: Object.fromEntries(readings.map((one) => [keyOf(one), one.value])) }
    })
    if (counts.rows.misfits > 0) continue
    await appendFile(
      valuesPath(scratchDir, at),
      lines.map((line) => `${JSON.stringify(line)}\n`).join(''),
    )
  }
}

function valuesPath(scratchDir: string, at: number): string {
  return join(scratchDir, `converted-${at}.jsonl`)
}

/** Returns a query of the rows in their order. A cell that its file of values lacks fails it. */
export function convertedRows(
  columns: readonly TableColumn[],
  verdicts: ReadonlyMap<string, ColumnVerdict>,
  { target, scratchDir }: ReadContext,
): string {
  const joins: string[] = []
  const values = columns.map(({ name }, at) => {
    const { converted } = verdicts.get(name) ?? {}
    if (converted === undefined) return `t.c${at} AS ${sqlIdentifier(name)}`
    joins.push(`LEFT JOIN read_ndjson(${sqlPath(valuesPath(scratchDir, at))}, hive_partitioning = false,
      columns = {text: 'VARCHAR', value: 'VARCHAR', open: 'MAP(VARCHAR, VARCHAR)'}) v${at} ON v${at}.text = t.c${at}`)
    const value = `coalesce(v${at}.value, v${at}.open[${sqlString(converted.key)}])`
    return `CASE WHEN t.c${at} IS DISTINCT FROM v${at}.text THEN error('a cell was not converted')
      ELSE CAST(${value} AS ${converted.type}) END AS ${sqlIdentifier(name)}`
  })
  return `SELECT ${values.join(', ')} FROM (SELECT row_number() OVER (), * FROM ${target})
    t(place, ${columns.map((_, at) => `c${at}`).join(', ')}) ${joins.join(' ')} ORDER BY t.place`
}
