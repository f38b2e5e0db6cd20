/** Nodes beside PostgreSQL servers, each with a client of the library and PostgreSQL's port. */
import pg from 'pg'
import { connect } from '../../../src/client/connect.ts'
import type { Client, QueryOptions, Transaction } from '../../../src/client/types.ts'
import { type NodeProcess, type TestMesh, until } from './nodes.ts'
import type { TestServer } from './postgres.ts'

/** Sends one statement, and resolves with the first value of its result as text. */
export type Ask = (sql: string) => Promise<string>

export const DATABASE = 'shop'

export class ServedNode {
  readonly process: NodeProcess
  readonly server: TestServer
  readonly #client: Client
  readonly #port: number
  readonly #connections: pg.Client[] = []

  private constructor(process: NodeProcess, server: TestServer, client: Client, port: number) {
    this.process = process
    this.server = server
    this.#client = client
    this.#port = port
  }

  /** Joins the first running node of the mesh. `settings` follow the URL, as in `,writers=all`. */
  static async start(
    mesh: TestMesh,
    { name, server, settings = '' }: { name: string; server: TestServer; settings?: string },
  ): Promise<ServedNode> {
    const seed = mesh.nodes.find(({ runtime, hasExited }) => runtime !== null && !hasExited)
    const node = await mesh.start(name, {
      seeds: seed?.runtime?.tcpMultiaddrs.slice(0, 1) ?? [],
      args: [
        ...['--postgres-listen', '127.0.0.1:0', '--latency-threshold', '60s'],
        ...['--overload-dwell', '0ms'],
      ],
      databaseArgs: ['--db', `${DATABASE}=${server.url()}${settings}`],
    })
    await node.ready()
    // The load of the test's host must not move any statement.
    await node.drill(10, 10)
    const address = await until('the address', async () => (await node.status()).postgres)
    const client = await connect({ dataDir: node.dataDir, timeoutMs: 60_000 })
    return new ServedNode(node, server, client, Number(address.split(':')[1]))
  }

  /** Asks through the library. */
  library(options: QueryOptions = {}): Ask {
    return async (sql) => {
      const result = await this.#client.query(sql, { database: DATABASE, ...options })
      const values: unknown[] = []
      for await (const row of result.rows()) values.push(Object.values(row)[0])
      return values.slice(0, 1).join()
    }
  }

  /** Opens a session at the node's PostgreSQL port. */
  async port(parameters = ''): Promise<Ask> {
    const connection = new pg.Client(
      `postgres://mesh@127.0.0.1:${this.#port}/${DATABASE}${parameters}`,
    )
    connection.on('error', () => undefined) // The query reports it.
    await connection.connect()
    this.#connections.push(connection)
    return async (text) => {
      const { rows } = await connection.query<unknown[]>({ text, rowMode: 'array' })
      return (rows[0] ?? []).slice(0, 1).join()
    }
  }

  /** Resolves with a new session of the library, and one at the PostgreSQL port. */
  async sessions(): Promise<readonly [Ask, Ask]> {
    return [this.library({ session: crypto.randomUUID() }), await this.port()]
  }

  transaction<T>(work: (transaction: Transaction) => Promise<T>): Promise<T> {
    return this.#client.transaction(DATABASE, work)
  }

  async kill(): Promise<void> {
    this.process.child.kill('SIGKILL')
    await this.process.exited
  }

  async close(): Promise<void> {
    await Promise.all([this.#client.close(), ...this.#connections.map((one) => one.end())])
  }
}

/** Waits until each of the nodes knows the copies of all to be ready, and to take writes. */
export async function untilAllWrite(nodes: readonly ServedNode[]): Promise<void> {
  for (const { process } of nodes)
    await until(`${process.name} to know ${nodes.length} writers`, async () => {
      const { nodes: copies } = await process.nodes(DATABASE)
      return nodes.every((node) =>
        copies.some(
          ({ name, role, status }) =>
            name === node.process.name && role === 'primary' && status !== 'unhealthy',
        ),
      )
    })
}
