/** Splits CSV and JSON Lines that are spelled exactly as `rdb db:query` prints them. */
import { isUtf8 } from 'node:buffer'
import { readBytes } from '../../../engines/files/file-bytes.ts'
import { ExactNumber, type ResultValue } from '../../../query-protocol/results/types.ts'
import { toJson } from '../../../query-protocol/results/value-text.ts'

/** The input is not what `rdb db:query` prints, so the general readers take the files. */
export class NotPrinted extends Error {}

export type Fields = Readonly<Record<string, ResultValue>>

const RECORD_BYTES_MAX = 2 ** 27
const LINE_FEED = 0x0a

/** Yields the records without their line feeds, a chunk at a time. @throws NotPrinted */
export async function* readRecords(path: string, isCsv: boolean): AsyncGenerator<string[]> {
  let rest = Buffer.alloc(0)
  /** The lines of a record that has an open quote. */
  let open = ''
  for await (const chunk of readBytes(path)) {
    const bytes = Buffer.concat([rest, chunk])
    const lines = bytes.subarray(0, bytes.lastIndexOf(LINE_FEED) + 1)
    rest = bytes.subarray(lines.length)
    if (!isUtf8(lines) || rest.length + open.length > RECORD_BYTES_MAX) throw new NotPrinted()
    const records: string[] = []
    for (const line of lines.toString().split('\n').slice(0, -1)) {
      const hasOddQuotes = isCsv && line.includes('"') && line.split('"').length % 2 === 0
      if (hasOddQuotes === (open === '')) open += `${line}\n`
      else {
        records.push(open + line)
        open = ''
      }
    }
    yield records
  }
  if (rest.length > 0 || open !== '') throw new NotPrinted()
}

/** The inverse of `csvLine`, which quotes a cell only if it must. @throws NotPrinted */
export function csvCells(record: string): Array<string | null> {
  const cells: Array<string | null> = []
  for (let start = 0; start <= record.length;) {
    const isQuoted = record[start] === '"'
    let end = start
    while (record[end] === '"') {
      end = record.indexOf('"', end + 1) + 1
      if (end === 0) throw new NotPrinted()
    }
    const comma = record.indexOf(',', end)
    const cellEnd = comma === -1 ? record.length : comma
    if (isQuoted) {
      const text = record.slice(start + 1, end - 1)
      if (cellEnd !== end || !/^$|[",\r\n]/.test(text)) throw new NotPrinted()
      cells.push(text.replaceAll('""', '"'))
    } else {
      const text = record.slice(start, cellEnd)
      if (/["\r\n]/.test(text)) throw new NotPrinted()
      cells.push(text === '' ? null : text)
    }
    start = cellEnd + 1
  }
  return cells
}

/** The inverse of `toJson`. Numbers keep their digits. @throws NotPrinted */
export function parsePrinted(text: string): ResultValue {
  const value = parseExactly(text)
  if (toJson(value) !== text) throw new NotPrinted()
  return value
}

/** Parses a line of JSON Lines. @throws NotPrinted */
export function jsonRecord(line: string): Fields {
  const plain = parse(line)
  if (JSON.stringify(plain) === line) return fieldsOf(plain)
  const fields = fieldsOf(parseExactly(line))
  // An object lists names such as "2024" first, so the members are compared in any order.
  const members = Object.entries(fields).map(([name, value]) => `${toJson(name)}:${toJson(value)}`)
  const isWhole = `{${members.join()}}`.length === line.length
  if (!isWhole || !members.every((member) => line.includes(member))) throw new NotPrinted()
  return fields
}

/** @throws NotPrinted unless the value is an object */
export function fieldsOf(value: ResultValue): Fields {
  if (value === null || Object.getPrototypeOf(value) !== Object.prototype) throw new NotPrinted()
  return value as Fields
}

/** @throws NotPrinted unless the object has exactly these names */
export function valuesOf(fields: Fields, names: readonly string[]): ResultValue[] {
  if (Object.keys(fields).length !== names.length) throw new NotPrinted()
  return names.map((name) => {
    if (!Object.hasOwn(fields, name)) throw new NotPrinted()
    return fields[name] ?? null
  })
}

function parseExactly(text: string): ResultValue {
  return parse(text, (_, value: unknown, context?: { readonly source: string }) =>
    typeof value === 'number' && context !== undefined ? new ExactNumber(context.source) : value,
  )
}

function parse(text: string, reviver?: (key: string, value: unknown) => unknown): ResultValue {
  try {
    return JSON.parse(text, reviver) as ResultValue
  } catch {
    throw new NotPrinted()
  }
}
