/** Three data nodes with a database that fails over, and the application nodes that visit them. */
import { readdir, rm, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import pg from 'pg'
import { type NodeProcess, TestMesh, until } from '../../../test/support/processes/nodes.ts'
import { LabError } from '../lab-error.ts'

export const DATA_NODES = ['db1', 'db2', 'db3'] as const
export type DataNode = (typeof DATA_NODES)[number]

/** Files that `sizes` leaves out, because they grow with writes and with time. */
const DATA_AND_LOGS =
  /^(?:databases|copies|history|metrics|coordination|node\.log|slow-queries|load|latency)\b/

export interface Sizes {
  readonly members: number
  readonly metrics: number
  readonly residentMb: number
  readonly folderKb: number
}

export class Site {
  readonly mesh: TestMesh
  readonly #checkout: string | undefined
  readonly #data = new Map<DataNode, NodeProcess>()

  constructor(mesh: TestMesh, checkout: string | undefined) {
    this.mesh = mesh
    this.#checkout = checkout
    process.on('exit', () => {
      for (const { child } of mesh.nodes) child.kill('SIGKILL')
    })
  }

  node(name: DataNode): NodeProcess {
    return this.#data.get(name) as NodeProcess
  }

  async setUp(...settings: string[]): Promise<void> {
    for (const name of DATA_NODES) await this.startData(name)
    await this.#rdb('db1', 'coordination:init')
    await this.#rdb('db1', 'db:create', 'shop', '--failover', 'auto', '--sync', '1', ...settings)
    for (const name of ['db2', 'db3'] as const) await this.#rdb(name, 'db:follow', 'shop')
    await this.#rdb('db1', 'db:query', 'shop', 'CREATE TABLE ledger (entry TEXT)')
  }

  async startData(name: DataNode): Promise<void> {
    const address = this.#data.get(name)?.runtime?.udp ?? '127.0.0.1:0'
    this.#data.set(
      name,
      await this.start(name, ['--http-listen', '127.0.0.1:0', '--listen', address]),
    )
  }

  /** Starts an application node, serves a client there, and ends the node with the signal. */
  async visit(
    name: string,
    { args, stayMs, signal }: { args: string[]; stayMs: number; signal: NodeJS.Signals },
  ): Promise<void> {
    const node = await this.start(name, args)
    try {
      await withClient(node, async (client) => {
        await client.query('INSERT INTO ledger VALUES ($1)', [name])
        const { rowCount } = await client.query('SELECT 1 FROM ledger WHERE entry = $1', [name])
        if (rowCount !== 1) throw new Error(`read its write ${rowCount} times`)
      })
      await delay(stayMs)
    } finally {
      node.child.kill(signal)
      await node.exited
      await rm(dirname(node.dataDir), { recursive: true, maxRetries: 5 })
    }
  }

  async get(name: DataNode, path: string): Promise<Response> {
    return await fetch(new URL(path, (await this.node(name).status()).http ?? ''))
  }

  async sizes(name: DataNode): Promise<Sizes> {
    const { dataDir } = this.node(name)
    const metrics = await (await this.get(name, '/metrics')).text()
    let bytes = 0
    for (const file of await readdir(dataDir, { recursive: true }))
      if (!DATA_AND_LOGS.test(file)) bytes += (await stat(join(dataDir, file))).size
    return {
      members: (await this.node(name).members()).length,
      metrics: metrics.split('\n').filter((line) => /^\w/.test(line)).length,
      residentMb: Math.round(
        Number(/^process_resident_memory_bytes\S* (\d+)/m.exec(metrics)?.[1]) / 1e6,
      ),
      folderKb: Math.round(bytes / 1e3),
    }
  }

  async start(name: string, args: readonly string[]): Promise<NodeProcess> {
    const node = await this.mesh.start(name, {
      seeds: [...this.#data.values()].flatMap(({ runtime }) => runtime?.udp ?? []),
      args: ['--postgres-listen', '127.0.0.1:0', ...args],
      databaseArgs: [],
      checkout: this.#checkout,
    })
    await node.ready()
    return node
  }

  async #rdb(name: DataNode, ...args: string[]): Promise<void> {
    const { code, stderr } = await this.node(name).rdb(args)
    if (code !== 0) throw new LabError(`rdb ${args.join(' ')} failed at ${name}: ${stderr}`)
  }
}

export async function withClient<Result>(
  node: NodeProcess,
  use: (client: pg.Client) => Promise<Result>,
): Promise<Result> {
  const address = await until('the port', async () => (await node.status()).postgres)
  const client = new pg.Client(`postgres://lab@${address}/shop`)
  // The next query gets the error, too.
  client.on('error', () => undefined)
  await client.connect()
  return await use(client).finally(() => client.end())
}
