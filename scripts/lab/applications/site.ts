/** A primary and two streaming replicas with a node beside each, and two application nodes. */
import { copyFile, mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import pg from 'pg'
import { freePort } from '../../../test/support/processes/free-port.ts'
import { type NodeProcess, TestMesh } from '../../../test/support/processes/nodes.ts'
import { TestServer } from '../../../test/support/processes/postgres.ts'
import { type Application, PASSWORD } from './application.ts'

const SETTINGS = [
  'max_connections = 200',
  'log_connections = on',
  "shared_preload_libraries = 'pg_stat_statements'",
]
const NODE_ROLE = 'reedbase'
const PASSFILE = 'pgpass'
const WRITES_PER_SECOND = 10
const CALM_PERCENT = 10
const OVERLOAD_PERCENT = 95

export interface SiteOptions {
  /** If true, application nodes know no server, and use those of their peers. */
  readonly usesTunnels: boolean
  readonly checkout: string | undefined
}

/** The calls of one statement, as pg_stat_statements counts them. */
export interface Calls {
  readonly query: string
  atPrimary: number
  atReplicas: number
}

export class Site {
  /** The PostgreSQL ports of the application nodes. */
  readonly ports: number[] = []

  readonly #mesh: TestMesh
  readonly #nodes = new Map<TestServer, NodeProcess>()
  #primary: TestServer
  readonly #replicas: TestServer[] = []

  private constructor(mesh: TestMesh, primary: TestServer) {
    this.#mesh = mesh
    this.#primary = primary
  }

  static async create(): Promise<Site> {
    return new Site(await TestMesh.create(), await TestServer.create(SETTINGS))
  }

  async start(applications: readonly Application[], options: SiteOptions): Promise<void> {
    await this.#createDatabases(applications)
    while (this.#replicas.length < 2)
      this.#replicas.push(await TestServer.replicaOf(this.#primary, SETTINGS))
    await writeFile(PASSFILE, `127.0.0.1:*:*:${NODE_ROLE}:${PASSWORD}\n`, { mode: 0o600 })
    const startNode = async (name: string, servers: readonly TestServer[], port: number) => {
      const node = await this.#mesh.start(name, {
        checkout: options.checkout,
        seeds: this.#mesh.nodes[0]?.runtime?.tcpMultiaddrs.slice(0, 1) ?? [],
        args: ['--postgres-listen', `127.0.0.1:${port}`],
        databaseArgs: applications.flatMap((one) => databaseFlags(one.name, servers)),
      })
      await node.ready()
      // All share one machine, whose load says nothing about any of them.
      await node.drill(CALM_PERCENT, CALM_PERCENT)
      return node
    }
    for (const [index, server] of this.#servers.entries())
      this.#nodes.set(server, await startNode(`db${index + 1}`, [server], 0))
    for (const name of ['app1', 'app2']) {
      const port = await freePort()
      await startNode(name, options.usesTunnels ? [] : this.#servers, port)
      this.ports.push(port)
    }
    await this.#mesh.untilAllSee(this.#mesh.nodes)
  }

  async #createDatabases(applications: readonly Application[]): Promise<void> {
    const primary = this.#primary
    await primary.allow([
      'host all,replication mesh 127.0.0.1/32 trust',
      'host all all 127.0.0.1/32 scram-sha-256',
    ])
    await primary.sql(`CREATE EXTENSION pg_stat_statements;
      CREATE TABLE ticks (at timestamptz);
      CREATE ROLE ${NODE_ROLE} LOGIN PASSWORD '${PASSWORD}' IN ROLE pg_monitor`)
    for (const application of applications) {
      const { name } = application
      await primary.sql(`CREATE ROLE ${name} LOGIN PASSWORD '${PASSWORD}'`)
      await primary.sql(`CREATE DATABASE ${name} OWNER ${name}`)
      if (application.connectsOften === true)
        await primary.sql(`GRANT SELECT ON pg_shadow TO ${NODE_ROLE}`, name)
      await application.prepare(primary)
    }
  }

  get #servers(): TestServer[] {
    return [this.#primary, ...this.#replicas]
  }

  get endedNodes(): string[] {
    return this.#mesh.nodes.filter(({ hasExited }) => hasExited).map(({ name }) => name)
  }

  async overloadPrimary(): Promise<void> {
    await this.#nodes.get(this.#primary)?.drill(OVERLOAD_PERCENT, CALM_PERCENT)
  }

  /** Commits directly at the primary until the signal, so that replicas have WAL to replay. */
  async writeUntil(signal: AbortSignal): Promise<void> {
    const client = new pg.Client(this.#primary.url())
    await client.connect()
    while (!signal.aborted)
      await Promise.all([
        client.query('INSERT INTO ticks VALUES (now())'),
        delay(1000 / WRITES_PER_SECOND),
      ])
    await client.end()
  }

  async setLag(lagMs: number): Promise<void> {
    await this.#configureReplicas(`recovery_min_apply_delay = ${lagMs}`)
  }

  /** Replaces the primary by a replica, without telling any node. */
  async promote(): Promise<void> {
    // A fast shutdown sends all WAL to both replicas, so PostgreSQL itself loses no write.
    await this.#primary.stop('fast')
    this.#primary = this.#replicas.shift() as TestServer
    await this.#primary.promote()
    await this.#configureReplicas(`primary_conninfo = '${this.#primary.url()}'`)
  }

  async #configureReplicas(setting: string): Promise<void> {
    for (const replica of this.#replicas) {
      await replica.sql(`ALTER SYSTEM SET ${setting}`)
      await replica.sql('SELECT pg_reload_conf()')
    }
  }

  /** Counts the logins of a role so far, in the logs of the running servers. */
  async logins(role: string): Promise<number> {
    const logs = await Promise.all(
      this.#servers.map(({ folder }) => readFile(join(folder, 'log'), 'utf8')),
    )
    return logs.join('').split(`connection authorized: user=${role} `).length - 1
  }

  async resetCalls(): Promise<void> {
    for (const server of this.#servers) await server.sql('SELECT pg_stat_statements_reset()')
  }

  /** Resolves with the statements of all roles in a database, the most frequent first. */
  async calls(database: string): Promise<Calls[]> {
    const byQuery = new Map<string, Calls>()
    for (const server of this.#servers) {
      const rows = await server.sql(`SELECT coalesce(json_agg(json_build_array(query, calls)), '[]')
        FROM pg_stat_statements JOIN pg_database ON oid = dbid WHERE datname = '${database}'`)
      for (const [query, count] of JSON.parse(rows) as Array<[string, number]>) {
        const calls = byQuery.get(query) ?? { query, atPrimary: 0, atReplicas: 0 }
        calls[server === this.#primary ? 'atPrimary' : 'atReplicas'] += count
        byQuery.set(query, calls)
      }
    }
    const total = ({ atPrimary, atReplicas }: Calls): number => atPrimary + atReplicas
    return [...byQuery.values()].sort((a, b) => total(b) - total(a))
  }

  /** Copies the logs of the nodes, the servers and the applications. */
  async keepLogs(folder: string): Promise<void> {
    await mkdir(folder, { recursive: true })
    for (const { name, logPath } of this.#mesh.nodes)
      await copyFile(logPath, join(folder, `node-${name}.jsonl`))
    for (const [server, { name }] of this.#nodes)
      await copyFile(join(server.folder, 'log'), join(folder, `server-${name}.log`))
    for (const name of await readdir('.'))
      if (name.endsWith('.log')) await copyFile(name, join(folder, name))
  }

  async remove(): Promise<void> {
    await this.#mesh.stop()
    await Promise.all(this.#servers.map((server) => server.remove()))
  }
}

function databaseFlags(name: string, servers: readonly TestServer[]): string[] {
  if (servers.length === 0) return []
  const hosts = servers.map(({ port }) => `127.0.0.1:${port}`).join()
  const parameters = ['sslmode=disable', 'roles=server', `passfile=${resolve(PASSFILE)}`]
  if (servers.length > 1) parameters.push('servers=all')
  return ['--db', `${name}=postgres://${NODE_ROLE}@${hosts}/${name}?${parameters.join('&')}`]
}
