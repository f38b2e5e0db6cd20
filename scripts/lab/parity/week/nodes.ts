/** Two joined application nodes with one port and one file, as in reedbase-app@.service. */
import { copyFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { freePort } from '../../../../test/support/processes/free-port.ts'
import { type NodeProcess, type TestMesh, until } from '../../../../test/support/processes/nodes.ts'
import { LabError } from '../../lab-error.ts'
import { database, type ServerName } from '../../postgres/deployment.ts'
import { CONNECTION_LIFETIME_MS } from './application.ts'
import type { Servers } from './servers.ts'

export const NODE_NAMES = ['app1', 'app2'] as const
const DRAIN_MS = 3 * CONNECTION_LIFETIME_MS
const CALM_PERCENT = 10

export class Nodes {
  port = 0
  listed: readonly ServerName[] = []
  readonly #mesh: TestMesh
  readonly #servers: Servers
  readonly #checkout: string | undefined
  readonly #configPath: string
  readonly #addresses = new Map<string, string>()
  readonly #running = new Map<string, NodeProcess>()

  constructor(mesh: TestMesh, servers: Servers, checkout: string | undefined) {
    this.#mesh = mesh
    this.#servers = servers
    this.#checkout = checkout
    this.#configPath = join(mesh.folder, 'app.yaml')
  }

  /** The names of nodes that ended unasked. The shared port hides that from new clients. */
  get ended(): string[] {
    return [...this.#running.values()].filter(({ hasExited }) => hasExited).map(({ name }) => name)
  }

  async start(listed: readonly ServerName[]): Promise<void> {
    this.port = await freePort()
    for (const name of NODE_NAMES) this.#addresses.set(name, `127.0.0.1:${await freePort()}`)
    await this.#configure(listed)
    await Promise.all(NODE_NAMES.map((name) => this.#launch(name)))
    await this.#mesh.untilAllSee([...this.#running.values()])
  }

  async changeList(listed: readonly ServerName[]): Promise<void> {
    await this.#configure(listed)
    for (const node of this.#running.values()) {
      const { code, stdout, stderr } = await node.rdb(['reload'])
      if (code !== 0) throw new LabError(`rdb reload failed at ${node.name}: ${stdout}${stderr}`)
    }
  }

  async replace(name: string): Promise<void> {
    const old = this.#running.get(name)
    old?.child.kill('SIGTERM')
    await until(`${name} to stop`, () => old?.hasExited)
    await this.#launch(name)
    await this.#mesh.untilAllSee([...this.#running.values()])
    if (old?.child.exitCode !== 0) throw new LabError(`${name} did not stop with code 0`)
  }

  async keepLogs(folder: string): Promise<void> {
    for (const { name, logPath } of this.#running.values())
      await copyFile(logPath, join(folder, `node-${name}.jsonl`))
  }

  async #configure(listed: readonly ServerName[]): Promise<void> {
    const { cluster, secrets } = this.#servers
    const hosts = listed.map((name) => `127.0.0.1:${cluster.portOf(name)}`).join()
    const url =
      `postgres://mesh@${hosts}/${database}?servers=all&roles=server&sslmode=verify-full` +
      `&sslrootcert=${secrets.authoritiesPath}&passfile=${secrets.passwordPath}`
    await writeFile(this.#configPath, `databases:\n  ${database}: ${url}\n`)
    this.listed = listed
  }

  async #launch(name: string): Promise<void> {
    const node = await this.#mesh.start(name, {
      checkout: this.#checkout,
      seeds: [...this.#addresses.values()],
      databaseArgs: ['--config', this.#configPath],
      args: [
        `--listen=${this.#addresses.get(name)}`,
        `--postgres-listen=127.0.0.1:${this.port}`,
        '--postgres-share-port',
        `--drain=${DRAIN_MS}ms`,
      ],
    })
    this.#running.set(name, node)
    await node.ready()
    // All share one machine, whose load says nothing about any of them.
    await node.drill(CALM_PERCENT, CALM_PERCENT)
  }
}
