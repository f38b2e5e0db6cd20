/**
 * A primary, a lagging replica and a node beside each, started once for all seeds. The nodes serve
 * `shop`, the same with `pool=session` as `own_shop`, and `ledger`, whose primary they reach
 * through a proxy. `direct` is a twin of `shop` that no node knows.
 */
import { freePort } from '../support/processes/free-port.ts'
import { type NodeProcess, TestMesh, until } from '../support/processes/nodes.ts'
import { TestServer } from '../support/processes/postgres.ts'
import { SHOP_SCHEMA } from './answers/features.ts'
import { Connection } from './connection.ts'
import { FaultProxy } from './faults/proxy.ts'
import { LEDGER_SCHEMA } from './faults/scripts.ts'

/** A server, or the node beside it. */
export type Side = 'primary' | 'replica'
type Database = 'direct' | 'shop' | 'ledger'

const SIDES = ['primary', 'replica'] as const
const LAG_MS = 20
/** Sessions may use three of these connections. */
const POOL = 'connections=4'

export class Cluster {
  readonly proxy: FaultProxy
  /** The test's own connections to the servers, past the nodes. */
  readonly observers: Readonly<Record<Database | 'replica', Connection>>
  readonly serverPort: number
  readonly nodePorts: Record<Side, number> = { primary: 0, replica: 0 }

  readonly #servers: Readonly<Record<Side, TestServer>>
  readonly #checkout: string | undefined
  readonly #nodes = new Map<Side, NodeProcess>()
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
    const replica = await TestServer.replicaOf(primary, [
      ...settings,
      `recovery_min_apply_delay = ${LAG_MS}`,
      // Replay waits for readers: a recovery conflict would make answers depend on speed.
      'max_standby_streaming_delay = -1',
    ])
    const cluster = new Cluster(
      { primary, replica },
      { direct, shop, ledger, replica: await Connection.open(replica.port, 'shop') },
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
    for (const side of SIDES) {
      const { port } = this.#servers[side]
      const ledgerPort = side === 'primary' ? this.proxy.port : port
      const urls = {
        shop: `${port}/shop?`,
        own_shop: `${port}/shop?pool=session&`,
        ledger: `${ledgerPort}/ledger?`,
      }
      this.nodePorts[side] = await freePort()
      const node = await mesh.start(side, {
        seeds,
        checkout: this.#checkout,
        args: ['--postgres-listen', `127.0.0.1:${this.nodePorts[side]}`, '--overload-dwell', '0ms'],
        databaseArgs: Object.entries(urls).flatMap(([name, url]) => [
          '--db',
          `${name}=postgres://mesh@127.0.0.1:${url}sslmode=disable&${POOL}`,
        ]),
      })
      seeds.push(...(await node.ready()).tcpMultiaddrs.slice(0, 1))
      this.#nodes.set(side, node)
      await node.drill(10, 10)
    }
    await mesh.untilAllSee(mesh.nodes)
    for (const name of ['shop', 'own_shop', 'ledger']) await this.untilWritable(name)
    await this.setOverload(true)
    // Equal answers prove little unless reads really move.
    await until('reads to move from the overloaded node to the replica', async () => {
      const lines = await this.#ask('primary', 'shop', 'SELECT served_by()')
      return lines.includes(`DataRow ${this.#servers.replica.port}`)
    })
  }

  async #ask(side: Side, database: string, sql: string): Promise<string[]> {
    const connection = await Connection.open(this.nodePorts[side], database)
    const lines = await connection.query(sql)
    connection.close()
    return lines
  }

  async untilWritable(database: string): Promise<void> {
    for (const side of SIDES)
      await until(`the ${side}'s node to take writes for ${database}`, async () => {
        const lines = await this.#ask(side, database, 'BEGIN; SELECT txid_current(); COMMIT')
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
