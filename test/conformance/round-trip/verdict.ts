/** Compares a table that was read with the values that its writer was given. */
import type { TableColumn, TableNotice } from '../../../src/engines/file-tables.ts'

type Row = ReadonlyArray<string | null>
type Kind = 'integer' | 'decimal' | 'float' | 'boolean' | 'date' | 'timestamp' | 'time' | 'text'

export interface WrittenFile {
  readonly seed: number
  readonly writer: string
  readonly file: string
  readonly names: readonly string[]
  readonly kinds: readonly Kind[]
  readonly rows: readonly Row[]
  /** The options with which COPY reads the file; null if it has no such format. */
  readonly copyOptions?: string | null
  /** The columns whose cells have two common readings. */
  readonly ambiguous?: readonly string[]
  /** `row` is the index of the row that the damage has changed, if any. */
  readonly damage: { kind: string; line: number; row: number | null } | null
}

export interface ReadFile {
  readonly columns: readonly TableColumn[]
  readonly rows: readonly Row[]
  readonly notices: readonly TableNotice[]
}

/** Returns what differs without a warning that names its place; null if nothing does. */
export function silentDifference(written: WrittenFile, read: ReadFile): string | null {
  const { names, kinds, damage } = written
  const doubts = read.notices.filter(({ isDoubt }) => isDoubt === true)
  const isNamed =
    damage !== null &&
    read.notices
      .filter(({ kind, isDoubt }) => isDoubt === true || kind === 'line-too-short')
      .some(({ line }) => line === damage.line)
  // A doubt about the whole file, such as its delimiter, or about its first line, the header.
  if (doubts.some(({ line, column }) => column === null && (line ?? 1) === 1)) return null
  const found = read.columns.map(({ name }) => name)
  if (
    names.some((name, index) => name !== found[index]) ||
    (!isNamed && found.length > names.length)
  )
    return `the columns ${show(names)} came back as ${show(found)}`
  if (damage !== null && damage.row !== null && !isNamed)
    return `no warning names line ${damage.line} (${damage.kind})`

  const compared = [...names.keys()].filter((index) =>
    doubts.every(({ column, line }) => column !== names[index] || line === damage?.line),
  )
  // A line without values may be a row of nulls or nothing. A notice must name it.
  const isEmptyNamed = read.notices.some(({ kind }) => kind === 'line-below-table')
  const isKept = (row: Row): boolean => !isEmptyNamed || row.join('') !== ''
  const [rows, readRows] = [written.rows.filter(isKept), read.rows.filter(isKept)]
  if (damage !== null && damage.row !== null) {
    const at = written.rows.slice(0, damage.row).filter(isKept).length
    const count = Number(isKept(written.rows[damage.row] ?? []))
    readRows.splice(at, Number(readRows.length > rows.length - count))
    rows.splice(at, count)
  }
  if (rows.length !== readRows.length) return `${rows.length} rows came back as ${readRows.length}`
  for (const index of compared) {
    const kind = kinds[index] as Kind
    const at = rows.findIndex(
      (row, at) => plain(kind, row[index] ?? null) !== plain(kind, readRows[at]?.[index] ?? null),
    )
    if (at !== -1)
      return `${kind} ${show(rows[at]?.[index])} came back as ${show(readRows[at]?.[index])} in row ${at + 1}`
    // Numbers as text keep their digits, but no longer sort or add up.
    const isText =
      read.columns[index]?.type === 'VARCHAR' && rows.some((row) => row[index] !== null)
    const isExplained = isNamed || read.notices.some(({ column }) => column === names[index])
    if (isText && kind !== 'text' && !isExplained)
      return `the ${kind} column ${names[index]} became text without a notice`
  }
  return null
}

/** One spelling for each value. A text file cannot tell an empty text from null. */
function plain(kind: Kind, text: string | null): string | null {
  if (text === null || text === '') return null
  switch (kind) {
    case 'text':
      return text
    case 'float':
      return String(Number(text))
    case 'integer':
    case 'decimal':
      return plainDigits(text)
    case 'boolean':
      return text.toLowerCase().replace(/^(t)rue$|^(f)alse$/, '$1$2')
    default:
      return text
        .replace('T', ' ')
        .replace(/Z$|\+00$/, '')
        .replace(/(\.\d*?)0*$/, '$1')
        .replace(/\.$/, '')
        .replace(/ 00:00:00$/, '')
  }
}

/** The significant digits and the exponent of a number. */
function plainDigits(text: string): string {
  const match = /^(-?)(\d*)\.?(\d*)(?:e([-+]?\d+))?$/i.exec(text)
  if (match === null) return text
  const [, sign, whole = '', fraction = '', exponent = '0'] = match
  const digits = (whole + fraction).replace(/^0+/, '')
  const significant = digits.replace(/0+$/, '')
  const power = Number(exponent) - fraction.length + digits.length - significant.length
  return significant === '' ? '0' : `${sign}${significant}e${power}`
}

function show(value: unknown): string {
  return JSON.stringify(value).slice(0, 120)
}
