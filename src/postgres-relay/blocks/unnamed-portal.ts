/**
 * The unnamed portal of a block that moves may have rows left, which only its replica's snapshot
 * can give. So they are read there, and bound again at the primary as the bytes that they are.
 * Most requests replace that portal first, and need none of this.
 */
import { textAt, valuesAt } from '../../postgres-protocol/wire/message-fields.ts'
import { MESSAGE_HEAD_BYTES, messageEnd } from '../../postgres-protocol/wire/message-splitter.ts'
import { FrontendMessage } from '../../postgres-protocol/wire/message-types.ts'
import { MessageWriter } from '../../postgres-protocol/wire/message-writer.ts'
import { OWN_STATEMENT } from '../translation/restores.ts'

const BODY = MESSAGE_HEAD_BYTES
const OF_PORTAL = 0x50
const ROWS_MAX = 10_000
/** Keeps the Bind of the carried rows shorter than any usual `statement_timeout`. */
const BYTES_MAX = 1 << 20
const COLUMNS_MAX = 1_600
const BYTEA_OID = 17
/** Names the columns at the primary, by which their description is told from any other. */
const CARRIED_COLUMN = 'reedbase_carried'

/** Fetches the rest of the portal, and one row more than can be carried. */
export const FETCH_REST: Buffer = new MessageWriter()
  .describePortal('')
  .execute('', ROWS_MAX + 1)
  .sync()
  .take()

const LOST = `DO 'BEGIN RAISE serialization_failure USING
  MESSAGE = ''the transaction has left its replica, which had more rows of this portal'',
  HINT = ''Run the transaction again. The statement now runs at the primary.''; END'`

/** A message's use of the unnamed portal. `empties` is a fetch without a limit. */
export type PortalUse = 'replaces' | 'fetches' | 'fetches-one' | 'empties'

export function unnamedPortalUses(messages: Buffer): PortalUse[] {
  const { query, bind, close, execute } = FrontendMessage
  const uses: PortalUse[] = []
  for (let at = 0; at < messages.length; at = messageEnd(messages, at)) {
    const [type, first] = [messages[at], messages[at + BODY]]
    const isClosed = type === close && first === OF_PORTAL && messages[at + BODY + 1] === 0
    if (type === query || (type === bind && first === 0) || isClosed) uses.push('replaces')
    else if (type === execute && first === 0) {
      const limit = messages.readInt32BE(messageEnd(messages, at) - 4)
      uses.push(limit <= 0 ? 'empties' : limit === 1 ? 'fetches-one' : 'fetches')
    }
  }
  return uses
}

export function mayLeaveRows(use: PortalUse | undefined): boolean {
  return use === 'fetches' || use === 'fetches-one'
}

/** The rows that a replica had left. */
export class PortalRest {
  /** Null once the rows have exceeded `ROWS_MAX` or `BYTES_MAX`. */
  #rows: Buffer[] | null = []
  #bytes = 0
  /** The replica's RowDescription; null until all rows have come. */
  description: Buffer | null = null

  /** Takes a DataRow message, whose memory may be used again. */
  add(row: Buffer): void {
    this.#bytes += row.length
    if (this.#bytes > BYTES_MAX || this.#rows?.length === ROWS_MAX) this.#rows = null
    this.#rows?.push(Buffer.from(row))
  }

  /** Returns the batch that binds the rows. If any is missing, a fetch fails with 40001. */
  toBatch(): Buffer {
    const width = this.description?.readUInt16BE(BODY) ?? Infinity
    if (this.#rows === null || width > COLUMNS_MAX) return bindUnnamed(LOST, [])
    const rows = this.#rows.map((row) => valuesAt(row, 0))
    const columns = Array.from({ length: width }, (_, at) => at)
    const sources = columns.map((at) => `pg_catalog.unnest($${at + 1}::pg_catalog.bytea[]), `)
    const sql = `SELECT ${columns.map((at) => `c${at} AS ${CARRIED_COLUMN}`).join()}
      FROM ROWS FROM (${sources.join('')}pg_catalog.generate_series(1, ${rows.length}))
      AS rest (${columns.map((at) => `c${at}, `).join('')}place)`
    const arrays = columns.map((at) => byteaArray(rows.map((row) => row[at] ?? null)))
    return bindUnnamed(sql, arrays)
  }
}

/** Whether the RowDescription at `at` is that of carried rows. */
export function describesCarried(chunk: Buffer, at: number): boolean {
  return chunk.readUInt16BE(at + BODY) > 0 && textAt(chunk, at + BODY + 2) === CARRIED_COLUMN
}

/** Writes a binary array. Its head has dimensions, a null flag, type, length and first index. */
function byteaArray(values: ReadonlyArray<Buffer | null>): Buffer {
  const head = [1, 1, BYTEA_OID, values.length, 1].map(int32)
  const elements = values.flatMap((value) => (value ? [int32(value.length), value] : int32(-1)))
  return Buffer.concat([...head, ...elements])
}

function int32(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(4)
  bytes.writeInt32BE(value)
  return bytes
}

/** In the binary format, the server sends a `bytea` as it is. */
function bindUnnamed(sql: string, values: readonly Buffer[]): Buffer {
  const writer = new MessageWriter().closeStatement(OWN_STATEMENT).parse(OWN_STATEMENT, sql, [])
  return writer
    .bind(OWN_STATEMENT, values, '', 'binary')
    .closeStatement(OWN_STATEMENT)
    .sync()
    .take()
}
