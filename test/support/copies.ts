/** Nodes in this process that follow each other's databases. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, vi } from 'vitest'
import { createNode, type MeshNode, type NodeSettings } from '../../src/index.ts'
import { collect } from './collect.ts'

export class CopyMesh {
  readonly folder: string
  readonly #nodes = new Map<string, MeshNode>()

  private constructor(folder: string) {
    this.folder = folder
  }

  static async create(): Promise<CopyMesh> {
    return new CopyMesh(await mkdtemp(join(tmpdir(), 'reedbase-copies-')))
  }

  at(...names: string[]): string {
    return join(this.folder, ...names)
  }

  /** Starts a node that joins the running ones. A name that was used before keeps its data. */
  async start(name: string, settings: NodeSettings): Promise<MeshNode> {
    const [first] = this.#nodes.values()
    const node = await createNode({
      name,
      dataDir: this.at(name),
      listen: '127.0.0.1:0',
      ...(first === undefined ? {} : { join: first.tcpMultiaddrs[0] ?? '' }),
      cpuThreshold: 100,
      memoryThreshold: 100,
      latencyThreshold: '60s',
      ...settings,
    })
    this.#nodes.set(name, node)
    return node
  }

  async stop(name: string): Promise<void> {
    await this.#nodes.get(name)?.stop('the test stops it')
    this.#nodes.delete(name)
  }

  async remove(): Promise<void> {
    await Promise.all([...this.#nodes.keys()].map((name) => this.stop(name)))
    await rm(this.folder, { recursive: true, force: true })
  }
}

/** The first value of each row, as text. */
export async function ask(node: MeshNode, database: string, sql: string): Promise<string> {
  const rows = await collect((await node.query(sql, { database })).rows())
  return rows.map((row) => String(Object.values(row)[0])).join()
}

/** Like `ask`, of the node's own copy as it is. */
export function askLocal(node: MeshNode, database: string, sql: string): Promise<string> {
  return ask(node, database, `/*+ rdb: local-only, consistency=eventual */ ${sql}`)
}

export async function untilLocal(
  node: MeshNode,
  database: string,
  sql: string,
  expected: string,
): Promise<void> {
  await vi.waitFor(async () => expect(await askLocal(node, database, sql)).toBe(expected), {
    timeout: 45_000,
    interval: 50,
  })
}
