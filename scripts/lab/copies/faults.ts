/** Faults that need real processes, a small disk or a slow network. */
import { copyFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { freePort } from '../../../test/support/processes/free-port.ts'
import { addressOf } from '../addresses.ts'
import { DATABASE, firstText } from '../kills/writer.ts'
import { LabError } from '../lab-error.ts'
import type { LabNode } from '../lab-node.ts'
import { LabNetwork, type PathLimits } from '../network.ts'
import { checkMachine, runCommand } from '../ownership.ts'
import { createMeshKey } from '../programs.ts'
import { fresh } from './contents.ts'
import type { Report } from '../report.ts'
import { createFile, createHost, eventually, OWN_COPY, usedBytes } from './site.ts'

const MB = 1e6
const CONTENT = "SELECT concat_ws(' ', count(*), sum(hash(t))) AS text FROM t"
/** 8 bytes a row, which do not compress. */
const noise = (bytes: number): string => `SELECT hash(random()) AS n FROM range(${bytes / 8})`

/** Hosts with one database, of which host 0 is the primary. */
class Scene {
  readonly figures: Record<string, number | string> = {}
  readonly violations: string[] = []
  readonly folder: string
  file: string
  #network: LabNetwork | null = null
  #seed = ''
  readonly #nodes: LabNode[] = []
  readonly #mounts: string[] = []

  constructor(folder: string) {
    this.folder = folder
    this.file = join(folder, `${DATABASE}.duckdb`)
    createMeshKey(folder)
  }

  async useNetwork(limits: PathLimits): Promise<LabNetwork> {
    checkMachine([])
    this.#network = new LabNetwork(3, limits)
    await this.#network.ready()
    return this.#network
  }

  /** Mounts a disk of this size as the data folder of a node. */
  mount(path: string, bytes: number): void {
    mkdirSync(path, { recursive: true, mode: 0o700 })
    runCommand(['mount', '-t', 'tmpfs', '-o', `size=${bytes},mode=700`, 'tmpfs', path])
    this.#mounts.push(path)
    copyFileSync(join(this.folder, 'key', 'keyring'), join(path, 'keyring'))
  }

  async primary(rows: string): Promise<LabNode> {
    await createFile(this.file, `CREATE TABLE t AS ${rows}`)
    return await this.start(['--db', `${DATABASE}=${this.file},role=primary`])
  }

  async start(flags: readonly string[]): Promise<LabNode> {
    const [host, network] = [this.#nodes.length, this.#network]
    const address = network === null ? `127.0.0.1:${await freePort()}` : `${addressOf(host)}:7400`
    const node = createHost(this.folder, host, {
      flags: ['--listen', address, ...(host === 0 ? [] : ['--seed', this.#seed]), ...flags],
      wrap: (command) => network?.on(host, command) ?? command,
    })
    this.#seed ||= address
    this.#nodes.push(node)
    await node.client()
    return node
  }

  follower(settings = ''): Promise<LabNode> {
    return this.start(['--follow', DATABASE + settings])
  }

  /** Returns the seconds until the followers have the content of host 0. */
  async untilEqual(...followers: LabNode[]): Promise<number> {
    const startedMs = performance.now()
    const content = await eventually('the primary', () => ask(this.#nodes[0] as LabNode, CONTENT))
    for (const node of followers)
      await eventually(
        `${node.name} to catch up`,
        async () => {
          if ((await ask(node, CONTENT)) !== content) throw new Error('it has other rows')
        },
        300_000,
      )
    return (performance.now() - startedMs) / 1000
  }

  async untilLogged({ name }: LabNode, text: string): Promise<void> {
    await eventually(`${name} to log "${text}"`, () => {
      if (!readFileSync(join(this.folder, `${name}.log`), 'utf8').includes(text))
        throw new Error('it has not')
    })
  }

  note(figure: string, value: number, max = Infinity): void {
    this.figures[figure] = Number(value.toPrecision(3))
    if (!(value <= max)) this.violations.push(`${figure} is ${value}, and may be ${max}`)
  }

  expect(isTrue: boolean, violation: string): void {
    if (!isTrue) this.violations.push(violation)
  }

  async end(): Promise<void> {
    for (const { name, hasCrashed } of this.#nodes) this.expect(!hasCrashed, `${name} has crashed`)
    await Promise.all(this.#nodes.map((node) => node.kill(true)))
    this.#network?.remove()
    for (const path of this.#mounts) runCommand(['umount', path])
  }
}

type Fault = (scene: Scene) => Promise<void>

const faults: Record<string, Fault> = {
  'first-copy': async (scene) => {
    await scene.useNetwork({ rate: null, delayMs: null })
    const primary = await scene.primary(noise(40 * MB))
    const content = await ask(primary, CONTENT)
    const follower = await scene.follower(',bandwidth=4MB')
    const startedMs = performance.now()
    await eventually('half of the copy', () => {
      if (sentBytes(primary) < 20 * MB) throw new Error('less has travelled')
    })
    const rate = sentBytes(primary) / ((performance.now() - startedMs) / 1000)
    scene.note('rate, as a share of bandwidth=', rate / (4 * 2 ** 20), 1.15)
    const early = await ask(follower, CONTENT).catch(() => null)
    scene.expect(early === null, 'half a copy was served')
    scene.expect((await ask(follower, CONTENT, '')) === content, 'a read during the copy is wrong')
    await follower.kill(true)
    await follower.client()
    await scene.untilEqual(follower)
    scene.note('bytes sent for each of the file', sentBytes(primary) / usedBytes(scene.file), 1.15)
  },

  'full-follower': async (scene) => {
    const primary = await scene.primary(noise(8 * MB))
    const disk = join(scene.folder, 'host1')
    scene.mount(disk, 64 * MB)
    const follower = await scene.follower()
    await scene.untilEqual(follower)
    for (const rows of ['SELECT 1', noise(8 * MB)]) {
      const before = await ask(follower, CONTENT)
      fill(join(disk, 'ballast'))
      await ask(follower, `INSERT INTO t ${rows}`, '')
      const after = await ask(primary, CONTENT)
      scene.expect((await ask(follower, CONTENT, '')) === after, 'a read misses its own write')
      await scene.untilLogged(follower, 'is too full for the next state')
      await follower.kill(true)
      await follower.client()
      const held = await eventually('the old state', () => ask(follower, CONTENT))
      scene.expect(held === before || held === after, 'a full disk has torn the state')
      rmSync(join(disk, 'ballast'))
      scene.note('seconds to catch up', await scene.untilEqual(follower))
    }
  },

  'full-primary': async (scene) => {
    const disk = join(scene.folder, 'host0')
    scene.mount(disk, 64 * MB)
    scene.file = join(disk, `${DATABASE}.duckdb`)
    const primary = await scene.primary(noise(8 * MB))
    const first = await scene.follower()
    await scene.untilEqual(first)
    await ask(first, 'INSERT INTO t VALUES (1)', '')
    fill(join(disk, 'ballast'))
    const writes = [`INSERT INTO t ${noise(8 * MB)}`, 'CHECKPOINT', 'INSERT INTO t VALUES (2)']
    let refused = 0
    for (const sql of writes) await ask(first, sql, '').catch(() => refused++)
    scene.note('writes refused', refused)
    scene.expect(refused > 0, 'the disk was not full')
    const second = await scene.follower()
    const whileFull = await Promise.allSettled([eventually('', () => ask(second, CONTENT), 10_000)])
    scene.figures['a first copy from the full disk'] = whileFull[0].status
    rmSync(join(disk, 'ballast'))
    await eventually('a write', () => ask(primary, 'INSERT INTO t VALUES (3)', ''))
    scene.note('seconds to catch up', await scene.untilEqual(first, second))
  },

  'slow-link': async (scene) => {
    await scene.useNetwork({ rate: '10mbit', delayMs: 40, farHost: 0 })
    // Two bits of each byte vary, and DuckDB cannot pack that.
    const mask = 0x8303030303030303n
    const primary = await scene.primary(`SELECT n & ${mask}::UBIGINT AS n FROM (${noise(24 * MB)})`)
    const followers = await Promise.all([scene.follower(), delay(300).then(() => scene.follower())])
    const copying = { isDone: false }
    const timesMs: number[] = []
    const querying = async (): Promise<void> => {
      await eventually('a route', () => ask(followers[0], 'SELECT 1', ''))
      for (; !copying.isDone; await delay(200)) {
        const startedMs = performance.now()
        await ask(followers[0], 'SELECT 1', '')
        timesMs.push(performance.now() - startedMs)
      }
    }
    const copied = scene.untilEqual(...followers).finally(() => (copying.isDone = true))
    scene.note('seconds for two first copies', (await Promise.all([copied, querying()]))[0])
    scene.note('MB of the file', usedBytes(scene.file) / MB)
    scene.note('bytes sent for each of the file', sentBytes(primary) / usedBytes(scene.file), 0.7)
    timesMs.sort((a, b) => a - b)
    scene.note('ms of a query over the link, median', timesMs[timesMs.length >> 1] ?? NaN)
    scene.note('ms of a query over the link, at most', timesMs.at(-1) ?? NaN)
    const before = sentBytes(primary)
    await ask(primary, `INSERT INTO t (n) ${noise(8 * MB)}`, '')
    await scene.untilEqual(...followers)
    scene.note(
      'bytes sent for each of a bulk insert',
      (sentBytes(primary) - before) / (8 * MB),
      1.5,
    )
    const logs = ['host0', 'host1', 'host2'].map((name) => join(scene.folder, `${name}.log`))
    const suspicions = logs.flatMap(
      (path) => readFileSync(path, 'utf8').match(/member-suspected/g) ?? [],
    )
    scene.note('suspicions', suspicions.length, 0)
  },

  loss: async (scene) => {
    const network = await scene.useNetwork({ rate: null, delayMs: null })
    const primary = await scene.primary(noise(2 * MB))
    network.setLoss(20)
    const follower = await scene.follower()
    scene.note('seconds for the first copy', await scene.untilEqual(follower))
    const states = new Set([await ask(primary, CONTENT)])
    for (let round = 0; round < 20; round++) {
      await ask(primary, `INSERT INTO t ${noise(round % 10 === 5 ? MB : 80)}`, '')
      states.add(await ask(primary, CONTENT))
      await delay(200)
      scene.expect(states.has(await ask(follower, CONTENT)), 'a state is not one of the primary')
    }
    scene.note('seconds to catch up', await scene.untilEqual(follower))
  },
}

export const FAULTS = Object.fromEntries(
  Object.entries(faults).map(([name, fault]) => [
    name,
    async (folder: string): Promise<Report> => {
      const scene = new Scene(folder)
      await fault(scene).catch((error: unknown) => scene.expect(false, String(error)))
      await scene.end()
      return scene
    },
  ]),
)

async function ask({ name, running }: LabNode, sql: string, route = OWN_COPY): Promise<string> {
  if (running === null) throw new LabError(`${name} is down`)
  const options = { database: DATABASE, timeoutMs: 20_000, ...(route && { route }) }
  return await firstText(await running.query(fresh(sql), options))
}

/** The bytes that have left the network namespace of a node, with their headers. */
function sentBytes({ pid }: LabNode): number {
  const counters = /eth0:(.*)/.exec(readFileSync(`/proc/${pid}/net/dev`, 'utf8'))?.[1] ?? ''
  return Number(counters.trim().split(/\s+/)[8])
}

function fill(path: string): void {
  try {
    writeFileSync(path, Buffer.alloc(64 * MB))
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error
  }
}
