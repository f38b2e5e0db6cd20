/**
 * Three hosts of a mesh, each with a copy and a node: the primary, the entry and an idle one. A
 * fourth host, the twin, is like the entry but outside the mesh. The baselines run
 * there, so they can be measured while the entry's node recovers.
 */
import { copyFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type NodeProcess, TestMesh } from '../../../test/support/processes/nodes.ts'
import { DATABASE } from '../overload/application.ts'
import { createHosts, defer } from '../overload/cleanup.ts'
import type { Host } from '../overload/host.ts'
import { createDuckdbFile, startNodes, startServers } from '../overload/systems.ts'
import { startHaproxy } from './haproxy.ts'
import { interrupt } from './interrupt.ts'
import { createPinnedHosts } from './pinned-hosts.ts'

export const ENGINES = ['postgres', 'duckdb'] as const
export type Engine = (typeof ENGINES)[number]

export const SALES = 1_000_000
const SCHEMA = `CREATE TABLE sales (id integer PRIMARY KEY, shop integer, amount integer);
  CREATE TABLE events (id integer);
  INSERT INTO sales SELECT n, n % 50, n % 997 FROM generate_series(1, ${SALES}) AS numbers (n)`
/** A short period keeps the stalls of a throttled host below the 15 ms that the targets allow. */
export const PERIOD_US = 10_000
/** The highest priority that a node gives itself. */
const FLOOR_NICE = -10

export interface Place {
  readonly host: Host
  readonly node: NodeProcess
  /** The node's port for PostgreSQL clients. */
  readonly port: number
  /** The port of the PostgreSQL server; null on DuckDB. */
  readonly serverPort: number | null
}

export interface Site extends Readonly<Record<'primary' | 'entry' | 'idle' | 'twin', Place>> {
  readonly engine: Engine
  readonly checkout: string
  /** Whether the entry and the twin share one core without a quota, and all else has the others. */
  readonly isPinned: boolean
}

interface Copy {
  readonly args: readonly string[]
  readonly serverPort: number | null
}

/** Each host has a quota of one core until `resize` lowers it. Pinned hosts have no quota. */
export async function startSite(
  engine: Engine,
  checkout: string,
  isPinned: boolean,
): Promise<Site> {
  const hosts = isPinned ? createPinnedHosts() : createHosts(4, 1, PERIOD_US)
  const copies = engine === 'postgres' ? await startPostgres(hosts) : await createDuckdb()
  const start = async (from: number, to: number): Promise<Place[]> => {
    interrupt.throwIfAborted()
    const mesh = await createMesh()
    const args = copies.slice(from, to).map((copy) => copy.args)
    const ports = await startNodes(mesh, hosts.slice(from, to), args, checkout, {
      startsInside: true,
    })
    return ports.map((port, at) => ({
      host: hosts[from + at] as Host,
      node: mesh.nodes[at] as NodeProcess,
      port,
      serverPort: copies[from + at]?.serverPort ?? null,
    }))
  }
  const [primary, entry, idle] = (await start(0, 3)) as [Place, Place, Place]
  const [twin] = (await start(3, 4)) as [Place]
  return { engine, checkout, isPinned, primary, entry, idle, twin }
}

/** Starts HAProxy on the twin, where it only copies bytes to the idle copies. Returns its port. */
export async function startFloor({ primary, idle, twin }: Site): Promise<number> {
  const ports = [idle, primary].map(({ port, serverPort }) => serverPort ?? port)
  const options = { host: twin.host, nice: FLOOR_NICE, checksHealth: false }
  return await startHaproxy((await createMesh()).folder, ports, options)
}

export function resize({ primary, entry, idle, twin }: Site, cores: number): void {
  for (const { host } of [primary, entry, idle, twin]) host.limit(cores)
}

/** Returns the name of a node that the entry counts as overloaded, itself included. */
export async function findOverloaded({ entry }: Site): Promise<string | undefined> {
  return (await entry.node.nodes(DATABASE)).nodes.find(({ overloaded }) => overloaded)?.name
}

export async function createMesh(): Promise<TestMesh> {
  const mesh = await TestMesh.create()
  defer(() => mesh.stop())
  return mesh
}

async function startPostgres(hosts: readonly Host[]): Promise<Copy[]> {
  const serial = `ALTER DATABASE ${DATABASE} SET max_parallel_workers_per_gather = 0`
  const servers = await startServers(hosts, defer, (primary) =>
    primary.sql(`${SCHEMA}; ${serial}`, DATABASE),
  )
  // Only over TCP does a server tell its port, by which a read shows where it ran.
  return servers.map((server) => ({
    args: ['--db', `${DATABASE}=${server.url(DATABASE, '?sslmode=disable')}`],
    serverPort: server.port,
  }))
}

async function createDuckdb(): Promise<Copy[]> {
  const { folder } = await createMesh()
  const [path, twinPath] = [join(folder, 'primary.duckdb'), join(folder, 'twin.duckdb')]
  await createDuckdbFile(path, SCHEMA)
  await copyFile(path, twinPath)
  const serve = (file: string): string[] => ['--db', `${DATABASE}=${file},role=primary`]
  const follow = ['--follow', DATABASE]
  return [serve(path), follow, follow, serve(twinPath)].map((args) => ({ args, serverPort: null }))
}
