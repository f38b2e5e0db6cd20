/** Writes, reads and kills at once, and then waits until the followers have caught up. */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { createRandom, type Random, randomInteger } from '../../../src/base/core/random.ts'
import type { Client, Transaction } from '../../../src/index.ts'
import { freePort } from '../../../test/support/processes/free-port.ts'
import { checkpoints, nextWrite, SETUP, type Write } from '../kills/workload.ts'
import { DATABASE, firstText } from '../kills/writer.ts'
import { type LabNode, unlessGone } from '../lab-node.ts'
import { createMeshKey } from '../programs.ts'
import { FOLDER, fresh, readFolder, readSchema, writeFolder } from './contents.ts'
import { Ledger, type Sight } from './ledger.ts'
import type { Report } from '../report.ts'
import { createFile, createHost, eventually, usedBytes } from './site.ts'

const SCHEMAS = ['w0', 'w1']
const ROLLBACK = new Error('rolled back on purpose')
const TIMEOUT_MS = 8_000
const KILL_PAUSE_MS = { min: 1_000, max: 6_000 }
const LONG_READ_MS_MAX = 5_000
/** About the time that a checkpoint of this database takes. */
const CHECKPOINT_MS = 40
/** A kill explains any other error of a read. */
const WRONG_ERRORS = /^(?:ERR_INTERNAL|ERR_SQL|ERR_TABLE_FILE|ERR_DATABASE_PATH|undefined)$/
/** The bounds that docs/guides/copies.md states. */
const SLOTS_MAX = { [DATABASE]: 3, [FOLDER]: 8 }
/** The source's log may peak between two looks at it. */
const UNSEEN_BYTES = 4 * 2 ** 20

export class Soak {
  readonly #folder: string
  readonly #file: string
  readonly #seed: number
  readonly #violations: string[] = []
  readonly #figures: Record<string, number> = {}
  readonly #schemas = SCHEMAS.map((name) => new Ledger(name, (text) => this.#report(text)))
  readonly #files = new Ledger(FOLDER, (text) => this.#report(text))
  readonly #stop = new AbortController()
  #nodes: readonly LabNode[] = []
  #streams = 0
  #sourceBytes = 0
  #onCheckpoint = (): void => undefined

  constructor(folder: string, seed: number) {
    this.#folder = folder
    this.#file = join(folder, `${DATABASE}.duckdb`)
    this.#seed = seed
  }

  async run(forMs: number): Promise<Report> {
    const ledgers = [...this.#schemas, this.#files]
    let timer: NodeJS.Timeout | undefined
    try {
      await this.#setUp()
      timer = setTimeout(() => this.#stop.abort(), forMs)
      await Promise.all([
        ...this.#schemas.map((ledger) => this.#repeat((random) => this.#write(ledger, random))),
        this.#repeat((random) => this.#writeFiles(random)),
        ...this.#nodes.slice(1).flatMap((node) => [
          this.#repeat((random) => this.#read(node, pick(ledgers, random), 0)),
          this.#repeat(async (random) => {
            await this.#read(node, pick(this.#schemas, random), random() * LONG_READ_MS_MAX)
            await this.#pause(random() * LONG_READ_MS_MAX)
          }),
        ]),
        this.#repeat((random) => this.#kill(random)),
        this.#repeat(() => this.#checkNodes()),
      ])
      if (this.#violations.length === 0) await this.#converge()
      if (this.#violations.length === 0) for (const ledger of ledgers) ledger.close()
    } catch (error) {
      this.#report(String(error))
    } finally {
      clearTimeout(timer)
      await Promise.all(this.#nodes.map((node) => node.kill(true)))
    }
    for (const { name, compared } of ledgers) this.#count(`states of ${name} compared`, compared)
    const figures = Object.fromEntries(
      Object.entries(this.#figures).sort(([a], [b]) => a.localeCompare(b)),
    )
    return { figures, violations: this.#violations }
  }

  async #setUp(): Promise<void> {
    const folder = this.#folder
    createMeshKey(folder)
    const statements = [...SETUP, 'CREATE TABLE @.version AS SELECT 0 AS n'].join(';')
    await createFile(this.#file, SCHEMAS.map((name) => statements.replaceAll('@', name)).join(';'))
    this.#files.record(await writeFolder(folder, 0))
    const addresses = (await Promise.all([0, 1, 2].map(freePort))).map((at) => `127.0.0.1:${at}`)
    const source = [
      ...['--db', `${DATABASE}=${this.#file},role=primary,threads=2`],
      ...['--db', `${FOLDER}=${join(folder, FOLDER)}`],
    ]
    const follower = ['--follow', DATABASE, '--follow', FOLDER, '--seed', addresses[0] ?? '']
    this.#nodes = addresses.map((address, host) =>
      createHost(folder, host, {
        flags: ['--listen', address, ...(host === 0 ? source : follower)],
      }),
    )
    await this.#converge()
  }

  /** Starts all nodes, and waits until each follower serves the last version of everything. */
  async #converge(): Promise<void> {
    await Promise.all(this.#nodes.map((node) => node.client()))
    for (const ledger of this.#schemas) await this.#record(ledger)
    const waits = [...this.#schemas, this.#files].flatMap((ledger) =>
      this.#nodes.slice(1).map((node) =>
        eventually(`${node.name} to have version ${ledger.version} of ${ledger.name}`, async () => {
          const { version } = await ledger.judge(node.name, () => this.#see(node, ledger, 0))
          if (version !== ledger.version) throw new Error(`it has version ${version}`)
        }),
      ),
    )
    await Promise.all(waits)
  }

  /** Only this loop writes to the schema, so the primary's content can be read after the commit. */
  async #write(ledger: Ledger, random: Random): Promise<void> {
    const node = pick(this.#nodes, random)
    const { running: client, starts } = node
    const write = nextWrite(random, this.#count('writes sent'))
    if (client === null) return await this.#pause(20)
    if (checkpoints(write)) this.#onCheckpoint()
    const version = await send(client, ledger, write).catch((error: unknown) => {
      const { code = 'a rollback' } = error as { code?: string }
      this.#count(`writes that ended with ${code}`)
      if (code === 'ERR_INTERNAL') this.#report(`a write through ${node.name}: ${String(error)}`)
      return null
    })
    if (version !== null) {
      this.#count('writes acknowledged')
      const reader = random() < 0.7 ? node : pick(this.#nodes, random)
      const route = reader === node ? pick(['', 'prefer-remote'], random) : 'consistency=strong'
      const seen = await this.#tolerating(reader, async (through) => {
        const sql = fresh('SELECT n::TEXT AS text FROM @.version', ledger.name)
        const options = { database: DATABASE, timeoutMs: TIMEOUT_MS, ...(route && { route }) }
        return Number(await firstText(await through.query(sql, options)))
      })
      // A node that restarts forgets the writes that went through it.
      if (seen !== null && seen < version && node.starts === starts)
        this.#report(
          `${reader.name} (${route}) misses version ${version}, written through ${node.name}`,
        )
    }
    await this.#record(ledger)
    if (version !== null && ledger.version < version)
      this.#report(`the acknowledged version ${version} of ${ledger.name} is lost`)
  }

  async #record(ledger: Ledger): Promise<void> {
    const [primary] = this.#nodes as [LabNode]
    ledger.record(await eventually('the primary', () => this.#see(primary, ledger, 0)))
  }

  async #writeFiles(random: Random): Promise<void> {
    await this.#pause(200 + random() * 1_200)
    this.#files.record(await writeFolder(this.#folder, this.#count('versions of the folder')))
  }

  async #read(node: LabNode, ledger: Ledger, pauseMs: number): Promise<void> {
    const read = (): Promise<Sight> => this.#see(node, ledger, pauseMs)
    const sight = await this.#tolerating(node, () => ledger.judge(node.name, read))
    if (sight !== null) this.#count(pauseMs > 0 ? 'long reads' : 'reads')
    await this.#pause(20)
  }

  async #see({ name, running }: LabNode, ledger: Ledger, pauseMs: number): Promise<Sight> {
    if (running === null) throw new Error(`${name} is down`)
    return await (ledger === this.#files
      ? readFolder(running)
      : readSchema(running, ledger.name, pauseMs))
  }

  /** Returns null if the node is down, or the read fails. */
  async #tolerating<T>(node: LabNode, read: (client: Client) => Promise<T>): Promise<T | null> {
    try {
      return node.running === null ? null : await read(node.running)
    } catch (error) {
      const code = String((error as { code?: string }).code)
      this.#count(`reads that ended with ${code}`)
      if (WRONG_ERRORS.test(code)) this.#report(`a read at ${node.name}: ${code} ${String(error)}`)
      return null
    }
  }

  async #kill(random: Random): Promise<void> {
    const { min, max } = KILL_PAUSE_MS
    await this.#pause(min + random() * (max - min))
    const node = pick(this.#nodes, random)
    const [withNode, isAimed, laterMs] = [random() < 0.5, random() < 0.5, random() * CHECKPOINT_MS]
    if (isAimed) {
      const sent = new Promise<void>((resolve) => (this.#onCheckpoint = resolve))
      await Promise.race([sent, this.#pause(min)])
      // A follower switches a little after the primary's checkpoint.
      await this.#pause(laterMs * (node === this.#nodes[0] ? 1 : 8))
    }
    if (this.#stop.signal.aborted) return
    this.#count(`kills of ${withNode ? 'the node' : 'the engine'} of ${node.name}`)
    await node.kill(withNode)
    await node.client()
  }

  async #checkNodes(): Promise<void> {
    const bytes = usedBytes(this.#file) + usedBytes(`${this.#file}.wal`)
    this.#sourceBytes = Math.max(this.#sourceBytes, bytes)
    for (const { name, dataDir, hasCrashed } of this.#nodes) {
      if (hasCrashed) this.#report(`${name} has ended by itself`)
      for (const [database, max] of Object.entries(SLOTS_MAX)) {
        const slots = unlessGone(() => readdirSync(join(dataDir, 'copies', database, 'slots')), [])
        if (slots.length > max) this.#report(`${name} holds ${slots.length} states of ${database}`)
      }
      const used = usedBytes(join(dataDir, 'copies', DATABASE))
      if (used > SLOTS_MAX[DATABASE] * (this.#sourceBytes + UNSEEN_BYTES))
        this.#report(`${name} uses ${used} bytes for a database of ${this.#sourceBytes}`)
    }
    await this.#pause(250)
  }

  /** Each loop has random numbers of its own, so that a seed repeats its choices. */
  async #repeat(step: (random: Random) => Promise<void>): Promise<void> {
    const random = createRandom(this.#seed * 64 + ++this.#streams)
    try {
      while (!this.#stop.signal.aborted) await step(random)
    } catch (error) {
      this.#report(String(error))
    }
  }

  async #pause(ms: number): Promise<void> {
    await Promise.allSettled([delay(ms, null, { signal: this.#stop.signal })])
  }

  #count(figure: string, by = 1): number {
    return (this.#figures[figure] = (this.#figures[figure] ?? 0) + by)
  }

  #report(violation: string): void {
    if (!this.#violations.includes(violation)) this.#violations.push(violation)
    this.#stop.abort()
  }
}

/** Returns the version that the write has made. */
async function send(client: Client, ledger: Ledger, write: Write): Promise<number> {
  const { name, version } = ledger
  const options = { database: DATABASE, timeoutMs: TIMEOUT_MS }
  // A write that was cut off may still commit. It must be recorded before the next one.
  const raise = `UPDATE @.version SET n = if(n = ${version}, n + 1, error('not recorded yet'))`
  if (write.statements[0] === 'CHECKPOINT') {
    await firstText(await client.query('CHECKPOINT', options))
    await firstText(await client.query(fresh(raise, name), options))
    return version + 1
  }
  const sendAll = async (transaction: Transaction): Promise<void> => {
    for (const sql of [raise, ...write.statements])
      await firstText(await transaction.query(fresh(sql, name)))
    if (write.isRolledBack === true) throw ROLLBACK
  }
  await client.transaction(DATABASE, sendAll, { timeoutMs: TIMEOUT_MS })
  return version + 1
}

function pick<T>(items: readonly T[], random: Random): T {
  return items[randomInteger(random, items.length)] as T
}
