/** PostgreSQL clients that write and read the table `ledger` of `bank` while nodes come and go. */
import { setTimeout as delay } from 'node:timers/promises'
import pg from 'pg'
import { until } from '../support/processes/nodes.ts'

/** Pauses between statements, which leave the CPU to the nodes. */
const WRITE_PAUSE_MS = 50
const READ_PAUSE_MS = 200
/** SQLSTATEs after which a write may or may not have been committed. */
const UNKNOWN_OUTCOMES = new Set(['08007', '40003'])

async function connect(port: number): Promise<pg.Client> {
  const client = new pg.Client(`postgres://mesh@127.0.0.1:${port}/bank`)
  // The next statement reports a lost connection.
  client.on('error', () => undefined)
  await client.connect()
  await client.query("SET reedbase.consistency = 'strong'")
  return client
}

/** One writer, which sends each write to the next node, and one reader at each node. */
export class LedgerClients {
  /** The ids whose writes were acknowledged, in rising order. */
  readonly acknowledged: number[] = []
  /** The ids whose writes ended with an unknown outcome. */
  readonly unanswered = new Set<number>()
  /** Describes each read that lacked a write which was acknowledged before it began. */
  readonly staleReads: string[] = []
  /** The number of successful statements of each connection. */
  readonly #successes = new Map<string, number>()
  readonly #connections = new Map<string, pg.Client>()
  readonly #loops: Array<Promise<void>>
  #isStopped = false

  constructor(ports: readonly number[]) {
    for (const port of ports) this.#successes.set(`write ${port}`, 0).set(`read ${port}`, 0)
    this.#loops = [this.#write(ports), ...ports.map((port) => this.#read(port))]
  }

  /** Waits until each node has taken five more writes and five more reads. */
  async untilAllProgress(): Promise<void> {
    for (const [name, before] of [...this.#successes])
      await until(`a client to ${name}`, () => (this.#successes.get(name) ?? 0) >= before + 5)
  }

  /** Returns the ids in the node's own copy, once that has the last acknowledged write. */
  async ownLedgerAt(port: number): Promise<number[]> {
    const client = await connect(port)
    try {
      await client.query("SET reedbase.route = 'local-only'; SET reedbase.consistency = 'eventual'")
      return await until(`the copy at port ${port} to catch up`, async () => {
        const { rows } = await client.query<{ id: number }>('SELECT id FROM ledger ORDER BY id')
        const ids = rows.map(({ id }) => id)
        return ids.includes(this.acknowledged.at(-1) ?? 0) ? ids : null
      })
    } finally {
      await client.end()
    }
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await Promise.all(this.#loops)
    await Promise.all([...this.#connections.values()].map((client) => client.end()))
    this.#connections.clear()
  }

  async #write(ports: readonly number[]): Promise<void> {
    for (let id = 1; !this.#isStopped; id++) {
      await this.#attempt('write', ports[id % ports.length] as number, async (client) => {
        try {
          await client.query('INSERT INTO ledger VALUES ($1)', [id])
          this.acknowledged.push(id)
        } catch (error) {
          const isRefused =
            error instanceof pg.DatabaseError &&
            error.severity === 'ERROR' &&
            !UNKNOWN_OUTCOMES.has(error.code ?? '')
          if (!isRefused) this.unanswered.add(id)
          throw error
        }
      })
      await delay(WRITE_PAUSE_MS)
    }
  }

  async #read(port: number): Promise<void> {
    while (!this.#isStopped) {
      await this.#attempt('read', port, async (client) => {
        const expected = [...this.acknowledged]
        const { rows } = await client.query<{ id: number }>('SELECT id FROM ledger')
        const found = new Set(rows.map(({ id }) => id))
        const missed = expected.filter((id) => !found.has(id))
        if (missed.length > 0) this.staleReads.push(`port ${port} lacked ${missed.join(', ')}`)
      })
      await delay(READ_PAUSE_MS)
    }
  }

  /** After a failure, the next attempt opens a new connection, as a pool would. */
  async #attempt(
    access: 'read' | 'write',
    port: number,
    work: (client: pg.Client) => Promise<void>,
  ): Promise<void> {
    const name = `${access} ${port}`
    try {
      const client = this.#connections.get(name) ?? (await connect(port))
      this.#connections.set(name, client)
      await work(client)
      this.#successes.set(name, (this.#successes.get(name) ?? 0) + 1)
    } catch {
      await this.#connections.get(name)?.end()
      this.#connections.delete(name)
    }
  }
}
