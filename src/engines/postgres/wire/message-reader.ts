/** Splits what a server sends into messages; rows that follow one another come in one piece. */
import pg from 'pg'
import type { DescribedColumn } from '../results/type-catalog.ts'

const HEAD_BYTES = 5
const DATA_ROW = 0x44

export interface MessageHandler {
  /** Whole DataRow messages, as the server sent them. */
  handleRows(messages: Buffer, rows: number): void
  /** Any other message. `body` is without type and length. */
  handleMessage(type: string, body: Buffer): void
}

export class MessageReader {
  /** An unfinished message, and how many bytes it needs at least. */
  #parts: Buffer[] = []
  #partBytes = 0
  #neededBytes = 0

  /** @throws Error on what is no message */
  push(received: Buffer, handler: MessageHandler): void {
    let chunk = received
    if (this.#partBytes > 0) {
      this.#parts.push(chunk)
      this.#partBytes += chunk.length
      if (this.#partBytes < this.#neededBytes) return
      chunk = Buffer.concat(this.#parts, this.#partBytes)
      this.#parts = []
      this.#partBytes = 0
    }
    const end = chunk.length
    let at = 0
    let rows = 0
    let rowsStart = 0
    while (end - at >= HEAD_BYTES) {
      const bytes = 1 + readInt32(chunk, at + 1)
      if (bytes < HEAD_BYTES) throw new Error('the server sent a message without an end')
      if (end - at < bytes) {
        this.#neededBytes = bytes
        break
      }
      const type = chunk[at] as number
      if (type === DATA_ROW) {
        if (rows === 0) rowsStart = at
        rows++
      } else {
        if (rows > 0) handler.handleRows(chunk.subarray(rowsStart, at), rows)
        rows = 0
        handler.handleMessage(
          String.fromCharCode(type),
          chunk.subarray(at + HEAD_BYTES, at + bytes),
        )
      }
      at += bytes
    }
    if (rows > 0) handler.handleRows(chunk.subarray(rowsStart, at), rows)
    if (at === end) return
    if (end - at < HEAD_BYTES) this.#neededBytes = HEAD_BYTES
    this.#parts = [chunk.subarray(at)]
    this.#partBytes = end - at
  }
}

function readInt32(bytes: Buffer, at: number): number {
  return (
    ((bytes[at] as number) << 24) |
    ((bytes[at + 1] as number) << 16) |
    ((bytes[at + 2] as number) << 8) |
    (bytes[at + 3] as number)
  )
}

/** Columns of a result: the same object for each run of a prepared statement. */
export interface ResultDescription {
  readonly columns: readonly DescribedColumn[]
}

/** RowDescription. */
export function readColumns(body: Buffer): DescribedColumn[] {
  const columns: DescribedColumn[] = []
  const count = body.readUInt16BE(0)
  let at = 2
  for (let index = 0; index < count; index++) {
    const nameEnd = body.indexOf(0, at)
    columns.push({
      name: body.toString('utf8', at, nameEnd),
      // After the table's OID and the column's number there.
      dataTypeID: body.readUInt32BE(nameEnd + 7),
      dataTypeModifier: body.readInt32BE(nameEnd + 13),
    })
    at = nameEnd + 19
  }
  return columns
}

/** Fields of an error by their letter, in the client's words. */
const ERROR_FIELDS = {
  S: 'severity',
  C: 'code',
  D: 'detail',
  H: 'hint',
  P: 'position',
  p: 'internalPosition',
  q: 'internalQuery',
  W: 'where',
  s: 'schema',
  t: 'table',
  c: 'column',
  d: 'dataType',
  n: 'constraint',
  F: 'file',
  L: 'line',
  R: 'routine',
} as const satisfies Readonly<Record<string, keyof pg.DatabaseError>>

/** ErrorResponse, as the client `pg` would throw it. */
export function readError(body: Buffer): pg.DatabaseError {
  const fields = new Map<string, string>()
  for (let at = 0; at < body.length && body[at] !== 0;) {
    const end = body.indexOf(0, at)
    fields.set(String.fromCharCode(body[at] as number), body.toString('utf8', at + 1, end))
    at = end + 1
  }
  const error = new pg.DatabaseError(fields.get('M') ?? '', body.length, 'error')
  for (const [letter, name] of Object.entries(ERROR_FIELDS)) {
    const value = fields.get(letter)
    if (value !== undefined) error[name] = value
  }
  return error
}

/** Rows that a command counts, by its tag such as `INSERT 0 5`; null when it counts none. */
export function readCount(body: Buffer): number | null {
  const match = / (\d+)$/.exec(body.toString('latin1', 0, body.length - 1))
  return match === null ? null : Number(match[1])
}
