/** A node of one build with a DuckDB primary, and its clients. */
import { join } from 'node:path'
import pg from 'pg'
import { collect } from '../../../test/support/collect.ts'
import { freePort } from '../../../test/support/processes/free-port.ts'
import { createFile, createHost, eventually } from '../../lab/copies/site.ts'
import type { LabNode } from '../../lab/lab-node.ts'

const DATABASE = 'bench'

export type Send = (sql: string, parameters?: number[]) => Promise<unknown>

export interface Session {
  readonly send: Send
  /** Sends BEGIN, the statement and COMMIT. */
  readonly sendInTransaction: (sql: string) => Promise<unknown>
}

export class ServedBuild {
  readonly #node: LabNode
  readonly #port: number
  readonly #file: string
  readonly #connections: pg.Client[] = []

  private constructor(node: LabNode, port: number, file: string) {
    this.#node = node
    this.#port = port
    this.#file = file
  }

  /** Call `createMeshKey` for the folder first. The nodes have no seeds, so they never meet. */
  static async create(folder: string, host: number, checkout: string): Promise<ServedBuild> {
    const port = await freePort()
    const file = join(folder, `${DATABASE}${host}.duckdb`)
    const flags = [
      ...['--listen', '127.0.0.1:0', '--postgres-listen', `127.0.0.1:${port}`],
      ...['--db', `${DATABASE}=${file},role=primary`],
    ]
    return new ServedBuild(createHost(folder, host, { flags, checkout }), port, file)
  }

  async start(schema: string): Promise<void> {
    await createFile(this.#file, schema)
    await this.#node.client()
    await eventually('the PostgreSQL port', async () => (await this.port()).send('SELECT 1'))
  }

  async port(): Promise<Session> {
    const client = new pg.Client(`postgres://bench@127.0.0.1:${this.#port}/${DATABASE}`)
    // The next statement fails, too.
    client.on('error', () => undefined)
    await client.connect()
    this.#connections.push(client)
    return {
      send: (sql, parameters) => client.query(sql, parameters),
      sendInTransaction: async (sql) => {
        for (const statement of ['BEGIN', sql, 'COMMIT']) await client.query(statement)
      },
    }
  }

  async library(): Promise<Session> {
    const client = await this.#node.client()
    return {
      send: async (sql, parameters = []) =>
        await collect(await client.query(sql, { database: DATABASE, parameters })),
      sendInTransaction: (sql) =>
        client.transaction(DATABASE, async (transaction) => collect(await transaction.query(sql))),
    }
  }

  async stop(): Promise<void> {
    await Promise.all(this.#connections.map((client) => client.end()))
    await this.#node.kill(true)
  }
}
