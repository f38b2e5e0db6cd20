/**
 * Programs that elect leaders: how to start each on a host, and how to read the leader from its
 * log.
 */
import { execFile } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import type { MemberView } from '../../../src/mesh/membership/views.ts'
import type { GroupView } from '../../../src/coordination/views.ts'
import { addressOf } from '../addresses.ts'
import { LabError } from '../lab-error.ts'
import { createMeshKey, createMeshProgram, prepareDataDir } from '../programs.ts'
import type { WorkerSettings } from './worker.ts'

export type System = 'mesh' | 'etcd'
/** `fast` is for hosts in one datacenter. */
export type Pace = 'default' | 'fast'

/** A line of a process that names its leader, and the name of the process itself. */
export interface NamedLeader {
  readonly leader: string
  readonly self: string
}

export interface Elector {
  readonly system: System
  command(host: number, isNew: boolean): readonly string[]
  /** Returns null for a line that names no leader. */
  read(host: number, line: string): NamedLeader | null
  /** Resolves when all hosts vote. */
  found(hosts: number): Promise<void>
}

const run = promisify(execFile)
const rdbPath = fileURLToPath(new URL('../../../bin/rdb.js', import.meta.url))
const workerPath = fileURLToPath(new URL('worker.ts', import.meta.url))
const foundingMs = 60_000
const pollMs = 250

export function createMesh(folder: string, pace: Pace): Elector {
  const program = createMeshProgram(folder)
  return {
    system: 'mesh',
    command: (host, isNew) => [
      ...program.command(host, { own: addressOf(host), seed: seedOf(host), isNew }),
      '--coordination-pace',
      pace,
    ],
    read: createMeshReader(),
    found: (hosts) => foundGroup(folder, hosts),
  }
}

/** Creates nodes that use leases and values themselves. */
export function createWorkers(folder: string): Elector {
  createMeshKey(folder)
  return {
    system: 'mesh',
    command: (host, isNew) => {
      const node = {
        name: `host${host}`,
        dataDir: prepareDataDir(folder, host, isNew),
        listen: '0.0.0.0:7400',
        seeds: [`${seedOf(host)}:7400`],
        membership: { preset: 'lan' },
        http: { listen: 'off' },
      }
      const settings: WorkerSettings = { host, node }
      return [process.execPath, workerPath, JSON.stringify(settings)]
    },
    read: createMeshReader(),
    found: (hosts) => foundGroup(folder, hosts),
  }
}

function seedOf(host: number): string {
  return addressOf(host === 0 ? 1 : 0)
}

async function foundGroup(folder: string, hosts: number): Promise<void> {
  const rdb = async (args: readonly string[]): Promise<string> => {
    const all = [rdbPath, ...args, '--data-dir', join(folder, 'host0')]
    return (await run(process.execPath, all)).stdout
  }
  await until(`${hosts} nodes see one another`, async () => {
    const members = JSON.parse(await rdb(['members', '--json'])) as readonly MemberView[]
    return members.filter(({ state }) => state === 'alive').length === hosts
  })
  await rdb(['coordination:init'])
  await until(`${hosts} nodes vote`, async () => {
    const { voters } = JSON.parse(await rdb(['coordination:status', '--json'])) as GroupView
    return voters.length === hosts
  })
}

/**
 * Waits for a condition. An error, for example of a node that is still starting, counts as false.
 * @throws LabError after a minute
 */
async function until(what: string, holds: () => Promise<boolean>): Promise<void> {
  const deadlineMs = performance.now() + foundingMs
  while (!(await holds().catch(() => false))) {
    if (performance.now() > deadlineMs)
      throw new LabError(`not true within ${foundingMs / 1000} s: ${what}`)
    await delay(pollMs)
  }
}

/** Reads the log of nodes. One that has just started may know the leader only by its PeerId. */
export function createMeshReader(): Elector['read'] {
  const names = new Map<string, string>()
  return (host, line) => {
    if (!line.includes('"leader-elected"') || !line.endsWith('}')) return null
    const { event } = JSON.parse(line) as {
      readonly event?: { readonly reason: string; readonly peerId: string }
    }
    if (event === undefined) return null
    const named = /^(host\d+) leads /.exec(event.reason)?.[1]
    if (named !== undefined) names.set(event.peerId, named)
    const leader = names.get(event.peerId)
    return leader === undefined ? null : { leader, self: `host${host}` }
  }
}

const peerPort = 2380
const clientPort = 2379

/** Times of etcd. Its shortest election timeout is five heartbeats. */
const etcdPaces = {
  default: [],
  fast: ['--heartbeat-interval=50', '--election-timeout=250'],
} as const

export function createEtcd(folder: string, hosts: number, pace: Pace): Elector {
  mkdirSync(folder, { recursive: true })
  const members = Array.from(
    { length: hosts },
    (_, host) => `host${host}=http://${addressOf(host)}:${peerPort}`,
  )
  return {
    system: 'etcd',
    command: (host) => [
      'etcd',
      `--name=host${host}`,
      `--data-dir=${join(folder, `etcd${host}`)}`,
      '--logger=zap',
      `--listen-peer-urls=http://${addressOf(host)}:${peerPort}`,
      `--initial-advertise-peer-urls=http://${addressOf(host)}:${peerPort}`,
      `--listen-client-urls=http://${addressOf(host)}:${clientPort}`,
      `--advertise-client-urls=http://${addressOf(host)}:${clientPort}`,
      `--initial-cluster=${members.join()}`,
      '--initial-cluster-token=lab',
      ...etcdPaces[pace],
    ],
    read: (_host, line) => readEtcdLeader(line),
    // The members of etcd know one another from their start.
    found: () => Promise.resolve(),
  }
}

export function readEtcdLeader(line: string): NamedLeader | null {
  const match =
    /raft\.node: ([0-9a-f]+) (?:elected leader|changed leader from [0-9a-f]+ to) ([0-9a-f]+) /.exec(
      line,
    )
  const [, self, leader] = match ?? []
  return self === undefined || leader === undefined ? null : { leader, self }
}
