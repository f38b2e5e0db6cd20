/** Three hosts with a synchronous DuckDB database, set up and operated by `rdb` commands alone. */
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { callControlOnce } from '../../../src/base/control/control-client.ts'
import type { GroupView } from '../../../src/coordination/views.ts'
import type { ControlRequest } from '../../../test/support/control-requests.ts'
import { addressOf } from '../addresses.ts'
import { eventually } from '../copies/site.ts'
import { SCHEMA } from '../takeover/clients.ts'
import { POSTGRES_PORT } from '../takeover/site.ts'
import { DATABASE, HOSTS } from '../takeover/voting-hosts.ts'
import { type Bridge, Host } from './host.ts'
import { installed, type Version } from './packages.ts'

const RELAY = fileURLToPath(new URL('../takeover/port-relay.ts', import.meta.url))
export const PATIENCE_MS = 120_000

/** A boot starts the node with its first flags, as a service does, or with `rdb restart`. */
export const BOOT_STYLES = ['service', 'restart'] as const
export type BootStyle = (typeof BOOT_STYLES)[number]

export class Site {
  readonly hosts: readonly Host[]
  /** The name of the node on each host. */
  readonly names = new Map<Host, string>()
  readonly #flags = new Map<Host, string>()
  readonly #packages: string
  readonly #style: BootStyle
  #addressesUsed = 0
  #namesUsed = 0

  constructor(bridge: Bridge, folder: string, packages: string, style: BootStyle) {
    this.hosts = HOSTS.map((at) => new Host(bridge, at, join(folder, `${at}`), this.newAddress()))
    this.#packages = packages
    this.#style = style
  }

  async found(version: Version): Promise<void> {
    const [first, ...others] = this.hosts as [Host, ...Host[]]
    for (const host of this.hosts) {
      await this.powerOn(host)
      host.connect()
      await this.install(host, version)
    }
    const seeds = this.hosts.map(({ address }) => `${address}:7400`).join(', ')
    await first.run('rdb keys:generate')
    await this.#startNew(first, '--listen 0.0.0.0:7400')
    await Promise.all(others.map((host) => this.join(host, first)))
    // As in the production guide, the later starts of all nodes share one list of seeds.
    for (const host of this.hosts)
      await host.run(`umask 077; echo 'seeds: [${seeds}]' >> .reedbase/reedbase.yaml`)
    await first.run('rdb coordination:init')
    await eventually('three voters', async () => {
      const { voters } = await this.ask<GroupView>(first, { method: 'coordination-status' })
      if (voters.length < HOSTS.length) throw new Error(`there are ${voters.length}`)
    })
    await first.run(`rdb db:create ${DATABASE} --failover auto --sync 1`)
    await Promise.all(others.map((host) => host.run(`rdb db:follow ${DATABASE}`)))
    for (const sql of SCHEMA.split(';')) await first.run(`rdb db:query ${DATABASE} '${sql}'`)
  }

  newAddress(): string {
    return addressOf(this.#addressesUsed++)
  }

  /** Starts a node with a new name, by invitation. */
  async join(host: Host, inviter: Host): Promise<void> {
    await this.#startNew(host, `--join ${/invite-\S+/.exec(await inviter.run('rdb invite'))?.[0]}`)
  }

  /** Replaces every file of the installation, as npm does. Null only removes them. */
  async install(host: Host, version: Version | null): Promise<void> {
    await host.run('rm -rf ../global')
    if (version !== null)
      await host.run(`cp -al '${await installed(version, this.#packages)}' ../global`)
  }

  /** Boots a host without its address and its node. */
  async powerOn(host: Host): Promise<void> {
    await host.powerOn()
    const socket = `$XDG_RUNTIME_DIR/.s.PGSQL.${POSTGRES_PORT}`
    host.launch(`sleep infinity | node '${RELAY}' "${socket}" ${POSTGRES_PORT}`)
  }

  /** Nothing repeats a start that fails. */
  startNode(host: Host): void {
    host.launch(this.#style === 'restart' ? 'rdb restart' : `rdb start ${this.#flags.get(host)}`)
  }

  socketsOf(index: number): string {
    return join(this.hosts[index]?.folder ?? '', 'run')
  }

  async ask<T>(host: Host, request: ControlRequest): Promise<T> {
    return (await callControlOnce({ dataDir: join(host.home, '.reedbase') }, request)) as T
  }

  async untilStarted(host: Host): Promise<void> {
    const what = `the node of host ${host.index} to start`
    await eventually(what, () => this.ask(host, { method: 'status' }), PATIENCE_MS)
  }

  /** Only the first start names the node: the data folder must keep the name. */
  async #startNew(host: Host, flags: string): Promise<void> {
    const name = `db${this.#namesUsed++}`
    this.names.set(host, name)
    this.#flags.set(host, flags)
    host.launch(`rdb start --name ${name} ${flags}`)
    await this.untilStarted(host)
  }
}
