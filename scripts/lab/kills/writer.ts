/**
 * One client that writes, and its record: a DuckDB in the lab's memory that has got every
 * acknowledged write, and the values of chance as the client last saw them.
 */
import type { DuckDBConnection } from '@duckdb/node-api'
import type { Random } from '../../../src/base/core/random.ts'
import type { Client, Transaction } from '../../../src/index.ts'
import { DICE, nextWrite, SETUP, SHAPE, type Write } from './workload.ts'

export const DATABASE = 'lab'
/** Errors that promise that the write has changed nothing. */
const REFUSALS: ReadonlySet<unknown> = new Set(['ERR_SQL', 'ERR_TRANSACTION_CONFLICT'])
const ROLLBACK = new Error('rolled back on purpose')

export class Writer {
  readonly counts = { acknowledged: 0, refused: 0, unanswered: 0 }
  readonly #schema: string
  readonly #record: DuckDBConnection
  readonly #random: Random
  #serial = 0
  /** The write whose outcome the client has not learned. */
  #open: Write | null = null
  /** Null if the table has been written since it was last read. */
  #dice: string | null = null

  constructor(schema: string, record: DuckDBConnection, random: Random) {
    this.#schema = schema
    this.#record = record
    this.#random = random
  }

  async setUp(client: Client): Promise<void> {
    await this.#send(client, { statements: SETUP })
    await this.#apply({ statements: SETUP })
  }

  /** Writes until the signal aborts or the outcome of a write is unknown. */
  async run(client: Client, signal: AbortSignal, onSend: (write: Write) => void): Promise<void> {
    while (!signal.aborted) {
      const write = nextWrite(this.#random, ++this.#serial)
      onSend(write)
      try {
        await this.#send(client, write)
      } catch (error) {
        if (error === ROLLBACK || REFUSALS.has((error as { code?: unknown }).code)) {
          this.counts.refused++
          continue
        }
        this.counts.unanswered++
        if (write.isRolledBack !== true) this.#open = write
        return
      }
      this.counts.acknowledged++
      await this.#apply(write)
      // A read that the kill cuts off has seen nothing.
      if (throwsDice(write)) this.#dice = await this.#read(client, DICE).catch(() => null)
    }
  }

  /** Returns how the database differs from the record; null if it does not. */
  async verify(client: Client): Promise<string | null> {
    const open = this.#open
    this.#open = null
    const shape = await this.#read(client, SHAPE)
    const dice = await this.#read(client, DICE)
    const seen = this.#dice ?? dice
    this.#dice = dice
    const before = await this.#recordedShape()
    if (shape === before && dice === seen) return null
    // An unanswered write may have taken effect, but only as a whole.
    if (open !== null && (await this.#applies(open)) && shape === (await this.#recordedShape())) {
      const changesDice = shape !== before || open.statements.some((sql) => sql.includes('USING'))
      if (dice === seen || (throwsDice(open) && changesDice)) return null
    }
    const unanswered = `unanswered: ${open?.statements.join('; ') ?? 'nothing'}`
    if (shape === before)
      return `${this.#schema}.dice has other values than were seen; ${unanswered}`
    const [found, recorded] = [new Set(shape.split('\n')), new Set(before.split('\n'))]
    const only = (a: Set<string>, b: Set<string>): string =>
      [...a].filter((l) => !b.has(l)).join(', ')
    return `${this.#schema} lacks [${only(recorded, found)}] and has [${only(found, recorded)}]; ${unanswered}`
  }

  async #send(client: Client, { statements, isRolledBack = false }: Write): Promise<void> {
    const sendAll = async (target: Pick<Transaction, 'query'>): Promise<void> => {
      for (const sql of statements) await firstText(await target.query(this.#own(sql)))
      if (isRolledBack) throw ROLLBACK
    }
    if (statements.length > 1 || isRolledBack) await client.transaction(DATABASE, sendAll)
    else await sendAll(client)
  }

  async #apply({ statements }: Write): Promise<void> {
    for (const sql of statements) if (sql !== 'CHECKPOINT') await this.#record.run(this.#own(sql))
  }

  /** Applies a write that may be one of those that fail. Returns whether it worked. */
  async #applies(write: Write): Promise<boolean> {
    await this.#record.run('BEGIN')
    const [{ status }] = await Promise.allSettled([this.#apply(write)])
    await this.#record.run(status === 'fulfilled' ? 'COMMIT' : 'ROLLBACK')
    return status === 'fulfilled'
  }

  async #recordedShape(): Promise<string> {
    const reader = await this.#record.runAndReadAll(this.#own(SHAPE))
    return reader.getRows()[0]?.[0] as string
  }

  /** Each read has another text, because a node refuses one that ran in two dying engines. */
  async #read(client: Client, sql: string): Promise<string> {
    return await firstText(await client.query(`${this.#own(sql)} LIMIT ${++this.#serial}`))
  }

  #own(sql: string): string {
    return sql.replaceAll('@', this.#schema)
  }
}

function throwsDice({ statements }: Write): boolean {
  return statements.some((sql) => sql.includes('@.dice'))
}

/** Reads a result to its end, and returns the column `text` of its first row. */
export async function firstText(result: Awaited<ReturnType<Client['query']>>): Promise<string> {
  let text: string | undefined
  for await (const row of result.rows<{ text?: string }>()) text ??= row.text
  return text ?? ''
}
