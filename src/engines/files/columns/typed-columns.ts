/** Gives text columns the types of a table, and says how their cells convert. */
import type { TableColumn, TableNotice, TableSettings } from '../../file-tables.ts'
import { sqlString } from '../../../sql/quoting.ts'
import {
  CELL_FORMATS,
  type CellFormat,
  type DecimalSign,
  formatsOfDate,
  isMissing,
} from './cell-formats.ts'
import { chooseFormats, type ColumnDoubt, type ColumnEvidence } from './column-evidence.ts'

export interface TypedColumn extends TableColumn {
  /** Converts a text cell to the column's type, in SQL. */
  readonly value: (cell: string) => string
}

export interface TypedColumns {
  readonly columns: readonly TypedColumn[]
  readonly notices: readonly TableNotice[]
}

/** All formats of cells that a table with these settings may have. */
export function cellFormats({ dateFormat }: TableSettings): readonly CellFormat[] {
  return dateFormat === undefined || CELL_FORMATS.some(({ id }) => id === `date ${dateFormat}`)
    ? CELL_FORMATS
    : [...CELL_FORMATS, ...formatsOfDate(dateFormat)]
}

/**
 * Gives each column its type, and reports the columns that stay text because of an ambiguity that a
 * setting would resolve.
 * @param usual the decimal sign to assume when no cell reveals one
 */
export function typeColumns(
  names: readonly string[],
  evidence: readonly ColumnEvidence[],
  settings: TableSettings,
  usual: DecimalSign | null,
): TypedColumns {
  const formats = cellFormats(settings)
  const choices = chooseFormats(evidence, formats, settings, usual)
  const notices: TableNotice[] = []
  const columns = names.map((name, index): TypedColumn => {
    const { format = null, doubt = null } = choices[index] ?? {}
    const configured = Object.entries(settings.types ?? {}).find(
      ([column]) => column.toLowerCase() === name.toLowerCase(),
    )?.[1]
    if (configured !== undefined) {
      const found = evidence[index] ?? null
      const fitting = formats.filter(({ id }) => found?.includes(id))
      const { value = null } = fitting.find(({ type }) => type === configured) ?? format ?? {}
      const isMixed = found?.length === 0
      return forcedColumn(name, configured, isMixed ? convertEach(formats, settings, usual) : value)
    }
    if (doubt !== null)
      notices.push({ ...DOUBTS[doubt](name), file: null, line: null, column: name })
    return format === null
      ? { name, type: 'VARCHAR', value: (cell) => cell }
      : {
          name,
          type: format.type,
          value: (cell) => `CAST(${format.value(cell)} AS ${format.type})`,
        }
  })
  return { columns, notices }
}

const DOUBTS: Readonly<
  Record<ColumnDoubt, (column: string) => Pick<TableNotice, 'kind' | 'message' | 'nextStep'>>
> = {
  dates: (column) => ({
    kind: 'ambiguous-dates',
    message: `Column ${column} stays text: its dates may have the day or the month first.`,
    nextStep: 'Set dateFormat of the table, for example to %d/%m/%Y or %m/%d/%Y.',
  }),
  numbers: (column) => ({
    kind: 'ambiguous-numbers',
    message: `Column ${column} stays text: 1.234 or 1,234 may have three decimals or be thousands.`,
    nextStep: 'Set decimal of the table to the sign before the decimals: . or ,',
  }),
}

/** @param value converts a cell; null when a plain cast is enough */
function forcedColumn(name: string, type: string, value: TypedColumn['value'] | null): TypedColumn {
  const isText = type.toUpperCase() === 'VARCHAR'
  return {
    name,
    type,
    value: (cell) => (isText ? cell : `CAST(${value?.(cell) ?? cell} AS ${type})`),
  }
}

/**
 * Converts each cell by the format that it fits, for a column that no format fits as a whole.
 * `NULL` and `\N` become null, and a plus sign before a number is dropped.
 */
function convertEach(
  formats: readonly CellFormat[],
  { decimal, dateFormat }: TableSettings,
  usual: DecimalSign | null,
): TypedColumn['value'] {
  const sign = decimal ?? usual
  const dates = [`date ${dateFormat}`, `timestamp ${dateFormat}`]
  const numbers = formats.filter((format) => sign !== null && format.decimal === sign)
  return (cell) => {
    const unsigned = `ltrim(${cell}, ' +')`
    const choices = [
      `WHEN ${isMissing(cell)} THEN NULL`,
      ...numbers.map(({ pattern, value }) => when(unsigned, pattern, value(unsigned))),
      ...formats
        .filter(({ id }) => dates.includes(id))
        .map(({ pattern, check, value }) =>
          when(cell, pattern, `CAST(${value(cell)} AS VARCHAR)`, check?.(cell)),
        ),
    ]
    return `CASE ${choices.join(' ')} ELSE ${cell} END`
  }
}

function when(cell: string, pattern: string, value: string, check = 'true'): string {
  return `WHEN regexp_full_match(${cell}, ${sqlString(pattern)}) AND ${check} THEN ${value}`
}
