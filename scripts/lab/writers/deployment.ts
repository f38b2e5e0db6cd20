/** What the lab breaks: three servers that all take writes, with a node beside each. */
import { copyFile, mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { freePort } from '../../../test/support/processes/free-port.ts'
import { type NodeProcess, TestMesh, until } from '../../../test/support/processes/nodes.ts'
import type { TestServer } from '../../../test/support/processes/postgres.ts'
import {
  startCitus,
  startPglogical,
  untilReplicated,
} from '../../../test/support/processes/writing-servers.ts'
import { processesIn, signalAll } from '../postgres/folder.ts'

export const database = 'orders'
export type Engine = 'pglogical' | 'citus'

/** A server, and the addresses of the node beside it. */
export interface Site {
  readonly name: string
  readonly server: TestServer
  readonly address: string
  readonly postgresAddress: string
}

/** Without a unique index a write that ran twice stays visible. */
const schema = 'CREATE TABLE log (id bigint, client text); CREATE INDEX ON log (id)'

export class Deployment {
  readonly mesh: TestMesh
  /** Under Citus the first one has the coordinator. */
  readonly sites: readonly Site[]
  readonly #engine: Engine
  readonly #nodes = new Map<Site, NodeProcess>()

  private constructor(engine: Engine, mesh: TestMesh, sites: readonly Site[]) {
    this.#engine = engine
    this.mesh = mesh
    this.sites = sites
  }

  static async create(engine: Engine): Promise<Deployment> {
    const servers =
      engine === 'citus'
        ? await startCitus(2, [schema, "SELECT create_distributed_table('log', 'id')"])
        : await startPglogical(3, schema)
    const sites: Site[] = []
    for (const server of servers)
      sites.push({
        name: `db${sites.length + 1}`,
        server,
        address: `127.0.0.1:${await freePort()}`,
        postgresAddress: `127.0.0.1:${await freePort()}`,
      })
    const deployment = new Deployment(engine, await TestMesh.create(), sites)
    for (const site of sites) await deployment.startNode(site)
    return deployment
  }

  /** Starts a node at its address, with its data folder. */
  async startNode(site: Site): Promise<void> {
    const settings = this.#engine === 'citus' ? '' : ',writers=all'
    const node = await this.mesh.start(site.name, {
      args: ['--listen', site.address, '--postgres-listen', site.postgresAddress],
      databaseArgs: ['--db', `${database}=${site.server.url()}${settings}`],
      seeds: this.sites.filter((other) => other !== site).map(({ address }) => address),
    })
    this.#nodes.set(site, node)
    await node.ready()
    // All share one machine, whose load says nothing about any of them.
    await node.drill(0)
  }

  killNode(site: Site): void {
    this.#nodes.get(site)?.child.kill('SIGKILL')
  }

  killServer({ server }: Site): void {
    signalAll(processesIn(server.data), 'SIGKILL')
  }

  /** Starts a killed server. pglogical would wait minutes before it subscribes to it again. */
  async startServer({ server }: Site): Promise<void> {
    await server.start()
    for (const other of this.sites)
      for (const step of ['disable', 'enable'])
        await other.server.sql(`SELECT pglogical.alter_subscription_${step}(sub_name, true)
          FROM pglogical.subscription WHERE sub_name LIKE 'from${server.port}to%'`)
  }

  /** Waits until every node knows all servers to take writes, and these have the same rows. */
  async settled(): Promise<void> {
    for (const node of this.#nodes.values())
      await until(`${node.name} to know all writers`, async () => {
        const { nodes } = await node.nodes(database)
        const writers = nodes.filter(
          ({ state, status, role }) =>
            state === 'alive' && status !== 'unhealthy' && role === 'primary',
        )
        return writers.length === this.sites.length
      })
    if (this.#engine === 'pglogical') await untilReplicated(this.sites.map(({ server }) => server))
  }

  /** The ids above the given one that each server shows. */
  async ids(aboveId: number): Promise<number[][]> {
    return await Promise.all(
      this.sites.map(async ({ server }) => {
        const lines = await server.sql(`SELECT id FROM log WHERE id > ${aboveId}`)
        return lines.split('\n').filter(Boolean).map(Number)
      }),
    )
  }

  /** Copies what the nodes and the servers have logged. */
  async keepLogs(folder: string): Promise<void> {
    await mkdir(folder, { recursive: true })
    for (const [{ name, server }, { logPath }] of this.#nodes) {
      await copyFile(logPath, join(folder, `node-${name}.jsonl`))
      await copyFile(join(server.folder, 'log'), join(folder, `server-${name}.log`))
    }
  }

  async remove(): Promise<void> {
    await this.mesh.stop()
    await Promise.all(this.sites.map(({ server }) => server.remove()))
  }
}
