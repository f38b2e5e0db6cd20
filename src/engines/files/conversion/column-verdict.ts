/**
 * Decides what a text column is. It converts if all its values have exactly one reading, and is
 * refused if only most of them have one. Codes and other texts stay as they are.
 */
import type { TableNotice, TableSettings } from '../../file-tables.ts'
import { marksNotices, strayNotice } from '../columns/column-notices.ts'
import { DECIMAL_DIGITS_MAX, DOUBLE_DIGITS } from '../columns/number-formats.ts'
import { isMoney } from '../words/tokens.ts'
import { keyOf } from './cell-readings.ts'
import { type ColumnCounts, readingsOf, type Tally } from './column-conversion.ts'

export interface TextColumn {
  readonly name: string
  readonly counts: ColumnCounts
  /** Whether its JSON file or workbook stores some of its cells as numbers or dates. */
  readonly isMixed: boolean
  readonly hasSeveralFiles: boolean
}

export interface ColumnVerdict {
  /** The type, and the key of the reading; absent for a column that stays text. */
  readonly converted?: { readonly type: string; readonly key: string }
  readonly notices: readonly TableNotice[]
}

const TEXT: ColumnVerdict = { notices: [] }
const BIGINT_DIGITS = 18
/** So many digits in each cell, or more, are those of postal codes, years or identifiers. */
const CODE_DIGITS_MIN = 4
const CODES_SHARE_MIN = 0.1
/** So few words are placeholders, however many rows have them. */
const PLACEHOLDERS_MAX = 2
const CELLS_NAMED_MAX = 3
const SETTLE = 'Set decimal or dateFormat of the table if that decides it, or correct the cells.'
const TYPES = {
  booleans: 'BOOLEAN',
  dates: 'DATE',
  months: 'DATE',
  quarters: 'DATE',
  times: 'TIME',
  timestamps: 'TIMESTAMP',
  instants: 'TIMESTAMP WITH TIME ZONE',
}

export function judgeColumn(column: TextColumn, settings: TableSettings): ColumnVerdict {
  const { tallies, rows } = column.counts
  const ranked = Object.entries(tallies).sort(([, a], [, b]) => b.rows - a.rows)
  const [key, tally] = ranked[0] ?? []
  if (key === undefined || tally === undefined || tally.mayBeCodes) return TEXT
  if (tally.rows < rows.all) return judgeMixture(column, key, tally, settings)
  const keys = ranked.flatMap(([other, { rows: own }]) => (own === rows.all ? other : []))
  if (!column.isMixed && settings.convertText !== true && looksLikeNames(tally))
    return {
      notices: [
        about(
          column.name,
          'kept-as-text',
          `stays text: cells such as "${tally.cells[0]}" may be codes or names`,
          'To convert them, set convertText: true.',
        ),
      ],
    }
  const rival = rivalOf(column, key, keys, tally)
  if (rival !== undefined) return { notices: [ambiguity(column, tally, rival)] }
  const type = typeOf(tally)
  if (type === null) return TEXT
  // Only other cells have decided the reading of this one, and they may be of another file.
  const open = column.hasSeveralFiles
    ? Object.entries(column.counts.rivals).find(([pair]) =>
        pair.startsWith(`${key}\n${key.split(' ')[0]}`),
      )
    : undefined
  const notices = [
    convertedNotice(column.name, tally),
    ...marksNotices(column.name, column.counts.marks.toSorted()),
    ...(open === undefined ? [] : [ambiguity(column, tally, open[1])]),
  ]
  return { converted: { type, key }, notices }
}

function rivalOf(
  { counts, isMixed }: TextColumn,
  key: string,
  keys: readonly string[],
  { areBare, paddedScale, leastScale, cells }: Tally,
): string | undefined {
  if (areBare && !isMixed && paddedScale > leastScale)
    return `cells such as "${cells[0]}" may be versions, in which 1.10 is not 1.1`
  return [...keys, ...(isMixed ? ['real'] : [])]
    .map((other) => counts.rivals[`${key}\n${other}`])
    .find(Boolean)
}

/** Digits of one length are codes, and a single number with a word may be a name such as `7 Up`. */
function looksLikeNames(tally: Tally): boolean {
  const [cell = '', other] = tally.cells
  const hasWord = /\p{L}/u.test(tally.example.unit ?? '') && !isMoney(cell)
  return hasOneLength(tally) || (hasWord && other === undefined)
}

function hasOneLength({ areBare, scale, whole, leastWhole }: Tally): boolean {
  return areBare && scale === 0 && whole === leastWhole && whole >= CODE_DIGITS_MIN
}

function judgeMixture(
  { name, counts }: TextColumn,
  key: string,
  tally: Tally,
  settings: TableSettings,
): ColumnVerdict {
  const { rows, misfits, tallies } = counts
  const hasPlaceholders =
    tally.rows + rows.misfits === rows.all &&
    misfits.length <= PLACEHOLDERS_MAX &&
    tally.cells.length > PLACEHOLDERS_MAX
  const isMost = 2 * Math.max(tally.rows, rows.dates, rows.money) > rows.all
  if (!(isMost || hasPlaceholders) || areCodes(counts, tally)) return TEXT
  const others = Object.values(tallies)
    .flatMap(({ cells }) => cells)
    .filter((cell) => !readingsOf(cell, settings).some((reading) => keyOf(reading) === key))
  const strays = [...new Set([...misfits, ...others])].slice(0, CELLS_NAMED_MAX)
  const notice = strayNotice(name, strays.length > 0 ? strays : tally.cells.slice(1, 2))
  return {
    notices: [{ ...notice, message: `${notice.message} Others are like "${tally.cells[0]}".` }],
  }
}

/** Whether the cells without a reading show that the numbers beside them are codes or classes. */
function areCodes({ rows, misfits, codes, hasSureCode }: ColumnCounts, tally: Tally): boolean {
  if (tally.example.kind !== 'numbers')
    return hasSureCode && misfits.every((cell) => cell.includes(':'))
  if (!tally.areBare) return false
  const areLettered = misfits.every((cell) => /^\d+[a-d]$/i.test(cell))
  const areMany = codes.length > 1 && (areLettered || rows.codes >= rows.all * CODES_SHARE_MIN)
  const isLikeThem = (cell: string): boolean =>
    hasOneLength(tally)
      ? /^(?=.*\d)[\w/ .()+-]+$/.test(cell)
      : tally.whole === 1 && /^\d\+$/.test(cell)
  return hasSureCode || areMany || misfits.some(isLikeThem)
}

/** Returns null if no type keeps all digits. */
function typeOf({ example: { kind }, whole, scale, hasTimes, areDoubles }: Tally): string | null {
  if (kind !== 'numbers') return TYPES[hasTimes ? 'timestamps' : kind]
  const digits = whole + scale
  if (digits > DECIMAL_DIGITS_MAX) return null
  if (scale === 0) return digits <= BIGINT_DIGITS ? 'BIGINT' : 'HUGEINT'
  return areDoubles && whole <= DOUBLE_DIGITS ? 'DOUBLE' : `DECIMAL(${DECIMAL_DIGITS_MAX},${scale})`
}

function about(column: string, kind: string, text: string, settle = ''): TableNotice {
  const nextStep = `${settle} To keep the cells as text, set types.${column} of the table to VARCHAR.`
  const message = `Column ${column} ${text}.`
  return { kind, message, nextStep: nextStep.trim(), file: null, line: null, column }
}

function ambiguity({ name }: TextColumn, { example }: Tally, reason: string): TableNotice {
  const kind = example.kind === 'numbers' ? 'ambiguous-numbers' : 'ambiguous-dates'
  return about(name, kind, `has two readings: ${reason}`, SETTLE)
}

function convertedNotice(column: string, { example, cells }: Tally): TableNotice {
  const { kind, unit = '', value } = example
  const isPeriod = kind === 'months' || kind === 'quarters'
  const detail = isPeriod ? ', each as its first day' : unit && ` without the unit "${unit}"`
  return about(column, 'converted-text', `was read as ${kind}${detail}: "${cells[0]}" is ${value}`)
}
