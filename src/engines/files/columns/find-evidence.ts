/** Finds the evidence of text columns from all their rows. */
import duckdb from '@duckdb/node-bindings'
import { nullableStrings, streamStrings } from '../../duckdb/raw-database.ts'
import { sqlIdentifier } from '../../../sql/quoting.ts'
import { type CellFormat, surelyFits } from './cell-format.ts'
import { cellFormats, isMissing, unpadded } from './cell-formats.ts'
import type { ColumnEvidence } from './column-evidence.ts'
import { CellKind, ColumnSurvey } from './column-survey.ts'

/** The size of one DuckDB chunk. */
const SAMPLE_ROWS = 2048
/** Planning a scan costs as much for each column as surveying so many of its cells does. */
const WIDE_SAMPLE_ROWS = 20_000
const NARROW_COLUMNS_MAX = 24
/** The time to plan a scan grows faster than the number of its columns. */
const SCAN_COLUMNS_MAX = 100
/** With more columns, scans would read the source too often. */
const SCANNED_COLUMNS_MAX = 500
/** A scan returns so many cells of a column that SQL does not recognise. */
const NEWS_MAX = 100
const SCANS_MAX = 3

interface OpenColumn {
  readonly cell: string
  readonly survey: ColumnSurvey
}

type Cells = ReadonlyArray<string | null>

/** Finds the evidence of each column; see `scanColumns`. */
export async function findEvidence(
  ...scan: Parameters<typeof scanColumns>
): Promise<readonly ColumnEvidence[]> {
  return (await scanColumns(...scan)).evidence
}

/**
 * Finds the evidence of each column. A short or a wide source takes one query. In a long one, the
 * first rows rule out most formats, and DuckDB then looks for cells that differ from them.
 * @param source a table or a table function in SQL, whose columns are all VARCHAR
 */
export async function scanColumns(
  connection: duckdb.Connection,
  source: string,
  names: readonly string[],
  formats: readonly CellFormat[] = cellFormats({}),
): Promise<{ readonly evidence: readonly ColumnEvidence[]; readonly rows: number }> {
  const columns = openColumns(names, formats)
  const query = `SELECT ${asJson(columns)} FROM ${source}`
  const limit = columns.length > NARROW_COLUMNS_MAX ? WIDE_SAMPLE_ROWS : SAMPLE_ROWS
  const isSampled = columns.length <= SCANNED_COLUMNS_MAX
  let rows = 0
  for await (const chunk of streamStrings(
    connection,
    isSampled ? `${query} LIMIT ${limit}` : query,
  )) {
    for (const [row] of chunk) addRow(columns, row)
    rows += chunk.length
  }
  if (isSampled && rows === limit) {
    for (const { survey } of columns) survey.forgetCounts()
    for (let at = 0; at < columns.length; at += SCAN_COLUMNS_MAX)
      rows = await scanAll(connection, source, columns.slice(at, at + SCAN_COLUMNS_MAX), SCANS_MAX)
  }
  await checkInEngine(connection, source, columns)
  await findTwins(connection, source, columns)
  return { rows, evidence: columns.map(({ survey }) => survey.evidence) }
}

/**
 * Finds the evidence of each group of rows in one query.
 * @param group SQL for the value that the rows of a group share
 * @param formats built-in formats only
 */
export async function findGroupEvidence(
  connection: duckdb.Connection,
  source: string,
  group: string,
  names: readonly string[],
  formats: readonly CellFormat[],
): Promise<Array<readonly ColumnEvidence[]>> {
  const query = `SELECT ${group}, ${asJson(openColumns(names, formats))} FROM ${source}`
  const groups = new Map<string | null, readonly OpenColumn[]>()
  for await (const chunk of streamStrings(connection, query))
    for (const [key = null, row] of chunk) {
      const columns = groups.get(key) ?? openColumns(names, formats)
      groups.set(key, columns)
      addRow(columns, row)
    }
  return Array.from(groups.values(), (columns) => columns.map(({ survey }) => survey.evidence))
}

function openColumns(names: readonly string[], formats: readonly CellFormat[]): OpenColumn[] {
  return names.map((name) => ({ cell: sqlIdentifier(name), survey: new ColumnSurvey(formats) }))
}

/** A row comes out of DuckDB much faster as one JSON text than cell by cell. */
function asJson(columns: readonly OpenColumn[]): string {
  return `CAST(to_json([${columns.map(({ cell }) => cell).join(', ')}]) AS VARCHAR)`
}

function addRow(columns: readonly OpenColumn[], json: Cells[number] | undefined): void {
  const cells = JSON.parse(json ?? '[]') as Cells
  cells.forEach((cell, index) => {
    if (cell !== null) columns[index]?.survey.add(cell)
  })
}

async function queryTexts(connection: duckdb.Connection, sql: string): Promise<Cells[]> {
  return nullableStrings(await duckdb.query(connection, sql))
}

/** Has DuckDB count the cells that teach nothing, adds the others, and counts the rows. */
async function scanAll(
  connection: duckdb.Connection,
  source: string,
  columns: readonly OpenColumn[],
  scansLeft: number,
): Promise<number> {
  const kinds = columns.map(({ cell, survey }) => survey.kindSql(cell))
  const cells = columns.map(
    ({ cell }, at) =>
      `${cell} AS v${at}, ${unpadded(cell)} AS "bare ${at}", ${kinds[at]} AS "kind ${at}"`,
  )
  const totals = columns.flatMap(({ survey }, at) => {
    // The cost of FILTER clauses grows with the square of the number of columns.
    const of = (kind: number, value = `v${at}`): string =>
      `CASE WHEN "kind ${at}" = ${kind} THEN ${value} END`
    const digits = survey.digitsSql(`"bare ${at}"`)?.map((sql) => of(CellKind.figure, sql))
    return [
      `CAST(to_json(max(${of(CellKind.news)}, ${NEWS_MAX})) AS VARCHAR)`,
      `count(${of(CellKind.figure, '1')})`,
      survey.mayBeWord ? `count(${of(CellKind.word, '1')})` : '0',
      ...(digits === undefined
        ? ['0', '0', '0', 'NULL::BIGINT']
        : [...digits.map((sql) => `max(${sql})`), `min(${digits[1]})`]),
    ]
  })
  const [[rows, ...answers] = []] = await queryTexts(
    connection,
    `SELECT count(*), ${totals.join(', ')} FROM (SELECT ${cells.join(', ')} FROM ${source})`,
  )
  const changed: OpenColumn[] = []
  const unread: Array<OpenColumn & { readonly kind: string }> = []
  const each = totals.length / columns.length
  columns.forEach((column, at) => {
    const { cell, survey } = column
    const [found, figures, words, whole, scale, padded, least] = answers.slice(each * at)
    const news = (JSON.parse(found ?? 'null') as string[] | null) ?? []
    const isAll = news.length < NEWS_MAX
    for (const value of news) survey.add(value, isAll ? 1 : 0)
    const kind = kinds[at] ?? ''
    if (!isAll && scansLeft > 1 && survey.kindSql(cell) !== kind) {
      changed.push(column)
      return
    }
    if (!isAll) unread.push({ ...column, kind })
    survey.addTotals({
      figures: Number(figures),
      words: Number(words),
      whole: Number(whole),
      scale: Number(scale),
      paddedScale: Number(padded),
      leastScale: Number(least ?? Infinity),
    })
  })
  if (changed.length > 0) await scanAll(connection, source, changed, scansLeft - 1)
  if (unread.length > 0) await addNews(connection, source, unread)
  return Number(rows)
}

/** Adds all cells that SQL does not recognise, such as numbers with many digits. */
async function addNews(
  connection: duckdb.Connection,
  source: string,
  columns: ReadonlyArray<OpenColumn & { readonly kind: string }>,
): Promise<void> {
  const news = columns.map(
    ({ cell, kind }) => `CASE WHEN ${kind} = ${CellKind.news} THEN ${cell} END`,
  )
  const query = `SELECT CAST(to_json(news) AS VARCHAR)
    FROM (SELECT [${news.join(', ')}] AS news FROM ${source}) WHERE list_count(news) > 0`
  for await (const chunk of streamStrings(connection, query))
    for (const [row] of chunk) addRow(columns, row)
}

/** Looks for numbers such as 1.1 and 1.10, in the few columns whose digits allow them. */
async function findTwins(
  connection: duckdb.Connection,
  source: string,
  columns: readonly OpenColumn[],
): Promise<void> {
  const open = columns.filter(({ survey }) => survey.mayHaveTwins)
  if (open.length === 0) return
  const found = await queryTexts(
    connection,
    `SELECT place, min(least), arg_min(most, least) FROM (
       SELECT place, min(v) AS least, max(v) AS most FROM (
         SELECT unnest(range(${open.length})) AS place,
           unnest([${open.map(({ cell }) => unpadded(cell)).join(', ')}]) AS v FROM ${source})
       WHERE regexp_matches(v, '[.,][0-9]') GROUP BY place, rtrim(v, '0)'))
     WHERE least <> most GROUP BY place`,
  )
  for (const [place, ...twins] of found) open[Number(place)]?.survey.addTwins(twins.map(String))
}

/** Rules out the formats from the settings that some cell does not fit. */
async function checkInEngine(
  connection: duckdb.Connection,
  source: string,
  columns: readonly OpenColumn[],
): Promise<void> {
  for (const format of new Set(columns.flatMap(({ survey }) => survey.unchecked))) {
    const open = columns.filter(({ survey }) => survey.unchecked.includes(format))
    const misfits = await queryTexts(
      connection,
      `SELECT DISTINCT place FROM (
         SELECT unnest(range(${open.length})) AS place,
           unnest([${open.map(({ cell }) => cell).join(', ')}]) AS v FROM ${source})
       WHERE NOT ${isMissing('v')} AND NOT ${surelyFits(format, 'v')}`,
    )
    for (const [place] of misfits) open[Number(place)]?.survey.ruleOut(format)
  }
}
