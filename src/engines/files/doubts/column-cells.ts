/** Surveys a column of dates or quantities that is text: its spellings and its stray cells. */
import type { TableRecord } from '../cache/table-record.ts'
import { isMissingMark } from '../columns/missing-marks.ts'
import { readMeasure } from '../order/measures.ts'
import { CLASS, type Pair, twoSpellings } from '../order/spellings.ts'
import { suspect } from '../order/text-order.ts'
import { NUMBER, withAsciiDigits } from '../words/tokens.ts'
import {
  type Ask,
  CHARS_MAX,
  causeOf,
  sampleOf,
  SHAPE,
  SHAPES_MAX,
  type TextLeaf,
} from './column-texts.ts'

export interface Cells {
  readonly hasDates: boolean
  /** Values of each spelling. */
  readonly values: readonly string[]
  readonly mixed: Pair | null
  /** Cells that may be no values, with the number of their rows. */
  readonly strays: ReadonlyMap<string, number>
}

/** All cells with the same text apart from their digits. */
interface Shape {
  readonly ends: readonly string[]
  readonly rows: number
}

export interface Survey {
  /** Null for ordinary text. */
  readonly cells: Cells | null
  readonly sample: ReadonlyMap<string, number>
  readonly sampledRows: number
  readonly shapes: ReadonlyMap<string, Shape>
  readonly rows: number
}

/** The errors of spreadsheets, in any language. */
export const ERROR_CELL = /^(?:#[\p{Lu}¡¿][\p{Lu}/_0!?]+|Err:\d+)$/u
/** House numbers and grades are values among numbers. */
const NAMED_STEP = /^(?:\d+[a-fA-F]|[A-W])$/
const FIRST_VALUES = 256
/** A table may grow by this factor before its columns are sampled again. */
const GROWTH_MAX = 1.1
/** A column of categories has at most so many plain values beside its classes. */
const STEPS_MAX = 10

/** @param before the survey of the table before rows were appended */
export async function surveyCells(
  ask: Ask,
  { label, from }: TextLeaf,
  record: TableRecord,
  before: Survey | undefined,
): Promise<Survey> {
  const { rows } = record
  const cause = causeOf(label, record)
  const isRecent = before !== undefined && rows <= before.sampledRows * GROWTH_MAX
  if (isRecent && before.cells === null) return before
  const mayHaveMeasures = isRecent || cause !== undefined || (await beginsWithMeasure(ask, from(0)))
  const { sample, sampledRows } = isRecent
    ? before
    : {
        sample: mayHaveMeasures ? (await sampleOf(ask, from(0))).counts : new Map(),
        sampledRows: rows,
      }
  const suspicion = suspect(sample)
  const shapes = new Map(isRecent ? before.shapes : [])
  const survey = { cells: null, sample, sampledRows, shapes, rows }
  if (suspicion === null && cause?.kind !== 'stray-text') return survey
  for (const [shape = '', least = '', most = '', count] of await ask(
    `SELECT left(${SHAPE}, ${CHARS_MAX}), left(min(v), ${CHARS_MAX}), left(max(v), ${CHARS_MAX}), count(*)
     FROM ${from(isRecent ? before.rows : 0)} GROUP BY 1 ORDER BY 4 DESC, 1 LIMIT ${SHAPES_MAX}`,
  )) {
    const known = shapes.get(shape) ?? { ends: [least, most], rows: 0 }
    if (shapes.has(shape) || shapes.size < SHAPES_MAX)
      shapes.set(shape, { ...known, rows: known.rows + Number(count) })
  }
  return { ...survey, cells: cellsOf([...shapes.values()], sample, suspicion?.hasDates ?? null) }
}

/** Spares ordinary text a scan. Numbers and dates in plain formats have the reader's notice. */
async function beginsWithMeasure(ask: Ask, texts: string): Promise<boolean> {
  const first = await ask(`SELECT left(v, ${CHARS_MAX}) FROM ${texts} LIMIT ${FIRST_VALUES}`)
  return first.some(([text = '']) => readMeasure(text) !== null)
}

/** @param hasDates null if the values are codes, which have no other spelling */
function cellsOf(
  all: readonly Shape[],
  sample: ReadonlyMap<string, number>,
  hasDates: boolean | null,
): Cells {
  const shapes = all.filter(({ ends: [text = ''] }) => text.trim() !== '')
  const rowsOf = (some: readonly Shape[]): number => some.reduce((sum, { rows }) => sum + rows, 0)
  const texts = [...new Set([...shapes.flatMap(({ ends }) => ends), ...sample.keys()])]
  const measures = hasDates === null ? [] : texts.filter(isMeasure)
  const isBare = (text: string): boolean =>
    /^[-+(]?\)?$/.test(withAsciiDigits(text).replace(NUMBER, ''))
  const areBare = rowsOf(shapes.filter(({ ends }) => ends.every(isBare))) * 2 > rowsOf(shapes)
  const isValue = (text: string): boolean =>
    areBare && hasDates === false ? isBare(text) : isMeasure(text)
  const others = shapes.filter(({ ends }) => !ends.some(isValue))
  const hasCategories = hasDates === false && areCategories(texts)
  const areFew = rowsOf(others) * 2 <= rowsOf(shapes)
  const isStray = (text: string): boolean =>
    ERROR_CELL.test(text.trim()) ||
    (hasDates !== null &&
      !NAMED_STEP.test(text) &&
      !hasCategories &&
      (areFew || isMissingMark(text)))
  return {
    hasDates: hasDates === true,
    values: measures,
    mixed: twoSpellings(measures, hasDates === true),
    strays: new Map(
      others.flatMap(({ ends, rows }) => ends.filter(isStray).map((text) => [text, rows])),
    ),
  }
}

function isMeasure(text: string): boolean {
  return readMeasure(text) !== null && !ERROR_CELL.test(text.trim())
}

/** Among `0-9` and `10-19`, `None` is one more class. Among many numbers, `>10000` is none. */
function areCategories(texts: readonly string[]): boolean {
  const plain = texts.filter((text) => !CLASS.test(text) && /\d/.test(text))
  const hasClass = texts.some((text) => CLASS.test(text) && /\d/.test(text))
  const step = plain.length <= STEPS_MAX ? /^[^.]*$/ : /^\d\d?$/
  return hasClass && (plain.length * 2 <= texts.length || plain.every((text) => step.test(text)))
}
