/** A primary with a database for each run, two streaming replicas, and a node that lists all. */
import { copyFile, mkdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { Connection } from '../../../test/conformance/differential/connection.ts'
import { freePort } from '../../../test/support/processes/free-port.ts'
import { TestMesh, until } from '../../../test/support/processes/nodes.ts'
import { TestServer } from '../../../test/support/processes/postgres.ts'
import { REPLICAS } from './events.ts'
import { Link } from './link.ts'
import { SCHEMA } from './schema.ts'
import type { Target } from './session.ts'

/** PostgreSQL's defaults, which TestServer lowers, and room for the prepared transactions. */
const DEFAULTS = ['max_connections = 100', 'max_wal_senders = 10', 'max_prepared_transactions = 3']
/** Each replica has defaults of its own, so that they also differ after one is promoted. */
const REPLICA_DEFAULTS = [
  ["timezone = 'Asia/Tokyo'", "datestyle = 'ISO, DMY'", 'extra_float_digits = 0', 'work_mem = 8MB'],
  ["timezone = 'America/Lima'", "intervalstyle = 'iso_8601'", "bytea_output = 'escape'"],
]
const CATCH_UP_MS = 5000
const CALM_PERCENT = 10
/**
 * The load that the primary's node reports, which gives reads a reason to move. Otherwise the node
 * rightly chooses by round trips, and the share that moves depends on the machine's other work.
 */
const PRIMARY_CPU_PERCENT = 95

export type Database = 'direct' | 'relayed'

export interface Replica {
  readonly server: TestServer
  /** Carries the node's connections, but not the replication. */
  readonly link: Link
}

function flagsFor(servers: ReadonlyArray<Link | TestServer>, parameters = ''): string[] {
  const hosts = servers.map((server) => `127.0.0.1:${server.port}`).join()
  return ['--db', `relayed=postgres://mesh@${hosts}/relayed?sslmode=disable${parameters}`]
}

export class Site {
  primary: TestServer
  readonly replicas: Replica[] = []
  readonly #firstPrimary: TestServer
  readonly #mesh: TestMesh
  #node: { readonly port: number; readonly checkout: string | undefined } | null = null

  private constructor(primary: TestServer, mesh: TestMesh) {
    this.primary = this.#firstPrimary = primary
    this.#mesh = mesh
  }

  static async create(): Promise<Site> {
    const [primary, mesh] = await Promise.all([TestServer.create(DEFAULTS), TestMesh.create()])
    return new Site(primary, mesh)
  }

  async start(replicaSettings: readonly string[]): Promise<void> {
    await this.primary.sql('CREATE TABLE ticks AS SELECT 0 AS n')
    await this.primary.sql('CREATE DATABASE direct')
    await this.primary.sql(SCHEMA, 'direct')
    await this.primary.sql('CREATE DATABASE relayed TEMPLATE direct')
    while (this.replicas.length < REPLICAS.length) {
      const own = REPLICA_DEFAULTS[this.replicas.length] ?? []
      const settings = [...DEFAULTS, ...replicaSettings, ...own]
      const server = await TestServer.replicaOf(this.primary, settings)
      this.replicas.push({ server, link: await Link.start(server.port) })
    }
  }

  atPrimary(database: Database): Target {
    return { database, port: this.primary.port, primaryPort: this.primary.port }
  }

  /** The node, or the primary if there is none. */
  get relayed(): Target {
    return { ...this.atPrimary('relayed'), port: this.#node?.port ?? this.primary.port }
  }

  /** Starts the clients' node, and a peer that reports the primary's load. */
  async startNode(checkout: string | undefined): Promise<void> {
    const port = await freePort()
    this.#node = { port, checkout }
    const node = await this.#mesh.start('app', {
      checkout,
      args: ['--postgres-listen', `127.0.0.1:${port}`],
      databaseArgs: flagsFor(
        [this.primary, ...this.replicas.map(({ link }) => link)],
        '&servers=all',
      ),
    })
    await node.ready()
    // All share one machine, whose load says nothing about any of them.
    await node.drill(CALM_PERCENT, CALM_PERCENT)
    await this.#reportOverload('db')
  }

  async #reportOverload(name: string): Promise<void> {
    const [node] = this.#mesh.nodes
    if (this.#node === null || node === undefined) return
    const { port, checkout } = this.#node
    const reporter = await this.#mesh.start(name, {
      checkout,
      seeds: (await node.ready()).tcpMultiaddrs.slice(0, 1),
      args: ['--postgres-listen', 'off'],
      databaseArgs: flagsFor([this.primary]),
    })
    await reporter.ready()
    await reporter.drill(PRIMARY_CPU_PERCENT, CALM_PERCENT)
    await this.#mesh.untilAllSee(this.#mesh.nodes)
    const replicas = this.replicas.filter(({ server }) => server !== this.primary)
    await until('the node to move a read', async () => {
      const connection = await Connection.open(port, 'relayed')
      const lines = await connection.query('SELECT inet_server_port() FROM profile')
      connection.close()
      return replicas.some(({ server }) => lines.includes(`DataRow ${server.port}`))
    })
  }

  /** Replaces the primary by a replica, while a prepared transaction stays open. */
  async promote(index: number): Promise<void> {
    await this.primary.sql("BEGIN; CREATE TABLE pending (); PREPARE TRANSACTION 'pending'")
    for (const replica of this.replicas) await this.untilCaughtUp(replica)
    await this.primary.stop('fast')
    this.primary = (this.replicas[index] as Replica).server
    await this.primary.promote()
    for (const replica of this.replicas.toSpliced(index, 1)) {
      const source = `host=127.0.0.1 port=${this.primary.port} user=mesh`
      await replica.server.sql(`ALTER SYSTEM SET primary_conninfo = '${source}'`)
      await replica.server.sql('SELECT pg_reload_conf()')
      await this.untilCaughtUp(replica)
    }
    await this.#reportOverload('promoted')
  }

  get hasNodeEnded(): boolean {
    return this.#mesh.nodes.some(({ hasExited }) => hasExited)
  }

  get #servers(): TestServer[] {
    return [this.#firstPrimary, ...this.replicas.map(({ server }) => server)]
  }

  /** Gives up after a while, because the node's own reads can hold up replay for 30 s. */
  async untilCaughtUp({ server }: Replica): Promise<void> {
    const position = await this.primary.sql('SELECT pg_current_wal_flush_lsn()')
    const sql = `SELECT pg_last_wal_replay_lsn() >= '${position}'`
    const deadlineMs = performance.now() + CATCH_UP_MS
    while ((await server.sql(sql)) !== 't' && performance.now() < deadlineMs) await delay(100)
  }

  /** Resolves with a digest of each table, by its name. */
  async tables(database: Database): Promise<Record<string, string>> {
    const digests = await this.primary.sql(
      `SELECT json_object_agg(relid::regclass, query_to_xml(format(
        'SELECT md5(string_agg(h, '''' ORDER BY h)) FROM (SELECT md5(t::text) h FROM %s t) hashes',
        relid::regclass), true, true, '')) FROM pg_stat_user_tables`,
      database,
    )
    return JSON.parse(digests) as Record<string, string>
  }

  /** Counts recovery conflicts in the logs, because a crash resets the servers' statistics. */
  async conflicts(): Promise<number> {
    const logs = this.#servers.map(({ folder }) => readFile(join(folder, 'log'), 'utf8'))
    return (await Promise.all(logs)).join('').split('due to conflict with recovery').length - 1
  }

  async keepLogs(folder: string): Promise<void> {
    await mkdir(folder, { recursive: true })
    for (const { name, logPath } of this.#mesh.nodes)
      await copyFile(logPath, join(folder, `node-${name}.jsonl`))
    for (const [index, server] of this.#servers.entries()) {
      const name = index === 0 ? 'primary.log' : `replica-${index}.log`
      await copyFile(join(server.folder, 'log'), join(folder, name))
    }
  }

  async remove(): Promise<void> {
    await this.#mesh.stop()
    for (const { link } of this.replicas) link.stop()
    await Promise.all(this.#servers.map((server) => server.remove()))
  }
}
