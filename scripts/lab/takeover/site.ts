/** Three hosts that vote, with a DuckDB primary on the first and followers on the others. */
import { type ChildProcess, spawn } from 'node:child_process'
import { copyFileSync, existsSync, mkdirSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import {
  copyFolderOf,
  primaryFolderOf,
  unmergedFolderOf,
} from '../../../src/databases/replication/paths.ts'
import { addressOf } from '../addresses.ts'
import { createFile, createHost } from '../copies/site.ts'
import type { LabNode } from '../lab-node.ts'
import { LabNetwork } from '../network.ts'
import { runCommand } from '../ownership.ts'
import { createMeshKey } from '../programs.ts'
import { DiskShim } from './disk-shim.ts'
import { DATABASE, HOSTS, VotingHosts } from './voting-hosts.ts'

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
  /** Whether those disks can be made to fail. */
  readonly hasShim?: boolean
  /** The least size of the table that nobody changes. */
  readonly megabytesMin?: number
  /** More flags for the first host. */
  readonly flags?: readonly string[]
  readonly checkout: string | undefined
}

export class Site extends VotingHosts {
  readonly plan: Plan
  readonly network = new LabNetwork(HOSTS.length)
  /** Null unless the plan asks for it, and the machine can build it. */
  readonly shim: DiskShim | null
  readonly #relays: ChildProcess[] = []
  readonly #mounts: string[] = []

  constructor(folder: string, plan: Plan) {
    super(folder, plan.settings)
    this.plan = plan
    process.once('exit', this.#remove)
    this.shim = plan.hasShim === true ? DiskShim.build(folder) : null
  }

  /** The hosts that have a copy. */
  get copies(): readonly number[] {
    return HOSTS.slice(0, this.plan.copies)
  }

  /** Starts the nodes, and founds their coordination group. */
  async start(): Promise<void> {
    const { folder, plan } = this
    createMeshKey(folder)
    for (const host of HOSTS) this.nodes.push(this.#createHost(host))
    await createFile(this.#file, plan.schema)
    await this.foundGroup()
  }

  /** The folder with the Unix socket that leads to the PostgreSQL port of a host. */
  socketsOf(host: number): string {
    return join(this.folder, `port${host}`)
  }

  /** The database file that a host serves now, as primary or as follower. */
  async fileOf(host: number): Promise<string> {
    const folder = copyFolderOf(this.diskOf(host), DATABASE)
    const name = `${DATABASE}.duckdb`
    if ((await this.ownCopyAt(host))?.part !== 'source') return join(folder, 'served', name)
    return host === 0 ? this.#file : join(primaryFolderOf(folder), name)
  }

  /** The files in which a host has kept aside commits that a takeover has left behind. */
  unmergedOf(host: number): string[] {
    const folder = unmergedFolderOf(copyFolderOf(this.diskOf(host), DATABASE))
    const names = existsSync(folder) ? readdirSync(folder) : []
    return names.filter((name) => name.endsWith('.duckdb')).map((name) => join(folder, name))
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
    const prefix = this.shim?.attach(host, this.diskOf(host)) ?? []
    return createHost(folder, host, {
      flags: [
        ...['--listen', `${addressOf(host)}:7400`, ...seeds.flatMap((seed) => ['--seed', seed])],
        ...['--postgres-listen', `127.0.0.1:${POSTGRES_PORT}`],
        ...(host === 0 ? ['--db', `${DATABASE}=${this.#file},role=primary,${settings}`] : []),
        ...(host === 0 ? flags : host < plan.copies ? ['--follow', DATABASE] : []),
      ],
      wrap: (command) => network.on(host, [...prefix, ...command]),
      ...(checkout === undefined ? {} : { checkout }),
    })
  }

  #mount(path: string): void {
    mkdirSync(path, { mode: 0o700 })
    runCommand(['mount', '-t', 'tmpfs', '-o', `size=${DISK_BYTES},mode=700`, 'tmpfs', path])
    this.#mounts.push(path)
    copyFileSync(join(this.folder, 'key', 'keyring'), join(path, 'keyring'))
  }
}
