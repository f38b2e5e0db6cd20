/** One build's node, with a PostgreSQL server and a DuckDB file of its own. */
import { execFile } from 'node:child_process'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { DuckDBInstance } from '@duckdb/node-api'
import pg from 'pg'
import { freePort } from '../../../test/support/processes/free-port.ts'
import { type NodeProcess, TestMesh, until } from '../../../test/support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../../test/support/processes/postgres.ts'

const PGBENCH_TIMEOUT_MS = 60_000
export const ITEMS = `CREATE TABLE items (id integer PRIMARY KEY, n integer, name text);
  INSERT INTO items SELECT i, 0, 'item ' || i FROM range(1, 100001) t(i)`
const DUCK_SCHEMA = `${ITEMS};
  CREATE TABLE events (id integer, note text);
  CREATE TABLE sales AS SELECT i::integer AS id, 'region ' || i % 12 AS region,
    DATE '2024-01-01' + (i % 730)::integer AS day, (i % 9973 / 7)::decimal(12, 2) AS price,
    (1 + i % 9)::integer AS qty FROM range(2000000) t(i)`

/** Returns the transactions a second, if pgbench names them. */
export async function pgbench(port: number, args: readonly string[]): Promise<number> {
  const { stdout } = await promisify(execFile)(
    join(postgresBin ?? '', 'pgbench'),
    ['-h', '127.0.0.1', '-p', String(port), '-U', 'mesh', ...args],
    { timeout: PGBENCH_TIMEOUT_MS },
  )
  return Number(/^tps = ([\d.]+)/m.exec(stdout)?.[1])
}

/** Starts a server with pgbench's tables in the database `server`. */
export async function startServer(cleanUp: AsyncDisposableStack): Promise<TestServer> {
  const server = await TestServer.create(['max_connections = 100', 'autovacuum = off'])
  cleanUp.defer(() => server.remove())
  await server.sql('CREATE DATABASE server')
  await pgbench(server.port, ['--initialize', '--scale', '10', 'server'])
  return server
}

export class Site {
  readonly port: number
  readonly #mesh: TestMesh
  readonly #checkout: string
  #starts = 0

  private constructor(mesh: TestMesh, checkout: string, port: number) {
    this.#mesh = mesh
    this.#checkout = checkout
    this.port = port
  }

  static async start(checkout: string, cleanUp: AsyncDisposableStack): Promise<Site> {
    const server = await startServer(cleanUp)
    const mesh = await TestMesh.create()
    cleanUp.defer(() => mesh.stop())
    const site = new Site(mesh, checkout, await freePort())
    const file = join(mesh.folder, 'duck.duckdb')
    await mkdir(site.#files)
    const instance = await DuckDBInstance.create(file)
    const connection = await instance.connect()
    await connection.run(DUCK_SCHEMA)
    await connection.run('COPY (FROM sales LIMIT 200000) TO $1 (FORMAT csv)', [
      join(site.#files, 'sales.csv'),
    ])
    connection.closeSync()
    instance.closeSync()
    await site.#startNode(site.port, [
      `server=${server.url('server', '?sslmode=disable')}`,
      `duck=${file},role=primary`,
    ])
    // Without any session, a collection of garbage would discard the code that sessions run.
    for (const database of ['server', 'duck']) {
      const client = new pg.Client({ host: '127.0.0.1', port: site.port, user: 'mesh', database })
      await client.connect()
      cleanUp.defer(() => client.end())
    }
    return site
  }

  get #files(): string {
    return join(this.#mesh.folder, 'files')
  }

  async #startNode(port: number, databases: readonly string[]): Promise<NodeProcess> {
    const node = await this.#mesh.start(`n${this.#starts++}`, {
      checkout: this.#checkout,
      args: ['--postgres-listen', `127.0.0.1:${port}`],
      databaseArgs: databases.flatMap((database) => ['--db', database]),
    })
    await node.ready()
    await until('the port to open', async () => (await node.log()).includes('Serving PostgreSQL'))
    return node
  }

  /** Returns the path of a script for pgbench. */
  async script(text: string): Promise<string> {
    const path = join(this.#mesh.folder, 'script.sql')
    await writeFile(path, text)
    return path
  }

  /** Starts a node with an empty data folder beside a CSV file, and queries that file. */
  async timeNewNode(): Promise<{ readonly startMs: number; readonly queryMs: number }> {
    const port = await freePort()
    const beganMs = performance.now()
    const node = await this.#startNode(port, [`files=${this.#files}`])
    const readyMs = performance.now()
    const client = new pg.Client({ host: '127.0.0.1', port, user: 'mesh', database: 'files' })
    await client.connect()
    const { rowCount } = await client.query('SELECT region, sum(qty) FROM sales GROUP BY 1')
    const queryMs = performance.now() - readyMs
    await client.end()
    node.child.kill('SIGKILL')
    await node.exited
    if (rowCount !== 12) throw new Error(`the CSV file gave ${rowCount} regions instead of 12`)
    return { startMs: readyMs - beganMs, queryMs }
  }
}
