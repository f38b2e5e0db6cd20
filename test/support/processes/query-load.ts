/** Steady queries of several clients, which remember every failure. */
import type { Client } from '../../../src/client/types.ts'

/**
 * Clients of a restarting node wait for it, and a slow test machine needs long for its start. This
 * bound only ends queries that were lost.
 */
const timeoutMs = 120_000

export interface QueryLoadOptions {
  /** Sent in turns. */
  readonly statements: ReadonlyArray<readonly [database: string, sql: string]>
  /** Queries a second of all clients together. */
  readonly queriesPerSecond: number
  /** A client with this many unanswered queries skips its turns. Default: no limit. */
  readonly unansweredMax?: number
}

/** Sends queries at a fixed rate, whether or not earlier ones have been answered. */
export class QueryLoad {
  answered = 0
  readonly failures: string[] = []
  readonly #timers: readonly NodeJS.Timeout[]
  readonly #running = new Set<Promise<void>>()
  #sent = 0

  constructor(
    clients: readonly Client[],
    { statements, queriesPerSecond, unansweredMax = Infinity }: QueryLoadOptions,
  ) {
    this.#timers = clients.map((client, index) => {
      let unanswered = 0
      return setInterval(
        () => {
          if (unanswered >= unansweredMax) return
          unanswered++
          const [database, sql] = statements[this.#sent++ % statements.length] as [string, string]
          const running = this.#ask(client, database, sql, `client ${index + 1}`)
          this.#running.add(running)
          void running.then(() => {
            unanswered--
            this.#running.delete(running)
          })
        },
        (1_000 * clients.length) / queriesPerSecond,
      )
    })
  }

  async #ask(client: Client, database: string, sql: string, at: string): Promise<void> {
    try {
      const result = await client.query(sql, { database, timeoutMs })
      for await (const row of result.rows()) void row
      this.answered++
    } catch (error) {
      this.failures.push(`${at}, ${sql}: ${String(error)} ${JSON.stringify(error)}`)
    }
  }

  async stop(): Promise<void> {
    for (const timer of this.#timers) clearInterval(timer)
    await Promise.all(this.#running)
  }
}
