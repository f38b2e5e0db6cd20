/** `npm run lab -- archive`: faults, the loss of all nodes, restores. docs/LAB.md has the rules. */
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { createRandom } from '../../../src/base/core/random.ts'
import { inParallel } from '../../../src/base/in-parallel.ts'
import { ArchivedHistory } from '../../../src/databases/archive/history.ts'
import { openStore } from '../../../src/databases/archive/stores/open-store.ts'
import { runRdb, TestMesh, until } from '../../../test/support/processes/nodes.ts'
import { readFlags } from '../../flags.ts'
import { DATA_NODES, type DataNode, Site } from '../visitors/site.ts'
import { type Bucket, BUCKET, SECRET, startBucket } from './bucket.ts'
import { BULK_ROWS, Ledger } from './ledger.ts'
import { query, runMoves } from './moves.ts'

const URL = `s3://${BUCKET}/shop`
const EARLY_MS_MAX = 15_000
/** An outage counts until the archive has had this long to try again. */
const RESUME_MS = 3_000
const OUTAGE_MS_MAX = 25_000
const LISTED_OBJECTS = 1_100

const usage = `npm run lab -- archive [flags]

Three nodes archive a database to SeaweedFS through 50 faults. Then all are deleted, and the newest state and 20 moments are restored and compared with a client's ledger, and each kind of object is lost. Meanwhile, an archive in a folder meets a returning primary, the loss of its drive, and restored nodes.

  --short   5 faults
  --seed N  chooses the pauses and the moments (1)
  --check   end with code 1 on a violation`

export async function runLab(args: readonly string[]): Promise<number> {
  const { values } = readFlags(usage, {
    args: [...args],
    options: {
      short: { type: 'boolean', default: false },
      seed: { type: 'string', default: '1' },
      check: { type: 'boolean', default: false },
    },
  })
  const site = new Site(await TestMesh.create(), undefined)
  const bucket = await startBucket(join(site.mesh.folder, 'bucket'))
  const run = new Run(site, bucket, createRandom(Number(values.seed)))
  const moving = runMoves()
  try {
    await run.restoreMoments(await run.suffer(values.short ? 1 : 10))
    await run.damage()
  } finally {
    run.ledger.isOver = true
    await bucket.stop()
    await site.mesh.stop()
    run.violations.push(...(await moving))
  }
  for (const violation of run.violations) console.log(`VIOLATION: ${violation}`)
  if (run.violations.length === 0) console.log('No violation.')
  return values.check && run.violations.length > 0 ? 1 : 0
}

interface Span {
  readonly sinceMs: number
  readonly untilMs: number
}

class Run {
  readonly ledger = new Ledger()
  readonly violations: string[] = []
  readonly #site: Site
  readonly #bucket: Bucket
  readonly #random: () => number
  /** Times without a primary or without the bucket. */
  readonly #outages: Span[] = []

  constructor(site: Site, bucket: Bucket, random: () => number) {
    this.#site = site
    this.#bucket = bucket
    this.#random = random
  }

  /** Runs five faults in each round, and then deletes all nodes. */
  async suffer(rounds: number): Promise<Span> {
    await this.#site.setUp('--archive', URL, '--without-follower', 'block')
    const app = await this.#site.start('app', ['--role', 'application'])
    await query(app, 'CREATE TABLE total AS SELECT 0 AS n')
    await query(app, 'CREATE TABLE bulk (n BIGINT, text TEXT)')
    const writing = this.ledger.write(app)
    await delay(EARLY_MS_MAX)
    const sinceMs = Date.now()
    const load = () =>
      query(
        app,
        `INSERT INTO bulk (n, text) SELECT n, md5(n::TEXT) FROM range(${BULK_ROWS}) AS t(n)`,
      )
    for (let round = 1; round <= rounds; round++) {
      await this.#killPrimary()
      await load()
      const { sentBytes } = await this.#primary()
      await until('an upload', async () => (await this.#primary()).sentBytes > sentBytes)
      await this.#killPrimary()
      await this.#outage(async () => {
        this.#bucket.server.kill('SIGSTOP')
        await delay(this.#random() ** 2 * OUTAGE_MS_MAX)
        this.#bucket.server.kill('SIGCONT')
      })
      await query(app, `ALTER TABLE bulk ADD COLUMN added${round} INT DEFAULT ${round}`)
      await delay(round === rounds ? EARLY_MS_MAX : this.#random() * EARLY_MS_MAX)
      process.stderr.write(`${5 * round} faults\n`)
    }
    this.ledger.isOver = true
    await writing
    const untilMs = Date.now()
    for (const { child } of this.#site.mesh.nodes) child.kill('SIGKILL')
    for (const node of this.#site.mesh.nodes) {
      await node.exited
      if ((await node.log()).includes(SECRET)) this.violations.push(`${node.name} logs the key`)
      await rm(node.dataDir, { recursive: true, force: true, maxRetries: 10 })
    }
    return { sinceMs, untilMs }
  }

  async restoreMoments({ sinceMs, untilMs }: Span): Promise<void> {
    const moments = Array.from({ length: 20 }, () =>
      Math.round(sinceMs + this.#random() * (untilMs - sinceMs)),
    )
    const rows = []
    for (const momentMs of [...moments.sort((a, b) => a - b), untilMs]) {
      const at = new Date(momentMs).toISOString()
      const wasUp = !this.#outages.some(
        (one) => one.sinceMs <= momentMs && momentMs <= one.untilMs + RESUME_MS,
      )
      const { code, stderr } = await this.#restore(momentMs === untilMs ? [] : ['--at', at])
      const { faults, earlyMs } =
        code === 0
          ? await this.ledger.judge(this.#file, momentMs)
          : { faults: !wasUp && stderr.includes('does not cover') ? [] : [stderr], earlyMs: null }
      if (wasUp && (earlyMs ?? 0) > EARLY_MS_MAX) faults.push(`is ${earlyMs} ms too early`)
      this.violations.push(...faults.map((fault) => `${at}: ${fault}`))
      rows.push({ at, wasUp, earlyMs })
    }
    console.table(rows)
    const { code, stdout } = await runRdb(['archive:verify', URL])
    console.log(`${this.ledger.entries.length} transactions\n${stdout}`)
    if (code !== 0) this.violations.push('the archive is damaged')
  }

  /** Loses each kind of object, and lists more objects than one answer holds. */
  async damage(): Promise<void> {
    const store = await openStore(URL, new AbortController().signal)
    const namesIn = async (folder: string): Promise<string[]> => {
      const names: string[] = []
      for await (const name of store.list(folder)) names.push(name)
      return names
    }
    const [history] = await ArchivedHistory.list(store)
    const newest = (await history?.survey())?.newest
    if (!history || !newest) throw new Error('the archive has no state')
    const { id } = history
    const page =
      newest.files
        .flatMap(({ pages }) => pages)
        .sort()
        .at(-1) ?? ''
    const block = (await history.page(page)).sort().at(-1)
    const state = (await namesIn(`${id}/states`)).at(-1)
    for (const ending of ['json', 'retention.json']) await store.delete(`histories/${id}.${ending}`)
    await this.#judge(new Date(newest.wallMs).toISOString())
    await history.writeHead({ number: newest.number, currentMs: newest.wallMs })
    for (const name of [`states/${state}`, `blocks/${page}`, `blocks/${block}`]) {
      const key = `${id}/${name}`
      const bytes = (await store.get(key)) ?? Buffer.of()
      const named = new Set<string>()
      for (const harm of [() => store.put(key, bytes.subarray(0, 9)), () => store.delete(key)]) {
        await harm()
        const { stderr } = await this.#restore([])
        if (!stderr.includes(key)) this.violations.push(`no error names ${key}`)
        named.add(/--at (\S+Z)/.exec(stderr)?.[1] ?? 'no moment')
      }
      for (const at of named) await this.#judge(at)
      await store.put(key, bytes)
    }
    await inParallel(Array(LISTED_OBJECTS).keys(), 8, (at) => store.put(`many/${at}`, Buffer.of(1)))
    if ((await namesIn('many')).length !== LISTED_OBJECTS) this.violations.push('a listing is cut')
  }

  async #judge(at: string): Promise<void> {
    const { code, stderr } = await this.#restore(['--at', at])
    const faults =
      code === 0 ? (await this.ledger.judge(this.#file, Date.parse(at))).faults : [stderr]
    this.violations.push(...faults.map((fault) => `${at}, after a loss: ${fault}`))
  }

  get #file(): string {
    return join(this.#site.mesh.folder, 'restored.duckdb')
  }

  async #restore(flags: readonly string[]): ReturnType<typeof runRdb> {
    await rm(this.#file, { force: true })
    return await runRdb(['archive:restore', URL, this.#file, ...flags])
  }

  /** Waits for a primary; with `mayFail`, for one whose follower would take over. */
  #primary(mayFail = true): Promise<{ readonly name: DataNode; readonly sentBytes: number }> {
    return until('a primary', async () => {
      for (const name of DATA_NODES.filter((one) => !this.#site.node(one).hasExited)) {
        const { archive, takeover, activity } =
          (await this.#site.node(name).status()).databases[0]?.replication ?? {}
        if (archive && activity === 'serving' && (!mayFail || takeover?.obstacle === null))
          return { name, ...archive }
      }
      return null
    })
  }

  async #killPrimary(): Promise<void> {
    const { name } = await this.#primary()
    await this.#outage(async () => {
      this.#site.node(name).child.kill('SIGKILL')
      await this.#site.node(name).exited
      await this.#primary(false)
    })
    await this.#site.startData(name)
  }

  async #outage(during: () => Promise<void>): Promise<void> {
    const sinceMs = Date.now()
    await during()
    this.#outages.push({ sinceMs, untilMs: Date.now() })
  }
}
