/**
 * The systems that are compared. A host's limit holds its database server and the node beside it.
 * The application's host has no limit, and runs PgBouncer, Pgpool-II or a node without a copy.
 */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { DuckDBInstance } from '@duckdb/node-api'
import { freePort } from '../../../test/support/processes/free-port.ts'
import { type NodeProcess, TestMesh, until } from '../../../test/support/processes/nodes.ts'
import { TestBouncer } from '../../../test/support/processes/pgbouncer.ts'
import { TestServer } from '../../../test/support/processes/postgres.ts'
import { DATABASE, schema, type WrittenTable } from './application.ts'
import type { Defer } from './cleanup.ts'
import type { Host } from './host.ts'
import { startPgpool } from './pgpool.ts'

/** With these sizes a read takes some milliseconds of CPU in either engine. */
const POSTGRES_ORDERS = 80_000
const DUCKDB_ORDERS = 300_000
/** Nodes start outside their limit, and would otherwise count the cores of the whole machine. */
const THREADS = 'threads=1'
/** A node that has started without a limit looks for one this often. */
export const LIMIT_FOUND_MS = 10_000

export interface System {
  readonly title: string
  /** Number of hosts that it uses. */
  readonly hosts: 1 | 3
  readonly written?: WrittenTable
  /** Returns the application's port. `hosts` are as many as the system uses. */
  readonly start: (hosts: readonly Host[], defer: Defer, checkout: string) => Promise<number>
}

export const SYSTEMS = {
  pgbouncer: {
    title: 'PgBouncer before the primary',
    hosts: 1,
    start: async (hosts, defer) => {
      const bouncer = await TestBouncer.start((await startServers(hosts, defer))[0])
      defer(() => bouncer.remove())
      return bouncer.port
    },
  },
  pgpool: {
    title: 'Pgpool-II',
    hosts: 3,
    start: async (hosts, defer) => {
      const { port, stop } = await startPgpool(await startServers(hosts, defer))
      defer(stop)
      return port
    },
  },
  mesh: {
    title: "mesh, node at the application's host",
    hosts: 3,
    start: (hosts, defer, checkout) => startPostgresMesh(hosts, defer, checkout, 'application'),
  },
  'mesh-primary': {
    title: "mesh, the primary's node",
    hosts: 3,
    start: (hosts, defer, checkout) => startPostgresMesh(hosts, defer, checkout, 'primary'),
  },
  'duckdb-one': { title: 'DuckDB, one node', hosts: 1, start: startDuckdb },
  duckdb: { title: 'DuckDB, with two followers', hosts: 3, start: startDuckdb },
  'written-one': {
    title: 'DuckDB, written table, one node',
    hosts: 1,
    written: 'orders',
    start: startDuckdb,
  },
  written: {
    title: 'DuckDB, written table, two followers',
    hosts: 3,
    written: 'orders',
    start: startDuckdb,
  },
} as const satisfies Record<string, System>

export type SystemName = keyof typeof SYSTEMS

/** Starts a primary on the first host, and a streaming replica on each other one. */
export async function startServers(
  hosts: readonly Host[],
  defer: Defer,
  fill = (primary: TestServer): Promise<unknown> => primary.sql(schema(POSTGRES_ORDERS), DATABASE),
): Promise<[TestServer, ...TestServer[]]> {
  const settings = ['max_connections = 250']
  const primary = await TestServer.create(settings)
  defer(() => primary.remove())
  await primary.sql(`CREATE DATABASE ${DATABASE}`)
  await fill(primary)
  await primary.sql('VACUUM (FREEZE, ANALYZE)', DATABASE)
  const servers: [TestServer, ...TestServer[]] = [primary]
  while (servers.length < hosts.length) {
    const replica = await TestServer.replicaOf(primary, settings)
    defer(() => replica.remove())
    servers.push(replica)
  }
  for (const [at, { data }] of servers.entries())
    hosts[at]?.add(Number.parseInt(await readFile(join(data, 'postmaster.pid'), 'utf8')))
  return servers
}

/** Returns the arguments of a node on the host of a server. */
export function besideServer({ folder, port }: TestServer): string[] {
  return ['--db', `${DATABASE}=postgres://mesh@/${DATABASE}?host=${folder}&port=${port}`]
}

async function startPostgresMesh(
  hosts: readonly Host[],
  defer: Defer,
  checkout: string,
  entry: 'application' | 'primary',
): Promise<number> {
  const copies = (await startServers(hosts, defer)).map(besideServer)
  const mesh = await TestMesh.create()
  defer(() => mesh.stop())
  const ports = await startNodes(
    mesh,
    hosts,
    entry === 'primary' ? copies : [...copies, []],
    checkout,
  )
  return ports.at(entry === 'primary' ? 0 : -1) as number
}

/** The application connects to the primary's node, with or without followers. */
async function startDuckdb(
  hosts: readonly Host[],
  defer: Defer,
  checkout: string,
): Promise<number> {
  const mesh = await TestMesh.create()
  defer(() => mesh.stop())
  const path = join(mesh.folder, `${DATABASE}.duckdb`)
  await createDuckdbFile(path, schema(DUCKDB_ORDERS))
  const copies = hosts.map((_, at) =>
    at === 0
      ? ['--db', `${DATABASE}=${path},role=primary,${THREADS}`]
      : ['--follow', `${DATABASE},${THREADS}`],
  )
  return (await startNodes(mesh, hosts, copies, checkout))[0] as number
}

export async function createDuckdbFile(path: string, sql: string): Promise<void> {
  const instance = await DuckDBInstance.create(path)
  const connection = await instance.connect()
  await connection.run(`${sql}; CHECKPOINT`)
  connection.closeSync()
  instance.closeSync()
}

/**
 * Starts a node for each list of arguments, inside the host of the same index if there is one.
 * Returns their ports for PostgreSQL clients, once every node knows all copies to be ready.
 * With `startsInside`, a node finds its host's limit at its start, and sizes its engines by it.
 */
export async function startNodes(
  mesh: TestMesh,
  hosts: readonly Host[],
  copies: ReadonlyArray<readonly string[]>,
  checkout: string,
  { startsInside = false } = {},
): Promise<number[]> {
  const ports: number[] = []
  const seeds: string[] = []
  for (const [at, databaseArgs] of copies.entries()) {
    const port = await freePort()
    const args = ['--postgres-listen', `127.0.0.1:${port}`, '--http-listen', 'auto']
    const node = await mesh.start(`node${at + 1}`, { databaseArgs, args, seeds, checkout })
    if (startsInside) hosts[at]?.add(node.child.pid as number)
    const { tcpMultiaddrs, pid } = await node.ready()
    // Within the limit, its start alone would count as an overload for ten seconds.
    hosts[at]?.add(pid)
    ports.push(port)
    if (at === 0) seeds.push(...tcpMultiaddrs.slice(0, 1))
  }
  await mesh.untilAllSee(mesh.nodes)
  for (const node of mesh.nodes)
    await until(`${node.name} to know all copies`, () => isSettled(node, hosts.length), 60_000)
  return ports
}

async function isSettled(node: NodeProcess, copies: number): Promise<boolean> {
  // A node that has not heard of any copy yet answers with an error.
  const { nodes } = await node.nodes(DATABASE).catch(() => ({ nodes: [] }))
  const isWell =
    nodes.length >= Math.max(1, copies) && nodes.every(({ status }) => status !== 'unhealthy')
  return isWell && (await node.status()).postgres !== null
}
