/** Finds out how a text separates its cells. */
import { RecordSplitter, type Dialect, type TextRecord } from './text-records.ts'

/** Delimiter of texts with one column: a character that text does not have. */
const NO_DELIMITER = '\u001f'
const DELIMITERS = [',', ';', '\t', '|']
const RECORDS_MAX = 1000
/** Share of equally long records below which a text has one column. */
const REGULAR_MIN = 0.55
/** Weight of a record that lacks its last cells, relative to a complete one. */
const SHORT_WEIGHT = 0.6

export interface FoundDialect {
  readonly dialect: Dialect
  /** The most common number of cells in a record. */
  readonly width: number
  /** Lines at the start that only say what the delimiter is. */
  readonly preludeLines: number
}

/** @param text the start of a file, in whole lines */
export function findDialect(text: string, delimiter?: string): FoundDialect {
  // Excel's own way to name the delimiter.
  const declared = /^"?sep=(.)"?[ \t]*(?:\r\n|\n|\r|$)/i.exec(text)
  const preludeLines = declared === null ? 0 : 1
  const body = declared === null ? text : text.slice(declared[0].length)
  const quote = !body.includes('"') && usesApostrophes(body) ? "'" : '"'
  const escape = quote === '"' && /\\"(?![,;\t|\r\n]|$)/.test(body) ? '\\' : quote
  const given = delimiter ?? declared?.[1]
  const single = { dialect: { delimiter: NO_DELIMITER, quote, escape }, width: 1, preludeLines }
  if (given === undefined && isDecimalColumn(body)) return single
  let best: FoundDialect = single
  let bestScore = given === undefined ? REGULAR_MIN : -1
  const candidates = DELIMITERS.filter((candidate) => body.includes(candidate))
  for (const candidate of given === undefined ? candidates : [given]) {
    const dialect = { delimiter: candidate, quote, escape }
    const records = new RecordSplitter(dialect, 0).push(body, true).slice(0, RECORDS_MAX)
    const { width, score } = regularity(records.filter((record) => !isBlank(record)))
    if ((width > 1 || given !== undefined) && score > bestScore) {
      best = { dialect, width, preludeLines }
      bestScore = score
    }
  }
  return best
}

export function isBlank({ cells }: TextRecord): boolean {
  return cells.every((cell) => cell.trim() === '')
}

/**
 * Scores how equal the records are in length, from 0 to 1, plus up to 0.1 for cells that look
 * complete. Rows may lack their last cells when the first record is the longest.
 */
function regularity(records: readonly TextRecord[]): { width: number; score: number } {
  const counts = new Map<number, number>()
  for (const { cells } of records) counts.set(cells.length, (counts.get(cells.length) ?? 0) + 1)
  const several = [...counts].filter(([width]) => width > 1)
  const [width, count] = several.reduce((a, b) => (b[1] > a[1] ? b : a), [1, 0])
  const [first] = records
  const afterDelimiters = records.flatMap(({ cells }) => cells.slice(1))
  const isSpaced = afterDelimiters.every((cell) => cell.startsWith(' '))
  // Lines such as "Smith, John" below a title are text.
  if (width === 1 || first === undefined || (first.cells.length === 1 && isSpaced))
    return { width, score: 0 }
  const isLongest = first.cells.length > 1 && Math.max(...counts.keys()) === first.cells.length
  const short = isLongest && !isSpaced ? (records.length - count) * SHORT_WEIGHT : 0
  // Titles above the table are short.
  const table = records.slice(records.findIndex(({ cells }) => cells.length >= width))
  const cells = table.flatMap((record) => record.cells)
  const whole = cells.filter((cell) => !/[,;\t|]/.test(cell) || DECIMAL_COMMA.test(cell))
  const regular = ((count + short) / records.length + (count + short) / table.length) / 2
  return { width, score: regular + whole.length / cells.length / 10 }
}

const DECIMAL_COMMA = /^ *-?[0-9]{1,3}(?:[0-9]*|(?:[.][0-9]{3})*),[0-9]+ *$/

/** Whether the text is one column of numbers such as 12,50. */
function isDecimalColumn(text: string): boolean {
  const [first = '', ...rest] = text.split(/\r\n|\n|\r/).filter((line) => line.trim() !== '')
  return !first.includes(',') && rest.length > 0 && rest.every((line) => DECIMAL_COMMA.test(line))
}

function usesApostrophes(text: string): boolean {
  const opening = text.match(/(?:^|[,;\t|])'/gm)?.length ?? 0
  const closing = text.match(/'(?=[,;\t|\r\n]|$)/g)?.length ?? 0
  return opening > 0 && opening === closing
}
