/** One build's primary and followers of a DuckDB file, whose table `marks` takes single commits. */
import { existsSync } from 'node:fs'
import { copyFile, open } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { collect } from '../../../test/support/collect.ts'
import { type NodeProcess, TestMesh, until } from '../../../test/support/processes/nodes.ts'
import { medianOf } from '../../sim/statistics.ts'
import { type Client, connectTo } from '../beside-release.ts'
import { treeCpuMs } from '../node-process-figures.ts'
import { timeMs } from '../rounds.ts'

const TIMEOUT_MS = 300_000
const NEWEST = '/*+ rdb: local-only, consistency=eventual */ SELECT count(*) AS n FROM marks'
const STEADY = { commits: 10, pauseMs: 100 }
const BURST_COMMITS = 200

interface Copy {
  readonly node: NodeProcess
  readonly client: Client
}

export class Site {
  readonly path: string
  readonly #mesh: TestMesh
  readonly #checkout: string
  readonly #cleanUp: AsyncDisposableStack
  readonly #followers: Copy[] = []
  #primary!: Copy
  #commits = 0

  private constructor(mesh: TestMesh, checkout: string, cleanUp: AsyncDisposableStack) {
    this.path = join(mesh.folder, 'shop.duckdb')
    this.#mesh = mesh
    this.#checkout = checkout
    this.#cleanUp = cleanUp
  }

  /** Starts a primary with its own copy of the file. */
  static async start(checkout: string, file: string, cleanUp: AsyncDisposableStack): Promise<Site> {
    const mesh = await TestMesh.create()
    cleanUp.defer(() => mesh.stop())
    const site = new Site(mesh, checkout, cleanUp)
    await copyFile(file, site.path)
    // The system would otherwise flush this file in the middle of a measurement.
    const copied = await open(site.path)
    await copied.sync().finally(() => copied.close())
    const databaseArgs = ['--db', `shop=${site.path},role=primary`]
    const node = await mesh.start('primary', { checkout, databaseArgs })
    site.#primary = { node, client: await connectTo(node, checkout, cleanUp) }
    await run(site.#primary, NEWEST)
    return site
  }

  /** Adds a follower. For the first, returns the time from its request to its whole copy. */
  async follow(): Promise<number> {
    const node = await this.#mesh.start(`follower${this.#followers.length}`, {
      checkout: this.#checkout,
      seeds: (await this.#primary.node.ready()).tcpMultiaddrs,
      args: ['--http-listen', '127.0.0.1:0'],
      databaseArgs: ['--follow', 'shop'],
    })
    const untilFile = ({ dataDir }: NodeProcess, name: string): Promise<unknown> =>
      until(`the file ${name}`, () => existsSync(join(dataDir, 'copies/shop', name)), TIMEOUT_MS)
    await untilFile(this.#primary.node, 'source.json')
    const ms = await timeMs(() => untilFile(node, 'served'))
    this.#followers.push({ node, client: await connectTo(node, this.#checkout, this.#cleanUp) })
    await until('a read', async () => (await node.rdb(['db:query', 'shop', NEWEST])).code === 0)
    return ms
  }

  /** Measures from the answer to a commit until a read at the first follower has its row. */
  async commitToRowMs(): Promise<number> {
    const taken: number[] = []
    while (taken.length < STEADY.commits) {
      const due = delay(STEADY.pauseMs)
      await this.#commit()
      taken.push(await timeMs(() => this.#untilCurrent(this.#followers.slice(0, 1))))
      await due
    }
    return medianOf(taken)
  }

  /** Measures the CPU time of the primary and its engine for a commit. */
  async commitCpuMs(isSteady: boolean): Promise<number> {
    const pid = this.#primary.node.child.pid as number
    const commits = isSteady ? STEADY.commits : BURST_COMMITS
    const beforeMs = treeCpuMs(pid)
    for (let done = 0; done < commits; done++) {
      const due = isSteady ? delay(STEADY.pauseMs) : null
      await this.#commit()
      await due
    }
    await this.#untilCurrent()
    return (treeCpuMs(pid) - beforeMs) / commits
  }

  /** Runs a statement and a checkpoint, and waits until the followers have both. */
  async change(sql: string): Promise<void> {
    await run(this.#primary, sql)
    await run(this.#primary, 'CHECKPOINT')
    await this.#commit()
    await this.#untilCurrent()
  }

  /** Returns all bytes that the first follower has received. */
  async receivedBytes(): Promise<number> {
    const { http } = await (this.#followers[0] as Copy).node.status()
    const text = await (await fetch(`${http}/metrics`)).text()
    const lines = [...text.matchAll(/^reedbase_received_bytes_total\{.*\} (\S+)/gm)]
    return lines.reduce((sum, [, bytes]) => sum + Number(bytes), 0)
  }

  async #commit(): Promise<void> {
    await run(this.#primary, `INSERT INTO marks VALUES (${++this.#commits})`)
  }

  /** Reads without a pause, which would be longer than the lag that is measured. */
  async #untilCurrent(followers = this.#followers): Promise<void> {
    const signal = AbortSignal.timeout(TIMEOUT_MS)
    for (const follower of followers)
      while ((await run(follower, NEWEST)) !== this.#commits) signal.throwIfAborted()
  }
}

/** Returns the column `n` of the first row. */
async function run({ client }: Copy, sql: string): Promise<number> {
  const result = await client.query(sql, { database: 'shop', timeoutMs: TIMEOUT_MS })
  return Number((await collect(result.rows()))[0]?.['n'])
}
