/** The nodes of the Patroni lab: one beside each server, and `app` without a server. */
import { copyFile } from 'node:fs/promises'
import { join } from 'node:path'
import { freePort } from '../../../test/support/processes/free-port.ts'
import { TestMesh, until } from '../../../test/support/processes/nodes.ts'
import { LabError } from '../lab-error.ts'
import { database, nodeNames, serverNames } from '../postgres/deployment.ts'
import type { PatroniCluster } from './cluster.ts'
import type { NodeEnd } from './judge.ts'

const scrapeTimeoutMs = 10_000

export class Nodes {
  /** The PostgreSQL port of each node. */
  readonly ports = new Map<string, number>()
  readonly #httpPorts = new Map<string, number>()
  readonly #mesh: TestMesh

  private constructor(mesh: TestMesh) {
    this.#mesh = mesh
  }

  static async prepare(): Promise<Nodes> {
    return new Nodes(await TestMesh.create())
  }

  /** Runs the nodes of `checkout`, or else of this one. */
  async start(cluster: PatroniCluster, checkout: string | undefined): Promise<void> {
    const mesh = this.#mesh
    const seed = `127.0.0.1:${await freePort()}`
    for (const name of nodeNames) {
      const [port, httpPort] = [await freePort(), await freePort()]
      this.ports.set(name, port)
      this.#httpPorts.set(name, httpPort)
      await mesh.start(name, {
        checkout,
        args: [
          ...(name === 'db1' ? ['--listen', seed] : ['--seed', seed]),
          ...['--postgres-listen', `127.0.0.1:${port}`, '--http-listen', `127.0.0.1:${httpPort}`],
        ],
        databaseArgs: name === 'app' ? [] : ['--db', `${database}=${cluster.urlOf(name)}`],
      })
    }
    for (const node of mesh.nodes) {
      await node.ready()
      // All share one machine, whose load says nothing about any of them.
      await node.drill(0)
    }
    await mesh.untilAllSee(mesh.nodes)
    for (const node of mesh.nodes)
      await until(`${node.name} to know all copies`, async () => {
        // A node that has not heard of any copy yet answers with an error.
        const view = await node.nodes(database).catch(() => null)
        return view?.nodes.length === serverNames.length
      })
  }

  async stop(): Promise<void> {
    await this.#mesh.stop()
  }

  /** Names of the nodes whose process has not ended. */
  get running(): string[] {
    return this.#mesh.nodes.filter(({ hasExited }) => !hasExited).map(({ name }) => name)
  }

  async ends(): Promise<NodeEnd[]> {
    return await Promise.all(
      this.#mesh.nodes.map(async ({ name, hasExited }) => ({
        name,
        hasEnded: hasExited,
        unexpectedErrors: hasExited ? null : await this.#unexpectedErrors(name),
      })),
    )
  }

  async keepLogs(folder: string): Promise<void> {
    for (const { name, logPath } of this.#mesh.nodes)
      await copyFile(logPath, join(folder, `node-${name}.jsonl`))
  }

  async #unexpectedErrors(name: string): Promise<number | null> {
    const response = await fetch(`http://127.0.0.1:${this.#httpPorts.get(name)}/metrics`, {
      signal: AbortSignal.timeout(scrapeTimeoutMs),
    })
    const text = await response.text()
    if (!response.ok) throw new LabError(`${name} refused to report its metrics: ${text}`)
    const count = /^reedbase_unexpected_errors_total\S* (\d+)/m.exec(text)?.[1]
    return count === undefined ? null : Number(count)
  }
}
