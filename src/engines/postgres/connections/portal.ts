/**
 * Reads a statement's rows in portions, each in one round trip. It needs a transaction block, in
 * which a portal outlasts a Sync. The portal has no name, so the next statement closes it.
 */
import type pg from 'pg'
import type { BoundParameters } from '../parameters.ts'
import type { DescribedColumn } from '../results/type-catalog.ts'
import { MessageWriter } from '../wire/message-writer.ts'

export type TextRow = ReadonlyArray<string | null>

export interface RowsRead {
  readonly columns: readonly DescribedColumn[]
  readonly rows: readonly TextRow[]
  readonly isLast: boolean
  /** Rows that the statement changed, once it has ended; null where it counts none. */
  readonly count: number | null
}

const COUNT_IN_TAG = / (\d+)$/

export class Portal {
  readonly #client: pg.ClientBase
  /** Holds the opening messages until the first read. */
  readonly #writer = new MessageWriter()
  #columns: readonly DescribedColumn[] = []
  #isSuspended = false

  /** The commands `before` travel with the first read. If one fails, the statement does not run. */
  constructor(
    client: pg.ClientBase,
    sql: string,
    { values, types }: BoundParameters,
    before: readonly string[] = [],
  ) {
    this.#client = client
    for (const command of before) this.#writer.command(command)
    this.#writer.parse('', sql, types).bind('', values).describePortal('')
  }

  /** Reads up to `rowsMax` more rows. @throws the server's error */
  read(rowsMax: number): Promise<RowsRead> {
    return this.#exchange(this.#writer.execute('', rowsMax).sync().take())
  }

  /** Frees the rest of an abandoned result. */
  async close(): Promise<void> {
    if (this.#isSuspended) await this.#exchange(this.#writer.closePortal('').sync().take())
  }

  /** Sends messages as a custom query of `pg`, which calls these handlers by name. */
  #exchange(messages: Buffer): Promise<RowsRead> {
    const { promise, resolve, reject } = Promise.withResolvers<RowsRead>()
    const rows: TextRow[] = []
    let tag = ''
    this.#isSuspended = false
    this.#client.query({
      submit: ({ stream }: pg.Connection) => {
        // A returned value would count as an error.
        stream.write(messages)
      },
      handleRowDescription: ({ fields }: { fields: DescribedColumn[] }) => (this.#columns = fields),
      handleDataRow: ({ fields }: { fields: TextRow }) => rows.push(fields),
      handleCommandComplete: ({ text }: { text: string }) => (tag = text),
      handleEmptyQuery: () => (tag = ''),
      handlePortalSuspended: () => (this.#isSuspended = true),
      handleError: reject,
      handleReadyForQuery: (connection: pg.Connection) => {
        // Any message stops the server's timer for idle transactions. A slow reader is not idle.
        if (this.#isSuspended) connection.flush()
        const digits = COUNT_IN_TAG.exec(tag)?.[1]
        const count = digits === undefined ? null : Number(digits)
        resolve({ columns: this.#columns, rows, isLast: !this.#isSuspended, count })
      },
    })
    return promise
  }
}
