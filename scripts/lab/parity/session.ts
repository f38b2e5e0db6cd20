/** A client's connection, which records each answer in a form that both runs can share. */
import { createHash } from 'node:crypto'
import { Connection } from '../../../test/conformance/differential/connection.ts'
import { simple } from '../../../test/conformance/differential/requests.ts'
import { client } from '../../../test/support/postgres-messages.ts'
import type { DayClock } from './clock.ts'
import type { Answer } from './events.ts'

/** A first column that names the server of a read. Its value is not compared. */
export const SERVER = 'inet_server_port() AS server'
const SERVER_VALUE = /^(DataRow |CopyData ")(\d+)/
const ROW = /^(DataRow|CopyData) /
/** ParseComplete depends on whether the connection is new. */
const NOT_COMPARED = /^(ParseComplete|NoticeResponse)/
const ROWS_SHOWN_CHARS = 160

export interface Target {
  readonly port: number
  readonly database: string
  /** The primary's answer to inet_server_port(). */
  readonly primaryPort: number
}

export interface AskOptions {
  /** Chooses the extended protocol. */
  readonly values?: readonly number[]
  /** Prepares the statement under this name, once for each connection. */
  readonly name?: string
  /** Sent with a Sync, in place of the SQL. */
  readonly messages?: readonly Buffer[]
  readonly isShortRead?: boolean
  readonly expectedSqlState?: string
  /** Replaces a row that differs between runs, such as a time, by what must be equal. */
  readonly mask?: (row: string) => string
}

export class Session {
  readonly #target: Target
  readonly #clock: DayClock
  readonly #record: (answer: Answer) => void
  readonly #prepared = new Set<string>()
  #connection: Connection | null = null

  constructor(target: Target, clock: DayClock, record: (answer: Answer) => void) {
    this.#target = target
    this.#clock = clock
    this.#record = record
  }

  get database(): string {
    return this.#target.database
  }

  async read(columnsAndRest: string, options: AskOptions = {}): Promise<void> {
    await this.ask(`SELECT ${SERVER}, ${columnsAndRest}`, { ...options, isShortRead: true })
  }

  /** Records the answer, and resolves with its first row. A login counts towards its time. */
  async ask(sql: string, options: AskOptions = {}): Promise<string | undefined> {
    const fromMs = this.#clock.nowMs
    const lines = await this.send(sql, options)
    const toMs = this.#clock.nowMs
    const rows = lines.filter((line) => ROW.test(line))
    const others = lines.filter((line) => !ROW.test(line) && !NOT_COMPARED.test(line))
    const port = sql.includes(SERVER) ? SERVER_VALUE.exec(rows[0] ?? '')?.[2] : undefined
    const masked = rows.map((row) =>
      port === undefined ? (options.mask?.(row) ?? row) : row.replace(SERVER_VALUE, '$1*'),
    )
    this.#record({
      fromMs,
      toMs,
      sql: options.values === undefined ? sql : `${sql} [${options.values.join(', ')}]`,
      text: [...digest(masked), ...others].join('; '),
      error: this.#errorIn(others),
      isErrorExpected: others.includes(`ErrorResponse ${options.expectedSqlState}`),
      isShortRead: options.isShortRead ?? false,
      hasMoved: port === undefined ? null : Number(port) !== this.#target.primaryPort,
    })
    return rows[0]?.replace(ROW, '')
  }

  /** Resolves with the server's messages, without recording them. */
  async send(sql: string, options: AskOptions = {}): Promise<string[]> {
    this.#connection ??= await Connection.open(this.#target.port, this.#target.database)
    const { values, name = '' } = options
    const messages =
      options.messages ??
      (values && [
        ...(this.#prepared.has(name) ? [] : [client.parse(sql, name)]),
        client.bind({ statement: name, values: values.map(String) }),
        client.describePortal(),
        client.execute(),
      ])
    this.#connection.send([
      messages ? { protocol: 'extended', statements: [{ text: sql, messages }] } : simple(sql),
    ])
    const lines = await this.#connection.answer()
    if (name !== '' && lines.includes('ParseComplete')) this.#prepared.add(name)
    return lines
  }

  #errorIn(lines: readonly string[]): string | null {
    const sqlState = lines.findLast((line) => line.startsWith('ErrorResponse'))?.slice(-5)
    const end = lines.at(-1)?.startsWith('ReadyForQuery') ? undefined : `(${lines.at(-1)})`
    if (sqlState === undefined && end === undefined) return null
    return [sqlState, sqlState && this.#connection?.lastError, end].filter(Boolean).join(' ')
  }

  /** The next statement opens a new connection. */
  close(): void {
    this.#connection?.close()
    this.#connection = null
    this.#prepared.clear()
  }
}

function digest(rows: readonly string[]): readonly string[] {
  const text = rows.join('\n')
  if (text.length <= ROWS_SHOWN_CHARS) return rows
  return [
    `${rows.length} rows, digest ${createHash('sha1').update(text).digest('hex').slice(0, 16)}`,
  ]
}
