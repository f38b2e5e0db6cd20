/**
 * Finds out how a text separates its cells. The standard reading comes first: a delimiter that
 * gives all records the same number of cells under the quoting of RFC 4180. Only a text that has no
 * such reading is judged by how regular it looks.
 */
import type { TableSettings } from '../../file-tables.ts'
import type { LineFinding } from './line-notices.ts'
import { type Quoting, TabSurvey } from './tab-survey.ts'
import { hasCertainHeader, usualWidth } from './table-start.ts'
import { type Dialect, isBlank, LINE_END, RecordSplitter, type TextRecord } from './text-records.ts'
import { countTextTitles } from '../header/header-evidence.ts'

/** Delimiter of texts with one column: a character that text does not have. */
const NO_DELIMITER = '\u001f'
const DELIMITERS = [',', '\t', ';', '|']
/** Share of equally long records below which a text has one column. */
const REGULAR_MIN = 0.55
/** Weight of a record with another number of cells, relative to a usual one. */
const RAGGED_WEIGHT = 0.6
/** So many equally divided lines below an undivided one may be a table with a title. */
const DIVIDED_LINES_MIN = 3
const DECIMAL_COMMA = /^ *[-+]?(?:[0-9]+|[0-9]{1,3}(?:[. ][0-9]{3})+),[0-9]+ *(?:[%€] *)?$/

export interface TextStart {
  /** The first lines of the text. */
  readonly text: string
  /** Whether no text follows. */
  readonly isWhole: boolean
  /** Whether the name of the file ends in .tsv. */
  readonly isTsv: boolean
  /** The result of a `TabSurvey` of the whole text, if that is longer. */
  readonly tabs?: Quoting
}

export interface FoundDialect {
  readonly dialect: Dialect
  /** The records below the skipped lines. */
  readonly records: readonly TextRecord[]
  /** Lines that the setting `skip` leaves out, and one that only names the delimiter. */
  readonly skipped: number
  /** Whether the text is one column, in which a comma without quotes is suspect. */
  readonly isUndivided: boolean
  readonly doubts: readonly LineFinding[]
}

interface Reading {
  readonly dialect: Dialect
  /** Without the blank ones. */
  readonly records: readonly TextRecord[]
  /** The most common number of cells. */
  readonly width: number
  /** Number of records with another width or with a stray quote. */
  readonly faults: number
}

type Read = (dialect: Dialect) => Reading

export function findDialect(start: TextStart, settings: TableSettings): FoundDialect {
  const { text, isWhole } = start
  // Excel's own way to name the delimiter.
  const declared = /^"?sep=(.)"?[ \t]*(?:\r\n|\n|\r|$)/i.exec(below(text, settings.skip ?? 0))
  const skipped = (settings.skip ?? 0) + (declared === null ? 0 : 1)
  const body = below(text, skipped)
  const split = (dialect: Dialect, width: number): TextRecord[] => {
    const splitter = new RecordSplitter(dialect, width, skipped + 1)
    const records = splitter.push(body, isWhole)
    return records.length > 0 ? records : splitter.push('', true)
  }
  const read: Read = (dialect) => reading(dialect, split(dialect, 0))
  const readBest = (delimiter: string): Reading => bestQuoting(delimiter, body, settings, read)
  const given = settings.delimiter ?? declared?.[1]
  const { best, isOpen } =
    given === undefined
      ? chooseDelimiter(body, start.isTsv, readBest)
      : { best: readBest(given), isOpen: false }
  const line = best.records[0]?.line ?? 1
  const doubts: LineFinding[] = isOpen ? [{ kind: 'assumed-delimiter', line }] : []
  let { dialect } = best
  if (dialect.quote === "'") {
    const isValid = read({ ...dialect, quote: '"', escape: '"' }).faults === 0
    if (isValid && settings.quote === undefined) doubts.push({ kind: 'quotes-removed', line })
  } else if (dialect.delimiter === '\t' && !(dialect.escape === '\\' && body.startsWith('"'))) {
    const tabs = start.tabs ?? surveyTabs(start, settings)
    const quote = settings.quote === undefined ? tabs.quote : dialect.quote
    const isEscaped = tabs.escape === '\\' || settings.escape === 'backslash'
    if (quote === '') dialect = { ...dialect, quote, escape: isEscaped ? '\\' : '' }
    doubts.push(...tabs.doubts)
  }
  const { width } = dialect === best.dialect ? best : read(dialect)
  const isUndivided =
    dialect.delimiter === NO_DELIMITER && !isDecimalColumn(body) && given === undefined
  return { dialect, records: split(dialect, width), skipped, isUndivided, doubts }
}

function surveyTabs({ text, isWhole }: TextStart, settings: TableSettings): Quoting {
  const survey = new TabSurvey(settings)
  if (/["\\]/.test(text)) survey.push(text, isWhole)
  return survey.quoting
}

/** Returns the text without its first lines. */
function below(text: string, lines: number): string {
  const ends = new RegExp(LINE_END, 'g')
  for (let line = 0; line < lines; line++) if (ends.exec(text) === null) return ''
  return text.slice(ends.lastIndex)
}

function reading(dialect: Dialect, all: readonly TextRecord[]): Reading {
  const records = all.filter((record) => record.cells.length > 1 || !isBlank(record))
  const width = usualWidth(records)
  const faulty = records.filter(({ cells, quotes }) => cells.length !== width || quotes === 'stray')
  return { dialect, records, width, faults: faulty.length }
}

/** Reads with the standard quoting, unless that has faults which another quoting avoids. */
function bestQuoting(
  delimiter: string,
  text: string,
  settings: TableSettings,
  read: Read,
): Reading {
  const withQuote = (quote: string, isEscaped = settings.escape === 'backslash'): Reading =>
    read({ delimiter, quote, escape: isEscaped ? '\\' : quote })
  const standard = withQuote(settings.quote === 'none' ? '' : (settings.quote ?? '"'))
  if (settings.quote === undefined && !text.includes('"') && /(?:^|[,;\t|])'/m.test(text)) {
    const other = withQuote("'")
    const isUsed = other.faults < standard.faults || isEnclosedThroughout(standard)
    if (other.faults === 0 && isUsed) return other
  }
  if (standard.faults === 0 || standard.dialect.quote === '') return standard
  // Between tabs, only R escapes quotes, and it quotes its header.
  const mayEscape = delimiter !== '\t' || text.startsWith('"')
  if (settings.escape === undefined && text.includes('\\"') && mayEscape) {
    const other = withQuote(standard.dialect.quote, true)
    if (other.records.every(({ quotes }) => quotes !== 'stray') && other.faults < standard.faults)
      return other
  }
  // Lines with equally many tabs are TSV whatever their quotes. `TabSurvey` decides about those.
  const plain = delimiter === '\t' ? withQuote('') : standard
  return plain.faults === 0 ? { ...plain, dialect: standard.dialect } : standard
}

/** Whether apostrophes enclose the cells of the first record, or all cells of a column below it. */
function isEnclosedThroughout({ records: [first, ...rows] }: Reading): boolean {
  const isEnclosed = (cell = ''): boolean => /^'.*'$/.test(cell)
  if (first === undefined) return false
  return (
    first.cells.every(isEnclosed) ||
    (rows.length > 1 &&
      first.cells.some((_, index) => rows.every(({ cells }) => isEnclosed(cells[index]))))
  )
}

/** `isOpen`: another delimiter fits as well. */
function chooseDelimiter(
  text: string,
  isTsv: boolean,
  read: (delimiter: string) => Reading,
): { readonly best: Reading; readonly isOpen: boolean } {
  const own = isTsv ? '\t' : ','
  const single = (): Reading => read(isTsv ? own : NO_DELIMITER)
  if (isDecimalColumn(text)) return { best: single(), isOpen: false }
  const readings = [...new Set([own, ...DELIMITERS])]
    .filter((delimiter) => text.includes(delimiter))
    .map(read)
  const [valid, ...others] = readings.filter(({ faults, width }) => faults === 0 && width > 1)
  if (valid !== undefined) {
    const decimal = valid.dialect.delimiter === ',' ? others.find(hasDecimalCommas) : undefined
    if (decimal === undefined)
      return { best: valid, isOpen: others.some(({ width }) => width > valid.width) }
    const cells = decimal.records[0]?.cells ?? []
    return { best: decimal, isOpen: decimal.width <= valid.width && !cells.every(isWholeCell) }
  }
  const regular = readings
    .map((found) => ({ found, score: regularity(found) }))
    .filter(({ score }) => score > REGULAR_MIN)
    .sort((a, b) => b.score - a.score)
    .map(({ found }) => found)
  const isDecimal = (found: Reading): boolean =>
    found.dialect.delimiter !== ',' && found.width > 1 && hasDecimalCommas(found)
  const best =
    regular[0]?.dialect.delimiter === ',' ? (regular.find(isDecimal) ?? regular[0]) : regular[0]
  if (best === undefined) return { best: single(), isOpen: false }
  const { delimiter } = best.dialect
  const isValidColumn = readings.every(
    ({ dialect, width, faults }) => dialect.delimiter !== own || (width === 1 && faults === 0),
  )
  if (delimiter === own || !isValidColumn || isTable(best))
    return { best, isOpen: isTsv && !text.includes(own) }
  const rows = best.records.slice(1)
  const isDivided = best.width > 1 && rows.every(({ cells }) => cells.length === best.width)
  return { best: single(), isOpen: isDivided && rows.length >= DIVIDED_LINES_MIN }
}

/** Whether a text that is valid as one column is rather a table with this delimiter. */
function isTable({ records, width }: Reading): boolean {
  const first = records.findIndex(({ cells }) => cells.length > 1)
  if (first === 0) return records.slice(1).some(({ cells }) => cells.length > 1)
  const table = records.slice(first)
  const isSetOff = (table[0]?.line ?? 0) > (records[first - 1]?.lastLine ?? 0) + 1
  const isEqual = table.length > 2 && table.every(({ cells }) => cells.length === width)
  // Spreadsheets and R quote text whatever the delimiter, which one column cannot explain.
  const hasQuotes = table.some(({ quotes, cells }) => quotes === 'regular' && cells.length > 1)
  const hasTitles = isEqual && (isSetOff || countTextTitles(records) === first)
  return hasTitles || hasQuotes || hasCertainHeader(table)
}

function isWholeCell(cell: string): boolean {
  return !/[,;\t|]/.test(cell) || DECIMAL_COMMA.test(cell)
}

/** Whether all commas below the first record are decimal signs. */
function hasDecimalCommas({ records }: Reading): boolean {
  const cells = records.slice(records.length > 1 ? 1 : 0).flatMap((record) => record.cells)
  return cells.every((cell) => !cell.includes(',') || DECIMAL_COMMA.test(cell))
}

/** Scores how equal the records are in length from 0 to 1, plus up to 0.1 for whole cells. */
function regularity({ records }: Reading): number {
  const divided = records.filter(({ cells }) => cells.length > 1)
  const [first] = records
  if (first === undefined || divided.length === 0) return 0
  const width = usualWidth(divided)
  const count = divided.filter(({ cells }) => cells.length === width).length
  const isSpaced = divided.every(({ cells }) =>
    cells.slice(1).every((cell) => cell.startsWith(' ')),
  )
  // Lines such as "Smith, John" below a title are text.
  if (first.cells.length === 1 && isSpaced) return 0
  const isRagged = first.cells.length > 1 && (!isSpaced || divided.length > 1)
  const fitting = count + (isRagged ? (records.length - count) * RAGGED_WEIGHT : 0)
  // Titles above the table are short.
  const table = isRagged
    ? records
    : records.slice(records.findIndex(({ cells }) => cells.length >= width))
  const cells = table.flatMap((record) => record.cells)
  const strays = records.filter(({ quotes }) => quotes === 'stray').length
  const regular = ((fitting - strays / 2) / records.length + fitting / table.length) / 2
  return regular + cells.filter(isWholeCell).length / cells.length / 10
}

/** Whether the text is one column of numbers such as 12,50. */
function isDecimalColumn(text: string): boolean {
  const [first = '', ...rest] = text.split(LINE_END).filter((line) => line.trim() !== '')
  return (
    !/[,;\t|]/.test(first) &&
    rest.some((line) => line.includes(',')) &&
    rest.every((line) => DECIMAL_COMMA.test(line) || /^-?[0-9]+$/.test(line))
  )
}
