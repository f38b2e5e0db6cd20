/**
 * What the lab breaks: a primary and two streaming replicas with a node beside each, and a node
 * without a copy.
 */
import { execFile } from 'node:child_process'
import { copyFile, mkdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import pg from 'pg'
import { freePort } from '../../../test/support/processes/free-port.ts'
import { type NodeProcess, TestMesh } from '../../../test/support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../../test/support/processes/postgres.ts'
import { LabError } from '../lab-error.ts'
import { processesIn, signalAll } from './folder.ts'

export const database = 'orders'
const role = 'app'
export const serverNames = ['db1', 'db2', 'db3'] as const
export type ServerName = (typeof serverNames)[number]
export const nodeNames = [...serverNames, 'app'] as const
export type NodeName = (typeof nodeNames)[number]

const settleMs = 60_000
const pollMs = 20

export class Deployment {
  readonly mesh: TestMesh
  readonly #servers: Readonly<Record<ServerName, TestServer>>
  readonly #ports: Readonly<Record<NodeName, number>>
  readonly #nodes = new Map<NodeName, NodeProcess>()

  private constructor(
    mesh: TestMesh,
    servers: Readonly<Record<ServerName, TestServer>>,
    ports: Readonly<Record<NodeName, number>>,
  ) {
    this.mesh = mesh
    this.#servers = servers
    this.#ports = ports
  }

  /** `db1` is the primary. */
  static async create(): Promise<Deployment> {
    // Both copies are made at once, and a replica that was down has to catch up.
    const db1 = await TestServer.create(['wal_keep_size = 256MB'])
    await db1.sql(`CREATE ROLE ${role} LOGIN`)
    await db1.sql(`CREATE DATABASE ${database} OWNER ${role}`)
    const [db2, db3] = await Promise.all([TestServer.replicaOf(db1), TestServer.replicaOf(db1)])
    const deployment = new Deployment(
      await TestMesh.create(),
      { db1, db2, db3 },
      {
        db1: await freePort(),
        db2: await freePort(),
        db3: await freePort(),
        app: await freePort(),
      },
    )
    // Without a unique index a write that ran twice stays visible.
    await deployment.sql('db1', 'CREATE TABLE log (id bigint, client text)')
    await deployment.sql('db1', 'CREATE INDEX ON log (id)')
    await deployment.sql('db1', `ALTER TABLE log OWNER TO ${role}`)
    await deployment.startNode('db1')
    await Promise.all((['db2', 'db3', 'app'] as const).map((name) => deployment.startNode(name)))
    await deployment.settled()
    await deployment.#warmUp()
    return deployment
  }

  /** Lets every node load its parser, which is not what the lab measures. */
  async #warmUp(): Promise<void> {
    const { connect } = await import('reedbase-mesh')
    for (const { name, dataDir } of this.#nodes.values()) {
      const client = await connect({ dataDir })
      const route = { localOnly: name !== 'app' }
      await client.query('SELECT id FROM log LIMIT 1', { database, route })
      await client.close()
    }
  }

  /** Starts a node again at its address, with its data folder. */
  async startNode(name: NodeName): Promise<void> {
    const node = await this.mesh.start(name, {
      args: ['--listen', `127.0.0.1:${this.#ports[name]}`],
      databaseArgs: name === 'app' ? [] : ['--db', `${database}=${this.#url(name, role)}`],
      seeds: (['db1', 'db2'] as const)
        .filter((seed) => seed !== name)
        .map((seed) => this.addressOf(seed)),
    })
    this.#nodes.set(name, node)
    await node.ready()
    // All share one machine, whose load says nothing about any of them.
    await node.drill(0)
  }

  addressOf(name: NodeName): string {
    return `127.0.0.1:${this.#ports[name]}`
  }

  signalNode(name: NodeName, signal: NodeJS.Signals): void {
    this.#nodes.get(name)?.child.kill(signal)
  }

  async stopNodes(): Promise<void> {
    const nodes = [...this.#nodes.values()]
    for (const { child } of nodes) child.kill('SIGKILL')
    await Promise.all(nodes.map(({ exited }) => exited))
  }

  /** Signals every process of the server, as its crash or a frozen machine would stop all. */
  signalServer(name: ServerName, signal: NodeJS.Signals): void {
    signalAll(processesIn(this.#servers[name].data), signal)
  }

  async stopServer(name: ServerName): Promise<void> {
    await this.#servers[name].stop('fast')
  }

  /** Resolves with the time at which it accepted a connection. */
  async startServer(name: ServerName): Promise<number> {
    const starting = this.#servers[name].start()
    let hasFailed = false
    starting.catch(() => {
      hasFailed = true
    })
    while (!hasFailed && !(await this.isAnswering(name))) await delay(pollMs)
    const acceptedMs = Date.now()
    await starting
    return acceptedMs
  }

  async isAnswering(name: ServerName): Promise<boolean> {
    return await this.sql(name, 'SELECT').then(
      () => true,
      () => false,
    )
  }

  /** Resolves with the time at which `pg_promote` returned. */
  async promote(name: ServerName): Promise<number> {
    const [[promoted] = []] = await this.sql(name, 'SELECT pg_promote()')
    if (promoted !== true) throw new LabError(`${name} was not promoted within a minute`)
    return Date.now()
  }

  /** Rows as arrays, from the server itself. */
  async sql(name: ServerName, text: string, values: unknown[] = []): Promise<unknown[][]> {
    const client = new pg.Client(this.#url(name, 'mesh'))
    client.on('error', () => undefined) // The query reports it.
    await client.connect()
    try {
      return (await client.query<unknown[]>({ text, values, rowMode: 'array' })).rows
    } finally {
      await client.end()
    }
  }

  /** The ids on the server above the given one. */
  async idsOn(name: ServerName, aboveId: number): Promise<number[]> {
    const rows = await this.sql(name, 'SELECT id FROM log WHERE id > $1', [aboveId])
    return rows.map(([id]) => Number(id))
  }

  /**
   * The transactions that a failed primary committed after the position from which the promoted
   * replica went on by itself. Ask while the failed server is down: later commits are no loss.
   */
  async unreplicatedTransactions(failed: ServerName, promoted: ServerName): Promise<string[]> {
    const history = await readFile(join(this.#servers[promoted].data, 'pg_wal/00000002.history'))
    const position = /^1\t(\S+)/m.exec(history.toString())?.[1] ?? ''
    const log = join(this.#servers[failed].data, 'pg_wal')
    const args = ['--path', log, '--start', position, '--rmgr', 'Transaction']
    // It ends with an error where the log ends.
    const { stdout } = await promisify(execFile)(join(postgresBin ?? '', 'pg_waldump'), args).catch(
      (error: unknown) => error as { stdout: string },
    )
    return [...stdout.matchAll(/tx:\s+(\d+),.* COMMIT /g)].map(
      ([, transaction]) => transaction ?? '',
    )
  }

  /** The ids on the server that these transactions wrote. */
  async idsOf(name: ServerName, transactions: readonly string[]): Promise<number[]> {
    const rows = await this.sql(name, 'SELECT id FROM log WHERE xmin::text = ANY($1)', [
      transactions,
    ])
    return rows.map(([id]) => Number(id))
  }

  /** Waits until the replicas follow `db1`, and every node knows all copies to be ready. */
  async settled(): Promise<void> {
    const deadlineMs = performance.now() + settleMs
    while (!(await this.#isSettled())) {
      if (performance.now() > deadlineMs)
        throw new LabError(`the mesh did not recover within ${settleMs / 1000} s`)
      await delay(100)
    }
  }

  async #isSettled(): Promise<boolean> {
    const [[streaming] = []] = await this.sql(
      'db1',
      `SELECT count(*)::int FROM pg_stat_replication
        WHERE state = 'streaming' AND replay_lsn >= pg_current_wal_lsn()`,
    )
    if (streaming !== serverNames.length - 1) return false
    const views = await Promise.all(
      // A node that has not heard of any copy yet answers with an error.
      [...this.#nodes.values()].map((node) => node.nodes(database).catch(() => ({ nodes: [] }))),
    )
    return views.every(
      ({ nodes }) =>
        nodes.length === serverNames.length &&
        nodes.every(({ state, status }) => state === 'alive' && status !== 'unhealthy'),
    )
  }

  /** Copies what the nodes and the servers have logged. */
  async keepLogs(folder: string): Promise<void> {
    await mkdir(folder, { recursive: true })
    for (const { name, logPath } of this.#nodes.values())
      await copyFile(logPath, join(folder, `node-${name}.jsonl`))
    for (const name of serverNames)
      await copyFile(join(this.#servers[name].folder, 'log'), join(folder, `server-${name}.log`))
  }

  async remove(): Promise<void> {
    await this.mesh.stop()
    for (const server of Object.values(this.#servers)) {
      signalAll(processesIn(server.data), 'SIGKILL')
      await server.remove()
    }
  }

  #url(name: ServerName, user: string): string {
    return `postgres://${user}@127.0.0.1:${this.#servers[name].port}/${database}`
  }
}
