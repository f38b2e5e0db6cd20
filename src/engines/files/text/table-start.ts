/**
 * Finds the header and the first row below the titles and notes of a text. A header without
 * evidence is reported, and so is each line that is left out.
 */
import type { TableSettings } from '../../file-tables.ts'
import type { LineFinding } from './line-notices.ts'
import { findFormats, hasValue, isMisfit, type RowFormats } from './row-formats.ts'
import { countsYears } from './second-header.ts'
import type { TextRecord } from './text-records.ts'
import { countTextTitles, judgeHeader } from '../header/header-evidence.ts'

export interface TableStart {
  readonly header: TextRecord | null
  /** Index of the first row; the number of records when there is none. */
  readonly first: number
  readonly findings: readonly LineFinding[]
}

/**
 * What a record is, judged by those below it. `header`: it stands out from their numbers or dates.
 * `text`: there are none to compare it with.
 */
type Verdict = 'header' | 'text' | 'maybe-header' | 'maybe-row' | 'row'

/** Maximum number of records that are tried as the header. */
const CANDIDATES_MAX = 8
const NOTE = /^(?:# |##|-- |\/\/ )/
const YEAR = /^ *(?:19|20)[0-9]{2} *$/
const NUMBER = /^ *-?[0-9]+(?:[.,][0-9]+)? *$/

/** @param records without the blank ones */
export function findTableStart(
  records: readonly TextRecord[],
  settings: TableSettings,
): TableStart {
  if (records.length === 0 || settings.header === false)
    return { header: null, first: 0, findings: [] }
  const isAtTop = settings.skip !== undefined
  if (settings.header === true) return { header: records[0] ?? null, first: 1, findings: [] }
  const { position, verdict: byFormats } = isAtTop
    ? { position: 0, verdict: judge(records, 0) }
    : findFirstOfTable(records)
  const record = records[position] as TextRecord
  const verdict = withSpelling(byFormats, record, records.slice(position + 1))
  const hasHeader = verdict !== 'row' && verdict !== 'maybe-row'
  const findings = records
    .slice(0, position)
    .map(({ line, lastLine }): LineFinding => ({ kind: 'line-above-table', line, lastLine }))
  const above = records.slice(0, position).filter(({ cells }) => filledCells(cells) > 1)
  if (above.length > 2 && hasCertainHeader(above))
    findings.push({ kind: 'second-table', line: record.line })
  if (verdict === 'maybe-header' || verdict === 'maybe-row')
    findings.push({ kind: hasHeader ? 'assumed-header' : 'assumed-no-header', line: record.line })
  if (!hasHeader) return { header: null, first: position, findings }
  const units = records[position + 1]
  if (units === undefined || !isUnits(units, records.slice(position + 2)))
    return { header: record, first: position + 1, findings }
  findings.push({ kind: 'line-of-units', line: units.line, lastLine: units.lastLine })
  return { header: record, first: position + 2, findings }
}

/** Checks a header by the spelling of its cells, which also covers codes and texts. */
function withSpelling(
  verdict: Verdict,
  { cells }: TextRecord,
  rest: readonly TextRecord[],
): Verdict {
  if (verdict !== 'text' && verdict !== 'header') return verdict
  const below = rowsBelow(cells, rest)
  // R writes no name for its first column.
  const names = usualWidth(below) === cells.length + 1 ? ['', ...cells] : cells
  const formats = verdict === 'header' ? findFormats(below, cells.length) : []
  const misfits = cells.filter((cell, at) => isMisfit(cell, formats[at]))
  // Years and the numbers of pandas have been judged already.
  if (verdict === 'header' && misfits.length === 0) return verdict
  const verdicts = { names: verdict, unsure: 'maybe-header', values: 'maybe-row' } as const
  return verdicts[judgeHeader(names, below, misfits)]
}

/** Whether the first record stands out from the numbers or dates below it. */
export function hasCertainHeader(records: readonly TextRecord[]): boolean {
  return judge(records, 0) === 'header'
}

/** The most common number of cells; of several, the one that comes first. */
export function usualWidth(records: readonly TextRecord[]): number {
  const counts = new Map<number, number>()
  for (const { cells } of records) counts.set(cells.length, (counts.get(cells.length) ?? 0) + 1)
  return [...counts].reduce((a, b) => (b[1] > a[1] ? b : a), [1, 0])[0]
}

/** Whether a record has all the names of a header, as the next export of the same table does. */
export function hasNamesOf(header: readonly string[], written: readonly string[]): boolean {
  const cells = withoutByteOrderMark(written)
  const named = header.find((name) => name !== '')
  if (named === undefined || cells.length < header.length || !cells.includes(named)) return false
  const names = new Set(cells)
  return header.every((name) => names.has(name))
}

/** Files that were joined with `cat` keep the mark before each header, also before its quote. */
export function withoutByteOrderMark(cells: readonly string[]): readonly string[] {
  const [first = ''] = cells
  return first.startsWith('\ufeff')
    ? cells.with(0, first.slice(1).replace(/^"(.*)"$/s, '$1'))
    : cells
}

function findFirstOfTable(records: readonly TextRecord[]): { position: number; verdict: Verdict } {
  const width = usualWidth(records.filter(({ cells }) => cells.length > 1))
  const verdicts = new Map<number, Verdict>()
  const verdictAt = (position: number): Verdict => {
    const verdict = verdicts.get(position) ?? judge(records, position)
    verdicts.set(position, verdict)
    return verdict
  }
  const certain = candidates(records, width).findLast((at) => verdictAt(at) === 'header')
  let position = certain ?? (verdictAt(0) === 'text' ? countTextTitles(records) : 0)
  while (position < records.length - 1 && isTitle(records, position, width, verdictAt)) position++
  return { position, verdict: verdictAt(position) }
}

/** The positions of records that are fuller than all above them. Only these can be the header. */
function candidates(records: readonly TextRecord[], width: number): number[] {
  const found: number[] = []
  let fullest = 0
  let hasUsual = false
  for (const [position, { cells, quotes }] of records.entries()) {
    const before = records[found.at(-1) ?? -1]?.cells ?? []
    if (found.length === CANDIDATES_MAX || (before.length > 1 && hasNamesOf(before, cells))) break
    const filled = filledCells(cells)
    const isUsual = cells.length === width
    const isNote = quotes === 'none' && NOTE.test(cells[0] ?? '')
    if (filled > fullest || (isUsual && !hasUsual)) found.push(position)
    if (isNote) continue
    if (isUsual && filled === width) break
    fullest = Math.max(fullest, filled)
    hasUsual ||= isUsual
  }
  return found
}

/** Whether a record is a title or a remark by its shape alone. */
function isTitle(
  records: readonly TextRecord[],
  position: number,
  width: number,
  verdictAt: (position: number) => Verdict,
): boolean {
  const { cells, lastLine, quotes } = records[position] as TextRecord
  const next = records[position + 1] as TextRecord
  const [first = ''] = cells
  const isLone = first.trim() !== '' && filledCells(cells) === 1
  const isSetOff = next.line > lastLine + 1
  if (width === 1) return false
  if (quotes === 'none' && NOTE.test(first) && verdictAt(position) === 'text') return true
  if (cells.length === width)
    return (
      isLone &&
      (isSetOff || (width > 2 && filledCells(next.cells) === width)) &&
      verdictAt(position) === 'text'
    )
  if (/^(?:#|--|\/\/)/.test(first) && cells.length !== next.cells.length) return true
  // R writes no name for its first column.
  if (cells.length === width - 1 && next.cells.length === width && !isSetOff)
    return isLone && verdictAt(position + 1) === 'text' && quotes === 'none'
  return isLone || (isSetOff && verdictAt(position) !== 'header')
}

function filledCells(cells: readonly string[]): number {
  return cells.filter((cell) => cell.trim() !== '').length
}

/** The records of the usual width, up to a second header. */
export function rowsBelow(header: readonly string[], records: readonly TextRecord[]): TextRecord[] {
  const second = records.findIndex(({ cells }) => hasNamesOf(header, cells))
  const rows = second === -1 ? records : records.slice(0, second === 0 ? undefined : second)
  const width = usualWidth(rows)
  const usual = rows.filter(
    ({ cells, quotes }) =>
      quotes !== 'stray' &&
      !cells.some((cell) => cell.includes('\0')) &&
      (cells.length === width || cells.length === header.length) &&
      !hasNamesOf(header, cells),
  )
  // Remarks below the table may have delimiters for all columns.
  const last = usual.findLastIndex(({ cells }) => cells.length === 1 || filledCells(cells) !== 1)
  return last === -1 ? usual : usual.slice(0, last + 1)
}

function judge(records: readonly TextRecord[], position: number): Verdict {
  const { cells } = records[position] as TextRecord
  const rest = records.slice(position + 1)
  const below = rowsBelow(cells, rest)
  if (rest.length === 0)
    return cells.some((cell) => /^[-\d.,:/ ]*\d$/.test(cell)) ? 'maybe-row' : 'text'
  const formats = findFormats(below, cells.length)
  const compared = [...cells.keys()].filter(
    (at) => formats[at] !== null && cells[at]?.trim() !== '',
  )
  const valued = compared.filter((at) => hasValue(cells[at] ?? ''))
  const fitting = valued.filter((at) => !isMisfit(cells[at] ?? '', formats[at]))
  if (valued.length === 0) return compared.length === 0 ? 'text' : 'maybe-header'
  if (fitting.length === 0) return 'header'
  const areYears = fitting.every((at) => YEAR.test(cells[at] ?? ''))
  if (fitting.length < valued.length) return areYears ? 'header' : 'maybe-header'
  return areYears ? judgeYears(cells, below) : judgeValues(cells, fitting, formats, below)
}

/** Judges a record whose numbers may be years that name columns. */
function judgeYears(cells: readonly string[], below: readonly TextRecord[]): Verdict {
  const places = [...cells.keys()].filter((at) => YEAR.test(cells[at] ?? ''))
  const steps = stepsOf(places.map((at) => cells[at] ?? ''))
  const isOrdered =
    steps.length > 0 && [1, -1].some((sign) => steps.every((step) => sign * step > 0))
  const isAboveYears = places.every((at) =>
    below.every((row) => !hasValue(row.cells[at] ?? '') || YEAR.test(row.cells[at] ?? '')),
  )
  if (!isAboveYears) return isOrdered ? 'header' : 'maybe-header'
  return isOrdered && steps.every((step) => Math.abs(step) === 1) ? 'maybe-header' : 'maybe-row'
}

/** Judges a record whose cells all have the formats of those below. */
function judgeValues(
  cells: readonly string[],
  fitting: readonly number[],
  formats: RowFormats,
  below: readonly TextRecord[],
): Verdict {
  const isEven = (row: readonly string[]): boolean => {
    const [step = 0, ...others] = stepsOf(fitting.map((at) => row[at] ?? ''))
    return step > 0 && others.length > 0 && others.every((other) => other === step)
  }
  // Columns without names are numbered from 0 by pandas, after the nameless one of its index.
  const isNumbered = cells.length > 1 && cells.every((cell, at) => cell === String(at))
  if (
    cells[0] === '' &&
    cells.length > 2 &&
    cells.slice(1).every((cell, at) => cell === String(at))
  )
    return 'header'
  if (isNumbered || (isEven(cells) && !isEven(below[0]?.cells ?? []))) return 'maybe-header'
  // Names that are numbers stand to the right of those that are words.
  const hasLateText = cells.some(
    (cell, at) => at > (fitting[0] ?? 0) && formats[at] === null && cell !== '',
  )
  return hasLateText || !fitting.every((at) => NUMBER.test(cells[at] ?? '')) ? 'row' : 'maybe-row'
}

function stepsOf(numbers: readonly string[]): number[] {
  return numbers.slice(1).map((number, index) => Number(number) - Number(numbers[index]))
}

/** Whether a record is a row of units or years, such as `,kg,€`, below the header. */
function isUnits({ cells }: TextRecord, below: readonly TextRecord[]): boolean {
  const isUnit = (cell: string): boolean => hasValue(cell) && /^[^0-9]{1,12}$/.test(cell)
  if (cells[0] === '' && below[0]?.cells[0] && countsYears(cells, below[0].cells)) return true
  if (below.length < 2 || cells[0] !== '' || !cells.every((cell) => cell === '' || isUnit(cell)))
    return false
  const formats = findFormats(below, cells.length)
  return cells.every((cell, at) => cell === '' || isMisfit(cell, formats[at]))
}
