/** A client that commits numbered entries, and judges restored files by what it was told. */
import { setTimeout as delay } from 'node:timers/promises'
import { DuckDBInstance } from '@duckdb/node-api'
import type { NodeProcess } from '../../../test/support/processes/nodes.ts'
import { withClient } from '../visitors/site.ts'

export const BULK_ROWS = 400_000
const PAUSE_MS = 100

interface Entry {
  readonly sentMs: number
  /** Null if the commit's outcome is unknown. */
  confirmedMs: number | null
}

export class Ledger {
  readonly entries: Entry[] = []
  isOver = false

  /** Each transaction writes two tables, so that a torn state shows. */
  async write(node: NodeProcess): Promise<void> {
    while (!this.isOver)
      await withClient(node, async (client) => {
        while (!this.isOver) {
          const entry: Entry = { sentMs: Date.now(), confirmedMs: null }
          const number = this.entries.push(entry) - 1
          await client.query(
            `BEGIN; INSERT INTO ledger (entry) VALUES ('${number}'); UPDATE total SET n = n + 1; COMMIT`,
          )
          entry.confirmedMs = Date.now()
          await delay(PAUSE_MS)
        }
      }).catch(() => delay(PAUSE_MS)) // The entry stays unconfirmed.
  }

  /** `earlyMs`: the age, at that moment, of the first confirmed commit that the file lacks. */
  async judge(path: string, momentMs: number): Promise<{ faults: string[]; earlyMs: number }> {
    const database = await DuckDBInstance.create(path, { access_mode: 'READ_ONLY' })
    const connection = await database.connect()
    const numbersOf = async (sql: string): Promise<number[]> =>
      (await connection.runAndReadAll(sql)).getRows().flat().map(Number)
    const held = await numbersOf('SELECT entry::INT FROM ledger ORDER BY 1')
    const [total] = await numbersOf('SELECT n FROM total')
    const [bulk = NaN] = await numbersOf('SELECT count(*) FROM bulk WHERE text = md5(n::TEXT)')
    connection.closeSync()
    database.closeSync()
    const last = held.at(-1) ?? -1
    const lacking = this.entries.findIndex(
      ({ confirmedMs }, number) => confirmedMs !== null && !held.includes(number),
    )
    const faults = [
      total === held.length && bulk % BULK_ROWS === 0 ? [] : 'has part of a transaction',
      lacking >= 0 && lacking < last ? `lacks entry ${lacking}` : [],
      (this.entries[last]?.sentMs ?? 0) > momentMs ? 'has a later commit' : [],
    ].flat()
    return {
      faults,
      earlyMs: Math.max(0, momentMs - (this.entries[lacking]?.confirmedMs ?? momentMs)),
    }
  }
}
