/** The nodes of the Patroni lab: one beside each server, and `app` without a server. */
import { copyFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { MeshError } from '../../../src/base/errors.ts'
import { freePort } from '../../../test/support/processes/free-port.ts'
import { type NodeProcess, TestMesh } from '../../../test/support/processes/nodes.ts'
import { LabError } from '../lab-error.ts'
import { database, nodeNames, serverNames } from '../postgres/deployment.ts'
import type { PatroniCluster } from './cluster.ts'
import type { NodeEnd } from './judge.ts'

const scrapeTimeoutMs = 10_000
const startMs = 120_000
const pollMs = 100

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
    for (const node of mesh.nodes) await untilServing(node)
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

async function untilServing(node: NodeProcess): Promise<void> {
  const deadlineMs = performance.now() + startMs
  while (!node.hasExited && performance.now() < deadlineMs) {
    try {
      // All share one machine, whose load says nothing about any of them.
      await node.drill(0)
      const { nodes } = await node.nodes(database)
      if (nodes.length === serverNames.length) return
    } catch (error) {
      // The node does not answer yet, or has not heard of any copy.
      if (!(error instanceof MeshError)) throw error
    }
    await delay(pollMs)
  }
  const log = (await node.log()).slice(-2000)
  throw new LabError(`the node ${node.name} did not start, or did not find all servers:\n${log}`)
}
