/** The setups that serve pages. Some share their servers and nodes, so that fewer stand idle. */
import { TestMesh } from '../../../test/support/processes/nodes.ts'
import type { TestServer } from '../../../test/support/processes/postgres.ts'
import { DATABASE } from './application.ts'
import { createHosts, defer } from './cleanup.ts'
import type { Host } from './host.ts'
import { createPageTables, type PageUrls } from './pages.ts'
import { startPgpool } from './pgpool.ts'
import { besideServer, startNodes, startServers } from './systems.ts'

/** Three such hosts leave enough of two cores for pgbench and the application's node. */
const PAGE_CORES = 1 / 4

/** A primary and two replicas. */
interface Cluster {
  readonly hosts: readonly Host[]
  readonly servers: readonly [TestServer, ...TestServer[]]
  /** The ports of the nodes: the primary's first, the application's last. */
  readonly ports: readonly number[]
}

interface PageSetup {
  readonly title: string
  /** `bare` has no nodes. The others have one beside each server and one at the application. */
  readonly cluster: 'bare' | 'direct' | 'tunnels'
  /** Returns the application's port, and starts what only this setup needs. */
  readonly open: (cluster: Cluster, checkout: string) => Promise<number> | number
  readonly route?: string
}

export const PAGE_SETUPS = {
  server: { title: 'one server', cluster: 'bare', open: ({ servers }) => servers[0].port },
  pgpool: {
    title: 'Pgpool-II',
    cluster: 'bare',
    open: async ({ servers }) => {
      const { port, stop } = await startPgpool(servers)
      defer(stop)
      return port
    },
  },
  direct: {
    title: "the application's node, direct connections",
    cluster: 'direct',
    open: ({ ports }) => ports.at(-1) as number,
  },
  'direct-alone': {
    title: "the application's node, no other node",
    cluster: 'bare',
    open: async ({ servers }, checkout) =>
      (await startMesh([], [allServers(servers)], checkout))[0] as number,
  },
  mesh: {
    title: "the application's node, tunnels",
    cluster: 'tunnels',
    open: ({ ports }) => ports.at(-1) as number,
  },
  'mesh-primary': {
    title: "the primary's node",
    cluster: 'tunnels',
    open: ({ ports }) => ports[0] as number,
  },
  'local-only': {
    title: "the primary's node, local-only",
    cluster: 'tunnels',
    open: ({ ports }) => ports[0] as number,
    route: 'local-only',
  },
} as const satisfies Record<string, PageSetup>

export type PageSetupName = keyof typeof PAGE_SETUPS

interface RunningSetup {
  readonly setup: PageSetupName
  readonly title: string
  readonly hosts: readonly Host[]
  readonly urls: PageUrls
}

export async function startPageSetups(
  names: readonly PageSetupName[],
  checkout: string,
): Promise<RunningSetup[]> {
  const clusters: Partial<Record<PageSetup['cluster'], Cluster>> = {}
  const running: RunningSetup[] = []
  for (const setup of names) {
    const { title, cluster: kind, open, route }: PageSetup = PAGE_SETUPS[setup]
    const cluster = (clusters[kind] ??= await startCluster(kind, checkout))
    const options =
      route === undefined ? '' : `?options=${encodeURIComponent(`-c reedbase.route=${route}`)}`
    const urls = {
      url: `postgres://mesh@127.0.0.1:${await open(cluster, checkout)}/${DATABASE}${options}`,
      primaryUrl: cluster.servers[0].url(DATABASE),
    }
    running.push({ setup, title, hosts: cluster.hosts, urls })
  }
  return running
}

async function startCluster(kind: PageSetup['cluster'], checkout: string): Promise<Cluster> {
  const hosts = createHosts(3, PAGE_CORES)
  const servers = await startServers(hosts, defer, createPageTables)
  const nodes = [...servers.map(besideServer), kind === 'direct' ? allServers(servers) : []]
  return { hosts, servers, ports: kind === 'bare' ? [] : await startMesh(hosts, nodes, checkout) }
}

async function startMesh(
  hosts: readonly Host[],
  nodes: readonly string[][],
  checkout: string,
): Promise<number[]> {
  const mesh = await TestMesh.create()
  defer(() => mesh.stop())
  return await startNodes(mesh, hosts, nodes, checkout)
}

/** Returns the arguments of a node that connects to each server itself. */
function allServers(servers: readonly TestServer[]): string[] {
  const addresses = servers.map(({ port }) => `127.0.0.1:${port}`).join()
  return [
    '--db',
    `${DATABASE}=postgres://mesh@${addresses}/${DATABASE}?sslmode=disable&servers=all`,
  ]
}
