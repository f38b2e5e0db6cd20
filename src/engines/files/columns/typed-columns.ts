/** Gives text columns the types of a table, and says how their cells convert. */
import { isYearFirst } from '../../../sql/exact-text.ts'
import type { TableColumn, TableNotice, TableSettings } from '../../file-tables.ts'
import { type CellFormat, type DecimalSign, fits, matchesInSql, surelyFits } from './cell-format.ts'
import { cellFormats, isMissing } from './cell-formats.ts'
import type { ColumnEvidence, ColumnFacts } from './column-evidence.ts'
import {
  assumedNotice,
  assumedSignNotice,
  bracketsNotice,
  marksNotices,
  oneAnswerNotice,
  openNotice,
  roundedNotice,
  textNotices,
  twinsNotices,
  zoneNotices,
} from './column-notices.ts'
import { chooseReading, type ReadingHints, revealedSign } from './column-readings.ts'
import { INSTANT } from './date-formats.ts'
import { exactList } from './exact-lists.ts'
import { withPlainMinusSql } from './minus-signs.ts'
import { DECIMAL_DIGITS_MAX, NUMBER_FORMATS } from './number-formats.ts'
import { cutsOfType, isFloating, OPEN_NUMBER, typeFamily } from './type-cuts.ts'

export { cellFormats } from './cell-formats.ts'

export interface TypedColumn extends TableColumn {
  /** Converts a text cell to the column's type, in SQL. */
  readonly value: (cell: string) => string
}

export interface TypedColumns {
  readonly columns: readonly TypedColumn[]
  readonly notices: readonly TableNotice[]
}

interface Typing {
  readonly column: TypedColumn
  readonly notices: readonly TableNotice[]
}

/** A column before it has a type. */
interface FoundColumn {
  readonly name: string
  readonly facts: ColumnFacts | null
  /** The formats that all values fit, in order of preference. */
  readonly fitting: readonly CellFormat[]
}

/**
 * Gives each column its type, and reports what was assumed and why a column stays text.
 * @param usual the decimal sign to assume when no cell reveals one
 */
export function typeColumns(
  names: readonly string[],
  evidence: readonly ColumnEvidence[],
  settings: TableSettings,
  usual: DecimalSign | null,
): TypedColumns {
  const formats = cellFormats(settings)
  const found = names.map((name, index): FoundColumn => {
    const facts = evidence[index] ?? null
    const ids = new Set(facts?.formats)
    const isTooLong = facts !== null && facts.whole + facts.scale > DECIMAL_DIGITS_MAX
    const fitting = formats.filter(
      ({ id, type }) => ids.has(id) && !(isTooLong && type === 'DECIMAL'),
    )
    return { name, facts, fitting }
  })
  const signs = new Set(found.flatMap(({ fitting }) => revealedSign(fitting) ?? []))
  const [sign = usual] = signs.size === 1 ? signs : []
  const isSignDisputed = signs.size === 0 && found.some((column) => disputesSign(column, sign))
  const typings = found.map((column) => {
    const hints = {
      settings,
      sign,
      hasOpenFile: column.facts?.hasOpenFile === true,
      isSignDisputed,
      isSignRevealed: signs.size === 1,
      isPadded: (column.facts?.paddedScale ?? 0) > 0,
    }
    const type = configuredType(column.name, settings)
    return type === null ? inferred(column, hints) : configured(column, type, hints, formats)
  })
  return {
    columns: typings.map(({ column }) => column),
    notices: typings.flatMap(({ notices }) => notices),
  }
}

/** Whether a column would reveal another decimal sign, had a few cells not made it text. */
function disputesSign({ facts }: FoundColumn, sign: DecimalSign | null): boolean {
  if (facts === null || facts.examples.misfit === null || facts.figures <= facts.words) return false
  const { first } = facts.examples
  const signs = first.map((cell) => revealedSign(NUMBER_FORMATS.filter((one) => fits(one, cell))))
  return signs.filter((other) => other !== null && other !== sign).length * 2 > first.length
}

/** The type that the settings give a column; null when they name none. */
export function configuredType(name: string, { types = {} }: TableSettings): string | null {
  const key = name.toLowerCase()
  return Object.entries(types).find(([column]) => column.toLowerCase() === key)?.[1] ?? null
}

function asText(name: string, notices: readonly TableNotice[], type = 'VARCHAR'): Typing {
  return { column: { name, type, value: (cell) => cell }, notices }
}

function inferred({ name, facts, fitting }: FoundColumn, hints: ReadingHints): Typing {
  if (facts === null) return asText(name, [])
  const answer = /^only (.+)/.exec(fitting[0]?.id ?? '')?.[1]
  if (answer !== undefined) return asText(name, [oneAnswerNotice(name, answer)])
  const { format, question, isGuess } = chooseReading(fitting, hints)
  if (format === null) return asText(name, textNotices(name, facts))
  if (question !== null && isGuess) return asText(name, [openNotice(name, question)])
  if (facts.bracketed > 0 && facts.bracketed === facts.figures)
    return asText(name, [bracketsNotice(name)])
  const type =
    format.type === 'DECIMAL' ? `DECIMAL(${DECIMAL_DIGITS_MAX},${facts.scale})` : format.type
  return {
    column: converted(
      name,
      type,
      facts.marks,
      facts.hasOtherMinus ? signed(format.value) : format.value,
    ),
    notices: [
      ...(question === null ? [] : [assumedNotice(name, question, format)]),
      ...twinsNotices(name, facts),
      ...zoneNotices(name, facts, format),
      ...marksNotices(name, facts.marks),
    ],
  }
}

function signed(value: TypedColumn['value']): TypedColumn['value'] {
  return (cell) => value(withPlainMinusSql(cell))
}

function converted(
  name: string,
  type: string,
  marks: readonly string[],
  value: TypedColumn['value'],
): TypedColumn {
  const cast = (cell: string): string => `CAST(${exactList(value(cell), type)} AS ${type})`
  return {
    name,
    type,
    value: (cell) =>
      marks.length === 0
        ? cast(cell)
        : `CASE WHEN NOT ${isMissing(cell, marks)} THEN ${cast(cell)} END`,
  }
}

/** A type from the settings says what the values are, but not how they are written. */
function configured(
  { name, facts, fitting }: FoundColumn,
  type: string,
  hints: ReadingHints,
  formats: readonly CellFormat[],
): Typing {
  const family = typeFamily(type)
  if (family === 'text') return asText(name, [], type)
  if (facts === null) return { column: converted(name, type, [], (cell) => cell), notices: [] }
  const akin = fitting.filter((format) => typeFamily(format.type) === family)
  const { format, question } = chooseReading(
    akin.length > 0 ? [...akin, ...fitting.filter(({ id }) => id === 'three decimals')] : fitting,
    hints,
  )
  const sign = format?.decimal ?? hints.settings.decimal ?? hints.sign
  const value =
    format === null || format === INSTANT
      ? convertEach(formats, type, sign, hints.settings.dateFormat)
      : format.value
  const isSigned = family === 'number' && (facts.hasOtherMinus || fitting.length === 0)
  const isSignAssumed =
    family === 'number' &&
    format === null &&
    hints.settings.decimal === undefined &&
    leavesSignOpen(facts, sign ?? '.')
  const isCut =
    cutsOfType(type).some(
      ({ id, decimal }) =>
        facts.cuts.includes(id) && (decimal === undefined || decimal === (sign ?? '.')),
    ) ||
    (isFloating(type) && akin.length > 0 && akin.every((other) => other.type !== 'DOUBLE'))
  return {
    column: converted(name, type, facts.marks, isSigned ? signed(value) : value),
    notices: [
      ...(format === null || question === null || question === 'code'
        ? []
        : [assumedNotice(name, question, format)]),
      ...(isSignAssumed ? [assumedSignNotice(name, sign ?? '.')] : []),
      ...zoneNotices(name, facts, format),
      ...(isCut ? [roundedNotice(name, type)] : []),
      ...marksNotices(name, facts.marks),
    ],
  }
}

/** Whether a number has two readings, and none of the first cells proves the decimal sign. */
function leavesSignOpen({ cuts, examples }: ColumnFacts, sign: DecimalSign): boolean {
  const proof = new RegExp(`[${sign}](?![0-9]{3}(?![0-9]))|(?:^[-+]?0|[0-9]{4})[${sign}]`)
  return cuts.includes(OPEN_NUMBER.id) && !examples.first.some((cell) => proof.test(cell))
}

/**
 * Converts each cell by the format that it fits, for a column that no format fits as a whole. A
 * plus sign before a number is dropped, and a time with an offset becomes one in UTC.
 */
function convertEach(
  formats: readonly CellFormat[],
  type: string,
  sign: DecimalSign | null,
  dateFormat: string | undefined,
): TypedColumn['value'] {
  const family = typeFamily(type)
  const numbers = formats.filter(
    ({ decimal, isCut }) => family === 'number' && decimal === sign && isCut !== true,
  )
  const dates = formats.filter(({ date }) => date !== undefined && date === dateFormat)
  const hasInstants = family === 'date' && type.toUpperCase() !== 'DATE'
  return (cell) => {
    const unsigned = `ltrim(${cell}, ' +')`
    const zoned = `${cell} ~ '.*:[0-9.]+(Z| UTC| ?[-+][0-9:]+) *'`
    const choices = [
      ...numbers.map(
        ({ pattern, value }) => `WHEN ${matchesInSql(unsigned, pattern)} THEN ${value(unsigned)}`,
      ),
      ...dates.map(
        (format) => `WHEN ${surelyFits(format, cell)} THEN CAST(${format.value(cell)} AS VARCHAR)`,
      ),
      // The brackets make the cast fail, where it would take a day for the year.
      ...(family === 'date'
        ? [`WHEN NOT ${isYearFirst(cell, type)} THEN '<' || ${cell} || '>'`]
        : []),
      ...(hasInstants ? [`WHEN ${zoned} THEN ${inUtc(INSTANT.value(cell))}`] : []),
    ]
    return choices.length === 0 ? cell : `CASE ${choices.join(' ')} ELSE ${cell} END`
  }
}

/** DuckDB's cast to TIMESTAMP would drop the offset. This keeps any digits beyond microseconds. */
function inUtc(instant: string): string {
  const seconds = `CAST(regexp_replace(${instant}, '[.][0-9]+', '') AS TIMESTAMPTZ) AT TIME ZONE 'UTC'`
  return `CAST(${seconds} AS VARCHAR) || regexp_extract(${instant}, '[.][0-9]+') || 'Z'`
}
