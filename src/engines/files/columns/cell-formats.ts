/**
 * The formats in which text cells write numbers, dates, times and booleans. A column converts only
 * when all its cells fit one format, so that no value changes its meaning and no identifier loses
 * digits.
 */
import { sqlString } from '../../../sql/quoting.ts'
import type { TableSettings } from '../../file-tables.ts'
import { type CellFormat, padded } from './cell-format.ts'
import { DATE_FORMATS, formatsOfSetting, TEXTS_LIKE_DATES } from './date-formats.ts'
import { cutsOfType, MISREAD_ZONE, OPEN_NUMBER, typeFamily } from './type-cuts.ts'
import { MISSING_MARKS } from './missing-marks.ts'
import { NUMBER_FORMATS, TEXTS_LIKE_NUMBERS } from './number-formats.ts'

export type { CellFormat, DecimalSign } from './cell-format.ts'

/** Whether a cell is blank or one of the marks for a missing value, in SQL. */
export function isMissing(cell: string, marks: readonly string[] = ['', ...MISSING_MARKS]): string {
  return isOneOf(unpadded(cell), marks)
}

/** Removes the spaces around a cell, in SQL. */
export function unpadded(cell: string): string {
  // Trimming costs more than the rest of a conversion.
  const isPadded = `starts_with(${cell}, ' ') OR ends_with(${cell}, ' ')`
  return `CASE WHEN ${isPadded} THEN trim(${cell}, ' ') ELSE ${cell} END`
}

/** DuckDB plans a long IN list as a join, which is slow when each of many columns has one. */
export function isOneOf(cell: string, texts: readonly string[]): string {
  return `list_contains([${texts.map(sqlString).join(', ')}], ${cell})`
}

/** Spells each word in lower case, in upper case, and capitalised. */
const spellings = (...words: readonly string[]): string[] =>
  words.flatMap((word) => [
    word,
    word.toUpperCase(),
    word.slice(0, 1).toUpperCase() + word.slice(1),
  ])

const BOOLEANS: readonly CellFormat[] = [
  ['true', 'false'],
  ['yes', 'no'],
  ['t', 'f'],
].map(([yes = '', no = '']) => ({
  id: `${yes}/${no}`,
  type: 'BOOLEAN',
  pattern: padded(spellings(yes, no).join('|')),
  value: (cell) => `(lower(trim(${cell})) = '${yes}')`,
  within: [],
  mayBeWord: true,
}))

/** A column with only one of the two answers stays text: `NO` may mean Norway. */
const ONE_ANSWER: readonly CellFormat[] = ['yes', 'no', 't', 'f'].map((word) => ({
  id: `only ${word}`,
  type: 'VARCHAR',
  pattern: padded(spellings(word).join('|')),
  value: (cell) => cell,
  within: [word.length === 1 ? 't/f' : 'yes/no'],
  mayBeWord: true,
}))

/** The formats of values, in order of preference. */
export const CELL_FORMATS: readonly CellFormat[] = [
  ...NUMBER_FORMATS,
  ...ONE_ANSWER,
  ...BOOLEANS,
  ...DATE_FORMATS,
]

export const VALUE_FORMATS = CELL_FORMATS.filter(({ type }) => type !== 'VARCHAR')

const USUAL_FORMATS = [...CELL_FORMATS, ...TEXTS_LIKE_DATES, ...TEXTS_LIKE_NUMBERS]

/** All formats that the evidence of a table with these settings is about. */
export function cellFormats({ dateFormat, types = {} }: TableSettings): readonly CellFormat[] {
  const cuts = new Map(
    Object.values(types).flatMap((type) => cutsOfType(type).map((cut) => [cut.id, cut] as const)),
  )
  if (Object.values(types).some((type) => typeFamily(type) === 'number'))
    cuts.set(OPEN_NUMBER.id, OPEN_NUMBER)
  if (dateFormat?.includes('%Z') === true) cuts.set(MISREAD_ZONE.id, MISREAD_ZONE)
  const added = [...formatsOfSetting(dateFormat), ...cuts.values()]
  return added.length === 0 ? USUAL_FORMATS : [...USUAL_FORMATS, ...added]
}
