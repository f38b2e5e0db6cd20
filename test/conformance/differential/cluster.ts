/**
 * A primary, a lagging replica and a node beside each, started once for all seeds. The nodes serve
 * `shop`, the same with `pool=session` as `own_shop`, and `ledger`, whose primary they reach
 * through a proxy. `direct` is a twin of `shop` that no node knows. A third node stands beside
 * no server, and connects to both itself. Transactions that begin at the replica have databases of
 * their own.
 */
import { freePort } from '../../support/processes/free-port.ts'
import { type NodeProcess, TestMesh, until } from '../../support/processes/nodes.ts'
import { TestServer } from '../../support/processes/postgres.ts'
import { SHOP_SCHEMA } from './answers/features.ts'
import { Connection, eventually } from './connection.ts'
import { FaultProxy } from './faults/proxy.ts'
import { LEDGER_SCHEMA } from './faults/scripts.ts'
import { type Desk, DESK_SCHEMA, DESKS } from './transactions/schema.ts'

/** A server, or the node beside it. */
export type Side = 'primary' | 'replica'
/** A node where clients enter. The application's node has `servers=all`. */
export type Entry = Side | 'application'
type Database = 'direct' | 'shop' | 'ledger' | Desk

const SIDES = ['primary', 'replica'] as const
export const ENTRIES = [...SIDES, 'application'] as const
const LAG_MS = 20
/** Sessions may use three of these connections. */
const POOL = 'connections=4'

export class Cluster {
  readonly proxy: FaultProxy
  /** The test's own connections to the servers, past the nodes. */
  readonly observers: Record<Database | 'replica', Connection>
  readonly serverPort: number
  readonly nodePorts: Record<Entry, number> = { primary: 0, replica: 0, application: 0 }

  readonly #servers: Readonly<Record<Side, TestServer>>
  readonly #checkout: string | undefined
  readonly #nodes = new Map<Entry, NodeProcess>()
  #mesh: TestMesh | null = null

  private constructor(
    servers: Record<Side, TestServer>,
    observers: Cluster['observers'],
    proxy: FaultProxy,
    checkout: string | undefined,
  ) {
    this.#servers = servers
    this.serverPort = servers.primary.port
    this.observers = observers
    this.proxy = proxy
    this.#checkout = checkout
  }

  /** Runs the nodes of `checkout`, or else of this one. */
  static async start(checkout?: string): Promise<Cluster> {
    const settings = ['max_connections = 150', 'autovacuum = off', 'shared_buffers = 32MB']
    const primary = await TestServer.create(settings)
    const create = async (database: Database, schema: string): Promise<Connection> => {
      await primary.sql(`CREATE DATABASE ${database}`)
      const observer = await Connection.open(primary.port, database)
      await observer.rows(schema)
      return observer
    }
    const direct = await create('direct', SHOP_SCHEMA)
    const shop = await create('shop', SHOP_SCHEMA)
    const ledger = await create('ledger', LEDGER_SCHEMA)
    const createDesk = (name: Desk): Promise<Connection> => create(name, DESK_SCHEMA + DESKS[name])
    const desks = {
      desk: await createDesk('desk'),
      database_default: await createDesk('database_default'),
      role_default: await createDesk('role_default'),
    }
    const replica = await TestServer.replicaOf(primary, [
      ...settings,
      `recovery_min_apply_delay = ${LAG_MS}`,
      // Replay waits for readers: a recovery conflict would make answers depend on speed.
      'max_standby_streaming_delay = -1',
    ])
    const cluster = new Cluster(
      { primary, replica },
      { direct, shop, ledger, ...desks, replica: await Connection.open(replica.port, 'shop') },
      await FaultProxy.start(primary.port),
      checkout,
    )
    try {
      await cluster.#startNodes()
    } catch (error) {
      await cluster.stop()
      throw error
    }
    return cluster
  }

  async #startNodes(): Promise<void> {
    await this.#mesh?.stop()
    const mesh = (this.#mesh = await TestMesh.create())
    const seeds: string[] = []
    for (const entry of ENTRIES) {
      const port = (this.nodePorts[entry] = await freePort())
      const node = await mesh.start(entry, {
        seeds,
        checkout: this.#checkout,
        args: ['--postgres-listen', `127.0.0.1:${port}`, '--overload-dwell', '0ms'],
        databaseArgs: this.#databaseArgs(entry),
      })
      seeds.push(...(await node.ready()).tcpMultiaddrs.slice(0, 1))
      this.#nodes.set(entry, node)
      await node.drill(10, 10)
    }
    await mesh.untilAllSee(mesh.nodes)
    for (const name of ['shop', 'own_shop', 'ledger', ...Object.keys(DESKS)])
      await this.untilWritable(name)
    await this.setOverload(true)
    await this.#untilReadsMove()
  }

  #databaseArgs(entry: Entry): string[] {
    // The replica comes first, so that the order of the hosts does not give the primary away.
    const sides = entry === 'application' ? SIDES.toReversed() : [entry]
    const ports = sides.map((side) => this.#servers[side].port)
    const url = (database: string, at = ports): string => {
      const hosts = at.map((port) => `127.0.0.1:${port}`).join()
      const servers = at.length > 1 ? '&servers=all' : ''
      return `postgres://mesh@${hosts}/${database}?sslmode=disable&${POOL}${servers}`
    }
    const databases = ['shop', ...Object.keys(DESKS)].map((name) => `${name}=${url(name)}`)
    databases.push(`own_shop=${url('shop')}&pool=session`)
    if (entry !== 'application')
      databases.push(`ledger=${url('ledger', entry === 'primary' ? [this.proxy.port] : ports)}`)
    return databases.flatMap((database) => ['--db', database])
  }

  /** Equal answers prove little unless reads really move. */
  async #untilReadsMove(): Promise<void> {
    for (const entry of ENTRIES)
      await until(`reads at the ${entry}'s node to run at the replica`, async () => {
        const lines = await this.#ask(entry, 'shop', 'SELECT served_by()')
        return lines.includes(`DataRow ${this.#servers.replica.port}`)
      })
  }

  async #ask(entry: Entry, database: string, sql: string): Promise<string[]> {
    const connection = await Connection.open(this.nodePorts[entry], database)
    const lines = await connection.query(sql)
    connection.close()
    return lines
  }

  async untilWritable(database: string): Promise<void> {
    for (const entry of ENTRIES)
      await until(`the ${entry}'s node to take writes for ${database}`, async () => {
        const lines = await this.#ask(entry, database, 'BEGIN; SELECT txid_current(); COMMIT')
        return lines.includes('CommandComplete COMMIT')
      })
  }

  /** Pins the load of the primary's node, so that the machine's own load decides nothing. */
  async setOverload(isOverloaded: boolean): Promise<void> {
    await this.#nodes.get('primary')?.drill(isOverloaded ? 99 : 10, 10)
  }

  async setReplay(isRunning: boolean): Promise<void> {
    await this.observers.replica.rows(`SELECT pg_wal_replay_${isRunning ? 'resume' : 'pause'}()`)
  }

  /** Waits until the replica has every commit so far. */
  async untilReplayed(): Promise<void> {
    const { shop, replica } = this.observers
    const [position] = await shop.rows('SELECT pg_current_wal_flush_lsn()')
    const question = `SELECT WHERE pg_last_wal_replay_lsn() >= '${position}'`
    if (!(await eventually(async () => (await replica.rows(question)).length > 0)))
      throw new Error('the replica does not catch up with the primary')
  }

  async stopReplica(mode: 'fast' | 'immediate'): Promise<void> {
    this.observers.replica.close()
    await this.#servers.replica.stop(mode)
  }

  /** Resumes the replica's replay, or starts it again if it was stopped. */
  async restoreReplica(): Promise<void> {
    if (!this.observers.replica.isClosed) return await this.setReplay(true)
    await this.#servers.replica.start()
    this.observers.replica = await Connection.open(this.#servers.replica.port, 'shop')
    if (![...this.#nodes.values()].some(({ hasExited }) => hasExited)) await this.#untilReadsMove()
  }

  /** If a node has ended, starts new nodes and returns a report with the end of its log. */
  async replaceEndedNodes(): Promise<string | null> {
    for (const [side, node] of this.#nodes) {
      // The exit of a process is reported a moment after its sockets close.
      const answers = await node.members().then(
        () => true,
        () => false,
      )
      if (answers && !node.hasExited) continue
      const log = (await node.log()).trimEnd().split('\n').slice(-12)
      await this.#startNodes()
      return [`the ${side}'s node ended:`, ...log.map((line) => line.slice(0, 300))].join('\n    ')
    }
    return null
  }

  async stop(): Promise<void> {
    await this.#mesh?.stop()
    for (const observer of Object.values(this.observers)) observer.drop()
    this.proxy.stop()
    await Promise.all(SIDES.map((side) => this.#servers[side].remove()))
  }
}
