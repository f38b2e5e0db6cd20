/** Three hosts that vote, with a DuckDB primary on the first and followers on the others. */
import { type ChildProcess, spawn } from 'node:child_process'
import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { callControlOnce } from '../../../src/base/control/control-client.ts'
import type { GroupView } from '../../../src/coordination/views.ts'
import { copyFolderOf, unmergedFolderOf } from '../../../src/databases/replication/paths.ts'
import type { NodesView, NodeView, PromotionView } from '../../../src/databases/views.ts'
import type { ControlRequest } from '../../../test/support/control-requests.ts'
import { addressOf } from '../addresses.ts'
import { createFile, createHost, eventually } from '../copies/site.ts'
import type { LabNode } from '../lab-node.ts'
import { LabNetwork } from '../network.ts'
import { runCommand } from '../ownership.ts'
import { createMeshKey } from '../programs.ts'

export const DATABASE = 'sales'
export const HOSTS = [0, 1, 2] as const
export const POSTGRES_PORT = 7432

const RELAY = fileURLToPath(new URL('port-relay.ts', import.meta.url))
const DISK_BYTES = 512 * 2 ** 20

export interface Plan {
  /** With two copies, the third host votes and has no data. */
  readonly copies: 2 | 3
  /** The settings of the primary, beside its role. */
  readonly settings: string
  /** Creates the tables. */
  readonly schema: string
  /** Whether each host has a disk of its own, in memory, which can be filled. */
  readonly hasOwnDisks: boolean
  /** More flags for the first host. */
  readonly flags?: readonly string[]
  readonly checkout: string | undefined
}

/** The hosts by their part, at one moment. */
export interface Parts {
  readonly primary: number
  /** The synchronous follower; without one, the first other copy. */
  readonly follower: number
  readonly third: number
}

export class Site {
  readonly folder: string
  readonly plan: Plan
  readonly network = new LabNetwork(HOSTS.length)
  readonly #nodes: LabNode[] = []
  readonly #relays: ChildProcess[] = []
  readonly #mounts: string[] = []

  constructor(folder: string, plan: Plan) {
    this.folder = folder
    this.plan = plan
    process.once('exit', this.#remove)
  }

  /** The hosts that have a copy. */
  get copies(): readonly number[] {
    return HOSTS.slice(0, this.plan.copies)
  }

  /** Starts the nodes, and founds their coordination group. */
  async start(): Promise<void> {
    const { folder, plan } = this
    createMeshKey(folder)
    for (const host of HOSTS) this.#nodes.push(this.#createHost(host))
    await createFile(this.#file, plan.schema)
    await Promise.all(this.#nodes.map((node) => node.client()))
    await eventually('all nodes to meet', async () => {
      const members = await this.#ask<Array<{ state: string }>>(0, { method: 'members' })
      if (members.filter(({ state }) => state === 'alive').length < HOSTS.length)
        throw new Error('some are missing')
    })
    await eventually('a coordination group', async () => {
      await Promise.allSettled([this.#ask(0, { method: 'coordination-init' })])
      await this.leader()
    })
  }

  node(host: number): LabNode {
    return this.#nodes[host] as LabNode
  }

  /** The folder that holds all data of a host. */
  diskOf(host: number): string {
    return join(this.folder, `host${host}`)
  }

  /** The folder with the Unix socket that leads to the PostgreSQL port of a host. */
  socketsOf(host: number): string {
    return join(this.folder, `port${host}`)
  }

  logOf(host: number): string {
    return readFileSync(join(this.folder, `host${host}.log`), 'utf8')
  }

  /** The files in which a host has kept aside commits that a takeover has left behind. */
  unmergedOf(host: number): string[] {
    const folder = unmergedFolderOf(copyFolderOf(this.diskOf(host), DATABASE))
    const names = existsSync(folder) ? readdirSync(folder) : []
    return names.filter((name) => name.endsWith('.duckdb')).map((name) => join(folder, name))
  }

  /** The copies as one host shows them. */
  async copiesAt(host: number): Promise<readonly NodeView[]> {
    return (await this.#ask<NodesView>(host, { method: 'nodes', database: DATABASE })).nodes
  }

  /** @throws Error unless a host leads a group whose voters are all up */
  async leader(): Promise<number> {
    const { leader, voters } = await this.#ask<GroupView>(0, { method: 'coordination-status' })
    if (leader === null || voters.filter(({ isUp }) => isUp).length < HOSTS.length)
      throw new Error('a voter is down, or none leads')
    return hostOf(leader.name)
  }

  /** Waits until all hosts use one primary, which has listed a follower if it is to have one. */
  settled(): Promise<Parts> {
    return eventually('one primary that all copies follow', async () => {
      const views = await Promise.all(HOSTS.map((host) => this.copiesAt(host)))
      const primaries = views.map((view) =>
        view.filter(({ role }) => role === 'primary').map(({ name }) => hostOf(name)),
      )
      const primary = primaries[0]?.[0]
      if (primary === undefined || primaries.some((found) => found.join() !== `${primary}`))
        throw new Error(`the hosts take these for primaries: ${JSON.stringify(primaries)}`)
      const follower = this.plan.settings.includes('sync=1')
        ? this.#listedBy(primary)
        : Number(primary === 0)
      if (follower === null) throw new Error(`host${primary} has no synchronous follower`)
      return { primary, follower, third: 3 - primary - follower }
    })
  }

  /** Does what `rdb db:promote` does on a host. @throws MeshError */
  async promote(host: number): Promise<void> {
    for (let isRepeat = false; ; isRepeat = true) {
      const request = {
        method: 'database-promote',
        database: DATABASE,
        to: null,
        isRepeat,
      } as const
      if ((await this.#ask<PromotionView>(host, request)).isPending !== true) return
    }
  }

  /** Ends all processes. The disks stay until `remove`. */
  async stop(): Promise<void> {
    await Promise.all(this.#nodes.map((node) => node.kill(true)))
  }

  remove(): void {
    process.off('exit', this.#remove)
    this.#remove()
  }

  readonly #remove = (): void => {
    for (const relay of this.#relays) relay.kill('SIGKILL')
    this.network.remove()
    for (const path of this.#mounts) runCommand(['umount', '--lazy', path])
  }

  get #file(): string {
    return join(this.diskOf(0), `${DATABASE}.duckdb`)
  }

  #listedBy(primary: number): number | null {
    const lines = this.logOf(primary).matchAll(
      /host(\d) is the synchronous follower|is no longer the synchronous|This node follows|has taken over the writes|handed/g,
    )
    const host = [...lines].at(-1)?.[1]
    return host === undefined ? null : Number(host)
  }

  #createHost(host: number): LabNode {
    const { folder, plan, network } = this
    const { settings, checkout, flags = [] } = plan
    if (plan.hasOwnDisks) this.#mount(this.diskOf(host))
    mkdirSync(this.socketsOf(host))
    const socket = join(this.socketsOf(host), `.s.PGSQL.${POSTGRES_PORT}`)
    const relay = [process.execPath, RELAY, socket, `${POSTGRES_PORT}`]
    const [program = '', ...args] = network.on(host, relay)
    this.#relays.push(spawn(program, args, { stdio: ['pipe', 'ignore', 'inherit'] }))
    const seeds = HOSTS.filter((other) => other !== host).map((other) => `${addressOf(other)}:7400`)
    return createHost(folder, host, {
      flags: [
        ...['--listen', `${addressOf(host)}:7400`, ...seeds.flatMap((seed) => ['--seed', seed])],
        ...['--postgres-listen', `127.0.0.1:${POSTGRES_PORT}`],
        ...(host === 0 ? ['--db', `${DATABASE}=${this.#file},role=primary,${settings}`] : []),
        ...(host === 0 ? flags : host < plan.copies ? ['--follow', DATABASE] : []),
      ],
      wrap: (command) => network.on(host, command),
      ...(checkout === undefined ? {} : { checkout }),
    })
  }

  #mount(path: string): void {
    mkdirSync(path, { mode: 0o700 })
    runCommand(['mount', '-t', 'tmpfs', '-o', `size=${DISK_BYTES},mode=700`, 'tmpfs', path])
    this.#mounts.push(path)
    copyFileSync(join(this.folder, 'key', 'keyring'), join(path, 'keyring'))
  }

  async #ask<T>(host: number, request: ControlRequest): Promise<T> {
    return (await callControlOnce({ dataDir: this.diskOf(host) }, request)) as T
  }
}

function hostOf(name: string): number {
  return Number(name.slice('host'.length))
}
