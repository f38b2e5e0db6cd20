/**
 * Three copies with a node each: the primary, the copy that turns sick, and a spare one. A fourth
 * node runs at the application's host. As in Kubernetes or under systemd, a PostgreSQL server has a
 * control group of its own, which its node does not see.
 */
import { readFile } from 'node:fs/promises'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import type { NodeProcess } from '../../../test/support/processes/nodes.ts'
import { TestServer } from '../../../test/support/processes/postgres.ts'
import { DATABASE } from '../overload/application.ts'
import { createHosts, defer } from '../overload/cleanup.ts'
import type { Host } from '../overload/host.ts'
import { createDuckdbFile, startNodes } from '../overload/systems.ts'
import { startHaproxy } from '../spike/haproxy.ts'
import { interrupt } from '../spike/interrupt.ts'
import { createMesh, type Engine, PERIOD_US } from '../spike/site.ts'

export const COPIES = ['primary', 'sick', 'spare'] as const
export type CopyName = (typeof COPIES)[number]

/** The table is larger than an engine's own cache, so that reads meet a slow or damaged disk. */
export const SALES = { postgres: 2_000_000, duckdb: 12_000_000 } as const
const DUCKDB_OPTIONS = 'threads=1,memory=64MB'
const POSTGRES_SETTINGS = [
  'shared_buffers = 16MB',
  'max_connections = 250',
  'max_parallel_workers_per_gather = 0',
  'password_encryption = scram-sha-256',
  'jit = off',
  'autovacuum = off',
]
/** The clients' role. A superuser could still log in at a server that is full. */
export const ROLE = 'app'
/** With `roles=server`, a node lets the server check each client's password. */
export const PASSWORD = 'bench'

export interface Entry {
  readonly node: NodeProcess
  /** The node's port for PostgreSQL clients. */
  readonly port: number
}

export interface Server {
  readonly host: Host
  readonly pid: number
  readonly port: number
  readonly data: string
}

export interface Site {
  readonly engine: Engine
  readonly nodes: Readonly<Record<CopyName | 'app', Entry>>
  /** Null on DuckDB. */
  readonly servers: Readonly<Record<CopyName, Server>> | null
  readonly haproxyPort: number | null
}

/** The servers have a whole core each, until the course sets their quota. */
export async function startSite(
  engine: Engine,
  checkout: string,
  hasHaproxy: boolean,
): Promise<Site> {
  if (engine === 'duckdb')
    return { engine, nodes: await startDuckdb(checkout), servers: null, haproxyPort: null }
  const servers = await startPostgres()
  const ports = COPIES.map((name) => servers[name].port)
  const serve = (some: readonly number[], parameters = ''): string[] => {
    const addresses = some.map((port) => `127.0.0.1:${port}`).join()
    // Otherwise the clients would run as the node's superuser.
    const url = `postgres://mesh@${addresses}/${DATABASE}?sslmode=disable&roles=server${parameters}`
    return ['--db', `${DATABASE}=${url}`]
  }
  const beside = await startMesh(
    checkout,
    createNodeHosts(),
    ports.map((port) => serve([port])),
  )
  const lone = await startMesh(checkout, [], [serve(ports, '&servers=all')])
  const { primary, sick, spare } = servers
  const haproxyPort = hasHaproxy
    ? await startHaproxy(sick.data, [sick.port, spare.port, primary.port])
    : null
  return { engine, nodes: byName([...beside, ...lone]), servers, haproxyPort }
}

export function serverOf({ servers }: Site, name: CopyName): Server {
  if (servers === null) throw new Error('a DuckDB copy has no server')
  return servers[name]
}

async function startPostgres(): Promise<Record<CopyName, Server>> {
  const primary = await TestServer.create(POSTGRES_SETTINGS)
  defer(() => primary.remove())
  await primary.allow([
    'host all,replication mesh 127.0.0.1/32 trust',
    'host all all 127.0.0.1/32 scram-sha-256',
  ])
  await primary.sql(`CREATE DATABASE ${DATABASE}`)
  await primary.sql(
    `${schema(SALES.postgres, 'n % 997')};
    ALTER TABLE sales ADD PRIMARY KEY (id);
    CREATE ROLE ${ROLE} LOGIN PASSWORD '${PASSWORD}';
    GRANT SELECT ON sales TO PUBLIC`,
    DATABASE,
  )
  await primary.sql('VACUUM (FREEZE, ANALYZE)', DATABASE)
  const startReplica = async (): Promise<TestServer> => {
    interrupt.throwIfAborted()
    const replica = await TestServer.replicaOf(primary, POSTGRES_SETTINGS)
    defer(() => replica.remove())
    return replica
  }
  const [sick, spare] = [await startReplica(), await startReplica()]
  return { primary: await confine(primary), sick: await confine(sick), spare: await confine(spare) }
}

async function confine({ data, port }: TestServer): Promise<Server> {
  const [host] = createHosts(1, 1, PERIOD_US) as [Host]
  const pid = Number.parseInt(await readFile(join(data, 'postmaster.pid'), 'utf8'))
  host.add(pid)
  return { host, pid, port, data }
}

async function startDuckdb(checkout: string): Promise<Site['nodes']> {
  const path = join((await createMesh()).folder, `${DATABASE}.duckdb`)
  // DuckDB cannot compress these amounts.
  await createDuckdbFile(path, schema(SALES.duckdb, '(hash(n) >> 8)::bigint'))
  const serve = ['--db', `${DATABASE}=${path},role=primary,${DUCKDB_OPTIONS}`]
  const follow = ['--follow', `${DATABASE},${DUCKDB_OPTIONS}`]
  return byName(await startMesh(checkout, createNodeHosts(), [serve, follow, follow, []]))
}

function schema(rows: number, amount: string): string {
  return `CREATE TABLE events (id integer);
    CREATE TABLE sales AS SELECT n::integer AS id, (n % 50)::integer AS shop, ${amount} AS amount
    FROM generate_series(1, ${rows}) AS numbers (n)`
}

/** Nodes have no quota that they could reach. */
function createNodeHosts(): Host[] {
  return createHosts(COPIES.length, availableParallelism())
}

async function startMesh(
  checkout: string,
  hosts: readonly Host[],
  args: ReadonlyArray<readonly string[]>,
): Promise<Entry[]> {
  interrupt.throwIfAborted()
  const mesh = await createMesh()
  const ports = await startNodes(mesh, hosts, args, checkout)
  return ports.map((port, at) => ({ port, node: mesh.nodes[at] as NodeProcess }))
}

function byName(entries: readonly Entry[]): Site['nodes'] {
  const [primary, sick, spare, app] = entries as [Entry, Entry, Entry, Entry]
  return { primary, sick, spare, app }
}
