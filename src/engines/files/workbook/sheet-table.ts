/** Makes one table of staged sheets, whose columns are matched by name. */
import duckdb from '@duckdb/node-bindings'
import { sqlIdentifier, sqlString } from '../../../sql/quoting.ts'
import { nullableStrings, runStatement } from '../../duckdb/raw-database.ts'
import type { TableColumn, TableNotice, TableSettings } from '../../file-tables.ts'
import { matchesInSql } from '../columns/cell-format.ts'
import { roundedNotice } from '../columns/column-notices.ts'
import { findEvidence } from '../columns/find-evidence.ts'
import { MISSING_MARKS } from '../columns/missing-marks.ts'
import { cutsOfType, typeFamily } from '../columns/type-cuts.ts'
import { cellFormats, configuredType, typeColumns } from '../columns/typed-columns.ts'
import { fileError } from '../file-error.ts'
import type { ReadContext, ReadTable, SourceFile } from '../types.ts'
import { cellNotices } from './cell-notices.ts'
import { type Finding, kindOfType, typeOf } from './column-tally.ts'
import type { SheetColumn } from './sheet-survey.ts'
import { stagedCell, type StagedSheet } from './staged-sheet.ts'

interface JoinedColumn {
  readonly name: string
  /** The column in each sheet that has it. */
  readonly parts: Map<StagedSheet, SheetColumn>
}

interface PlannedColumn extends JoinedColumn, TableColumn {
  readonly isTypeSet: boolean
  /** Converts the cells that are texts, in SQL. */
  readonly convert: (text: string) => string
  readonly notices: readonly TableNotice[]
}

type TextReading = Pick<PlannedColumn, 'type' | 'convert' | 'notices'>

/** Excel shows 15 digits, so a smaller change is not one that its user would see. */
const ROUNDING_NOISE = 1e-14

export async function createSheetTable(
  files: readonly SourceFile[],
  sheets: readonly StagedSheet[],
  context: ReadContext,
): Promise<Pick<ReadTable, 'columns' | 'rows' | 'notices'>> {
  const { connection, target } = context
  const joined = joinColumns(sheets)
  const texts = await readTexts(joined, sheets, context)
  const planned = joined.map((column) => planColumn(column, texts.get(column), context.settings))
  if (planned.length === 0)
    throw fileError(
      { file: sheets[0]?.name ?? '' },
      'no row is left.',
      'Lower skip or footer of the table.',
    )
  const keys = [...new Set(files.flatMap(({ partitions }) => Object.keys(partitions)))]
  const columns = [
    ...planned.map(({ name, type }) => ({ name, type })),
    ...keys.map((name) => ({ name, type: 'VARCHAR' })),
  ]
  const notices = [...sheets, ...planned].flatMap(({ notices }) => notices)
  notices.push(...planned.flatMap(differingTypes))
  for (const column of planned)
    for (const [sheet, part] of column.parts) {
      notices.push(...cellNotices(sheet.name, part, column.type, column.isTypeSet))
      if (column.isTypeSet) notices.push(...(await checkSetType(column, sheet, connection)))
    }

  const definitions = columns.map(({ name, type }) => `${sqlIdentifier(name)} ${type}`)
  await runStatement(connection, `CREATE TABLE ${target} (${definitions.join(', ')})`)
  let rows = 0
  for (const [index, sheet] of sheets.entries()) {
    const partitions = keys.map((key) => files[index]?.partitions[key])
    const values = [
      ...planned.map((column) => valueOf(column, sheet)),
      ...partitions.map((value) => (value === undefined ? 'NULL' : sqlString(value))),
    ]
    const sql = `INSERT INTO ${target} SELECT ${values.join(', ')} FROM ${sheet.source}`
    rows += duckdb.rows_changed(await duckdb.query(connection, sql))
  }
  return { columns, rows, notices }
}

/** Reports a column that is text only because its workbooks do not agree on a type. */
function differingTypes({ name, type, parts, isTypeSet }: PlannedColumn): TableNotice[] {
  const isCode = [...parts.values()].some(({ tally }) => tally.has('padded'))
  if (type !== 'VARCHAR' || isTypeSet || isCode) return []
  const [sheet, part] =
    [...parts].find(([, { tally }]) => typeOf([...tally.keys()]) !== 'VARCHAR') ?? []
  if (sheet === undefined || part === undefined) return []
  return [
    {
      kind: 'types-differ',
      message: `Column ${name} is ${typeOf([...part.tally.keys()])} in this sheet, but text in the table, because other workbooks have other cells in it.`,
      nextStep: `Correct those cells, or set types.${name} of the table.`,
      file: sheet.name,
      line: null,
      column: name,
    },
  ]
}

function joinColumns(sheets: readonly StagedSheet[]): JoinedColumn[] {
  const columns = new Map<string, JoinedColumn>()
  for (const sheet of sheets)
    for (const part of sheet.columns) {
      const column = columns.get(part.name.toLowerCase()) ?? { name: part.name, parts: new Map() }
      column.parts.set(sheet, part)
      columns.set(part.name.toLowerCase(), column)
    }
  return [...columns.values()]
}

/** Texts stay texts, unless a setting says how to read them. Then they are read as in CSV. */
function planColumn(
  column: JoinedColumn,
  texts: TextReading | undefined,
  settings: TableSettings,
): PlannedColumn {
  const { name, parts } = column
  const { decimal, dateFormat } = settings
  const findings = [...new Set([...parts.values()].flatMap(({ tally }) => [...tally.keys()]))]
  const isTypeSet = configuredType(name, settings) !== null
  const settled: Finding[] = [
    ...(decimal === undefined ? [] : (['integer', 'number'] as const)),
    ...(dateFormat === undefined ? [] : (['date', 'timestamp'] as const)),
  ]
  if (texts !== undefined) {
    if (isTypeSet) return { ...column, ...texts, isTypeSet }
    const kind = kindOfType(texts.type)
    const type = typeOf(findings.map((finding) => (finding === 'text' ? kind : finding)))
    if (settled.includes(kind) && type !== 'VARCHAR')
      return { ...column, ...texts, type, isTypeSet }
  }
  const isCode = findings.includes('padded') && settings.accept?.includes('leading-zeros') !== true
  const type = isCode ? 'VARCHAR' : typeOf(findings)
  // The only texts in a column of another type are marks for missing values.
  const convert = (text: string): string => (type === 'VARCHAR' ? text : 'NULL')
  return { ...column, type, isTypeSet, convert, notices: [] }
}

/** Reads the texts of all columns that a setting applies to, in one pass over the sheets. */
async function readTexts(
  joined: readonly JoinedColumn[],
  sheets: readonly StagedSheet[],
  { connection, settings }: ReadContext,
): Promise<Map<JoinedColumn, TextReading>> {
  const hasFormat = (settings.decimal ?? settings.dateFormat) !== undefined
  const wanted = joined.filter(
    ({ name, parts }) =>
      configuredType(name, settings) !== null ||
      (hasFormat && [...parts.values()].some(({ tally }) => tally.has('text'))),
  )
  if (wanted.length === 0) return new Map()
  const names = wanted.map((_, at) => `text${at}`)
  const queries = sheets.map((sheet) => {
    const texts = wanted.map(({ parts }) => {
      const part = parts.get(sheet)
      return part === undefined ? 'NULL::VARCHAR' : stagedCell(part.column).text
    })
    return `SELECT ${texts.map((text, at) => `${text} AS ${names[at]}`).join(', ')} FROM ${sheet.source}`
  })
  const source = `(${queries.join(' UNION ALL ')})`
  const evidence = await findEvidence(connection, source, names, cellFormats(settings))
  return new Map(
    wanted.map((column, at) => {
      const { columns, notices } = typeColumns(
        [column.name],
        [evidence[at] ?? null],
        settings,
        null,
      )
      const { type = 'VARCHAR', value = (text: string): string => text } = columns[0] ?? {}
      return [column, { type, convert: value, notices }]
    }),
  )
}

function valueOf({ type, convert, parts }: PlannedColumn, sheet: StagedSheet): string {
  const part = parts.get(sheet)
  if (part === undefined) return 'NULL'
  const { text, value, shown } = stagedCell(part.column)
  const { tally } = part
  if (typeFamily(type) === 'text')
    return `coalesce(${tally.has('padded') ? `${shown}, ` : ''}${value}, ${text})`
  if (!tally.has('text') && !tally.has('mark')) return `CAST(${value} AS ${type})`
  return `coalesce(CAST(${value} AS ${type}), CAST(${convert(text)} AS ${type}))`
}

/**
 * Reports a number that the type from the settings rounds, or a time that it cuts.
 * @throws MeshError ERR_TABLE_FILE for a cell that does not fit it at all
 */
async function checkSetType(
  column: PlannedColumn,
  sheet: StagedSheet,
  connection: duckdb.Connection,
): Promise<TableNotice[]> {
  const { name, type, parts } = column
  const { text, value } = stagedCell(parts.get(sheet)?.column ?? 0)
  const cell = `coalesce(${text}, ${value})`
  const find = async (condition: string): Promise<{ line: number; shown: string } | null> => {
    const sql = `SELECT line, ${cell} FROM ${sheet.source} WHERE ${condition} ORDER BY line LIMIT 1`
    const [[line, shown] = []] = await nullableStrings(await duckdb.query(connection, sql))
    return line === undefined ? null : { line: Number(line), shown: shown?.slice(0, 80) ?? '' }
  }
  const converted = `TRY(${valueOf(column, sheet)})`
  const marks = ['', ...MISSING_MARKS].map(sqlString).join(', ')
  const misfit = await find(`trim(${cell}) NOT IN (${marks}) AND ${converted} IS NULL`)
  if (misfit !== null)
    throw fileError(
      { file: sheet.name, line: misfit.line, column: name },
      `column ${name} has "${misfit.shown}", which is no ${type}.`,
      `Correct the cell, or change types.${name} of the table.`,
    )
  const [timeCut] = typeFamily(type) === 'number' ? [] : cutsOfType(type)
  if (timeCut !== undefined) {
    const cut = await find(matchesInSql(value, timeCut.pattern))
    return cut === null ? [] : [{ ...roundedNotice(name, type), file: sheet.name, line: cut.line }]
  }
  const [before, after] = [value, converted].map((sql) => `TRY_CAST(${sql} AS DOUBLE)`)
  const rounded = await find(`abs(${before} - ${after}) > abs(${before}) * ${ROUNDING_NOISE}`)
  if (rounded === null) return []
  return [
    {
      kind: 'rounded-numbers',
      message: `The type ${type} rounds numbers of column ${name}, such as ${rounded.shown}.`,
      nextStep: `Set types.${name} of the table to one with more digits.`,
      file: sheet.name,
      line: rounded.line,
      column: name,
    },
  ]
}
