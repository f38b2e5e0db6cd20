/**
 * `npm run lab -- kills`: kills a DuckDB primary under mixed writes and DDL, and compares what it
 * has afterwards with what it has acknowledged. docs/LAB.md says how.
 */
import { existsSync } from 'node:fs'
import { mkdtemp, realpath, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { DuckDBInstance } from '@duckdb/node-api'
import { createRandom, type Random } from '../../../src/base/core/random.ts'
import { readFlags } from '../../flags.ts'
import { LabError } from '../lab-error.ts'
import { CHECKOUT, LabNode } from '../lab-node.ts'
import { checkpoints } from './workload.ts'
import { DATABASE, firstText, Writer } from './writer.ts'

const usage = `npm run lab -- kills [flags]

Kills a DuckDB primary with SIGKILL while clients write rows and change the schema. After each kill the database must open, with every acknowledged write and nothing half done.

  --kills N        default 500
  --seed N         chooses the writes and the moments; default 1
  --short          10 kills
  --check          end with code 1 on a violation
  --checkout PATH  run the node of another built checkout
  --json           print the report as JSON`

const WRITERS = 3
/** A kill follows a number of writes, not a time, so that slow machines do the same work. */
const WRITES_MAX = 50
/** About the time that a checkpoint or a recovery of this database takes. */
const CHECKPOINT_MS = 25
/** A database that is not ready is tried again by its node within this time. */
const OPEN_TIMEOUT_MS = 10_000
/** The record needs no extension, and must fetch none. */
const LOCAL = { autoinstall_known_extensions: 'false', threads: '1' }

interface Report {
  kills: number
  withNode: number
  nearCheckpoints: number
  inRecovery: number
  violation: string | null
}

export async function runLab(args: readonly string[]): Promise<number> {
  const { values } = readFlags(usage, {
    args: [...args],
    options: {
      kills: { type: 'string' },
      seed: { type: 'string', default: '1' },
      checkout: { type: 'string', default: CHECKOUT },
      short: { type: 'boolean', default: false },
      check: { type: 'boolean', default: false },
      json: { type: 'boolean', default: false },
    },
  })
  const [kills, seed] = [Number(values.kills ?? (values.short ? 10 : 500)), Number(values.seed)]
  if (!Number.isSafeInteger(kills) || kills < 1 || !Number.isSafeInteger(seed))
    throw new LabError('--kills and --seed take whole numbers, and --kills at least 1')
  if (!existsSync(join(values.checkout, 'dist')))
    throw new LabError(`${values.checkout} is no built checkout. Run npm run build there.`)
  if (!existsSync(`/proc/${process.pid}/task/${process.pid}/children`))
    throw new LabError('this system does not list the children of a process in /proc')
  const folder = await realpath(await mkdtemp(join(tmpdir(), 'reedbase-kills-')))
  const file = join(folder, `${DATABASE}.duckdb`)
  const primary = new LabNode({
    name: 'primary',
    dataDir: join(folder, 'node'),
    logPath: join(folder, 'node.log'),
    checkout: resolve(values.checkout),
    flags: ['--listen', '127.0.0.1:0', '--db', `${DATABASE}=${file},role=primary,threads=2`],
  })
  const oldest = { ...LOCAL, storage_compatibility_version: 'v1.0.0' }
  ;(await DuckDBInstance.create(file, oldest)).closeSync()
  const record = await DuckDBInstance.create(':memory:', LOCAL)
  const writers: Writer[] = []
  for (let index = 0; index < WRITERS; index++)
    writers.push(
      new Writer(`w${index}`, await record.connect(), createRandom(seed * 16 + index + 1)),
    )
  const report = await run(primary, file, writers, kills, createRandom(seed)).finally(() =>
    primary.kill(true),
  )
  const sum = (name: keyof Writer['counts']): number =>
    writers.reduce((total, { counts }) => total + counts[name], 0)
  const writes = {
    acknowledged: sum('acknowledged'),
    refused: sum('refused'),
    unanswered: sum('unanswered'),
  }
  const lines = [
    `${report.kills} kills with seed ${seed}: ${report.withNode} with the node, ${report.nearCheckpoints} right after DDL or CHECKPOINT was sent, ${report.inRecovery} during a recovery`,
    `writes: ${writes.acknowledged} acknowledged, ${writes.refused} refused or rolled back, ${writes.unanswered} cut off`,
    report.violation === null
      ? 'The database always opened, with every acknowledged write.'
      : `VIOLATION: ${report.violation}\nThe files are in ${folder}.`,
  ]
  process.stdout.write(
    `${values.json ? JSON.stringify({ seed, ...report, ...writes }) : lines.join('\n')}\n`,
  )
  if (report.violation === null) await rm(folder, { recursive: true })
  return values.check && report.violation !== null ? 1 : 0
}

/** Stops at the first violation, after which the record no longer fits. */
async function run(
  primary: LabNode,
  file: string,
  writers: readonly Writer[],
  kills: number,
  random: Random,
): Promise<Report> {
  const report: Report = {
    kills: 0,
    withNode: 0,
    nearCheckpoints: 0,
    inRecovery: 0,
    violation: null,
  }
  const kill = (): Promise<void> => {
    // Starting a node costs several times as much as starting its engine.
    const withNode = ++report.kills % 5 === 0
    report.withNode += Number(withNode)
    return primary.kill(withNode)
  }
  for (const writer of writers) await writer.setUp(await primary.client())
  while (report.kills < kills && report.violation === null) {
    let writesLeft = random() * WRITES_MAX
    const laterMs = random() * CHECKPOINT_MS
    const [isNearCheckpoint, killsAgain] = [random() < 0.5, random() < 0.25]
    const client = await primary.client()
    const stop = new AbortController()
    const sent = Promise.withResolvers<void>()
    const running = Promise.all(
      writers.map((writer) =>
        writer.run(client, stop.signal, (write) => {
          if (--writesLeft <= 0 && (checkpoints(write) || !isNearCheckpoint)) sent.resolve()
        }),
      ),
    )
    await Promise.race([sent.promise, running])
    await delay(laterMs)
    report.nearCheckpoints += Number(isNearCheckpoint)
    stop.abort()
    await kill()
    if (killsAgain && report.kills < kills) {
      await primary.client()
      const opening = Promise.allSettled([query(primary, `SELECT ${report.kills}`)])
      await primary.untilOpening(file)
      await delay(laterMs)
      report.inRecovery++
      await kill()
      await opening
    }
    await running
    report.violation = await verify(primary, writers)
  }
  return report
}

async function verify(primary: LabNode, writers: readonly Writer[]): Promise<string | null> {
  const client = await primary.client()
  const untilMs = performance.now() + OPEN_TIMEOUT_MS
  for (;;) {
    const [opened] = await Promise.allSettled([query(primary, `SELECT ${performance.now()}`)])
    if (opened.status === 'fulfilled') break
    if (performance.now() > untilMs)
      return `the database does not open: ${String(opened.reason).split('\n')[0]}`
    await delay(100)
  }
  const differences = await Promise.all(
    writers.map((writer) => writer.verify(client).catch(String)),
  )
  return differences.find((difference) => difference !== null) ?? null
}

async function query(primary: LabNode, sql: string): Promise<void> {
  await firstText(await (await primary.client()).query(sql))
}
