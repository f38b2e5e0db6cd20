/** Three hosts with a PostgreSQL server and a node each. The first has the primary. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server } from 'node:net'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import pg from 'pg'
import { TestServer } from '../../../test/support/processes/postgres.ts'
import { addressOf } from '../addresses.ts'
import { createHost } from '../copies/site.ts'
import type { LabNode } from '../lab-node.ts'
import { LabNetwork } from '../network.ts'
import type { NodeEnd } from '../patroni/judge.ts'
import { schema } from '../patroni/load.ts'
import { database, serverNames } from '../postgres/deployment.ts'
import { createMeshKey } from '../programs.ts'

const RELAY = fileURLToPath(new URL('../takeover/port-relay.ts', import.meta.url))
const POSTGRES_PORT = 7432

export class Site {
  readonly network = new LabNetwork(serverNames.length)
  /** For each node, a port on the lab's own loopback that leads to it. No cut affects these. */
  readonly ports = new Map<string, number>()
  readonly servers: TestServer[] = []
  readonly #folder: string
  readonly #nodes = new Map<string, LabNode>()
  readonly #entrances: Server[] = []

  /** @param folder takes the data folders and logs of the nodes */
  constructor(folder: string) {
    this.#folder = folder
    process.once('exit', () => this.network.remove())
  }

  /** Runs the nodes of `checkout`, or else of this one. */
  async start(checkout: string | undefined): Promise<void> {
    await this.#startServers()
    createMeshKey(this.#folder)
    for (const [host, name] of serverNames.entries()) {
      const url = `postgres://mesh@127.0.0.1:${this.servers[host]?.port}/${database}`
      const node = createHost(this.#folder, host, {
        flags: [
          ...['--listen', `${addressOf(host)}:7400`],
          ...(host === 0 ? [] : ['--seed', `${addressOf(0)}:7400`]),
          ...['--postgres-listen', `127.0.0.1:${POSTGRES_PORT}`, '--db', `${database}=${url}`],
        ],
        wrap: (command) => this.network.on(host, command),
        ...(checkout === undefined ? {} : { checkout }),
      })
      this.#nodes.set(name, node)
      await node.client()
      this.ports.set(name, await this.#openEntrance(host))
    }
  }

  /** Asks the primary itself, through its Unix socket. */
  async sql<Row extends object>(text: string): Promise<Row[]> {
    const { folder, port } = this.servers[0] as TestServer
    const client = new pg.Client({ host: folder, port, user: 'mesh', database })
    await client.connect()
    try {
      return (await client.query<Row>(text)).rows
    } finally {
      await client.end()
    }
  }

  ends(): NodeEnd[] {
    return [...this.#nodes].map(([name, { hasCrashed }]) => ({
      name,
      hasEnded: hasCrashed,
      unexpectedErrors: null,
    }))
  }

  async stop(): Promise<void> {
    for (const entrance of this.#entrances) entrance.close()
    for (const node of this.#nodes.values()) await node.kill(true)
    for (const server of this.servers) await server.remove()
    this.network.remove()
  }

  /** Sets the servers up on the lab's loopback, and then moves each to its host. */
  async #startServers(): Promise<void> {
    const primary = await TestServer.create(['wal_keep_size = 256MB'])
    this.servers.push(primary)
    await primary.sql(`CREATE DATABASE ${database}`)
    await primary.sql(schema, database)
    await primary.allow([
      'local all all trust',
      'host all all 127.0.0.1/32 trust',
      'host replication all samenet trust',
    ])
    while (this.servers.length < serverNames.length)
      this.servers.push(await TestServer.replicaOf(primary))
    for (const server of this.servers.toReversed()) await server.stop('fast')
    const source = `host=${addressOf(0)} port=${primary.port} user=mesh`
    for (const [host, server] of this.servers.entries())
      await server.start({
        prefix: this.network.on(host, []),
        flags: `-c listen_addresses='*' -c primary_conninfo='${source}'`,
      })
  }

  async #openEntrance(host: number): Promise<number> {
    const path = join(this.#folder, `port${host}`)
    const relay = [process.execPath, RELAY, path, `${POSTGRES_PORT}`]
    const [program = '', ...args] = this.network.on(host, relay)
    spawn(program, args, { stdio: ['pipe', 'ignore', 'inherit'] })
    const entrance = createServer({ noDelay: true }, (client) => {
      const node = connect(path)
      client.on('error', () => node.destroy()).pipe(node)
      node.on('error', () => client.destroy()).pipe(client)
    })
    this.#entrances.push(entrance)
    await once(entrance.listen(0, '127.0.0.1'), 'listening')
    return (entrance.address() as AddressInfo).port
  }
}
