/** What an archive costs, with a real S3 server on loopback. PERFORMANCE.md has the method. */
import { createWriteStream } from 'node:fs'
import { readFile, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { setTimeout as delay } from 'node:timers/promises'
import { DuckDBInstance } from '@duckdb/node-api'
import { INTERVAL_MS } from '../../src/databases/archive/history.ts'
import { LAST_RELEASE } from '../../test/released/recordings.ts'
import { type NodeProcess, startRdb, TestMesh, until } from '../../test/support/processes/nodes.ts'
import { readFlags, refuse } from '../flags.ts'
import { BUCKET, startBucket } from '../lab/archive/bucket.ts'
import { median } from '../lab/figures.ts'
import { withClient } from '../lab/visitors/site.ts'
import { otherBuild } from './other-build.ts'
import { type Bounds, judge, MARGIN, report } from './verdict.ts'

/** Four columns of hashes, which do not compress. */
const ROW_BYTES = 32
const usage = `npm run bench -- archive [flags]

Archives and restores databases of 100 MB and 1 GB. Needs Linux, and SeaweedFS's weed on the PATH.

  --against BUILD  a built checkout, or the last release (default ${LAST_RELEASE})
  --short          a hundredth of that, in one round, to see that the bench runs; too short for figures
  --check          exit with 1 on a loss to the release's restore, or to a recorded ratio`
const { values: flags } = readFlags(usage, {
  options: {
    against: { type: 'string', default: LAST_RELEASE },
    check: { type: 'boolean' },
    short: { type: 'boolean' },
  },
})
if (flags.check && flags.short) refuse('--short is too short for --check: omit one of them')
const ROUNDS = flags.short ? 1 : 3
const BYTES = flags.short ? 1e7 : 1e9
/** The baselines are the figures of 0.5.0. Ten times the data may need a quarter more memory. */
const BOUNDS = {
  memory: { better: 'lower', baseline: 1.25 / MARGIN },
  restore: { better: 'lower', target: 2 },
  idle: { better: 'lower', baseline: 0 },
  change: { better: 'lower', baseline: 27 / 1000 },
  commits: { better: 'higher', baseline: 206 / 222 },
} as const satisfies Record<string, Bounds>

const mesh = await TestMesh.create()
const bucket = await startBucket(join(mesh.folder, 'bucket'))
const fileOf = (name: string): string => join(mesh.folder, `${name}.duckdb`)

async function serve(name: string, bytes: number, isArchived: boolean): Promise<NodeProcess> {
  const database = await DuckDBInstance.create(fileOf(name))
  const connection = await database.connect()
  await connection.run(`CREATE TABLE log (n INT); CREATE TABLE big AS
    SELECT n, hash(n) a, hash(n, 1) b, hash(n, 2) c, hash(n, 3) d FROM range(${bytes / ROW_BYTES}) t(n)`)
  connection.closeSync()
  database.closeSync()
  const archive = isArchived ? `,archive=s3://${BUCKET}/${name}` : ''
  const node = await mesh.start(name, {
    args: ['--postgres-listen', '127.0.0.1:0'],
    databaseArgs: ['--db', `shop=${fileOf(name)},role=primary${archive}`],
  })
  await node.ready()
  return node
}

/** Returns the bytes sent so far, once the archive has all that was written before the call. */
async function sentBytes(node: NodeProcess): Promise<number> {
  const sinceMs = performance.now()
  const isCurrent = async () => {
    await delay(500)
    const archive = (await node.status()).databases[0]?.replication?.archive
    return archive?.hasState === true && archive.ageMs < performance.now() - sinceMs
      ? archive
      : null
  }
  return (await until('the archive', isCurrent, 300_000)).sentBytes
}

/** Returns 0 for a process that has ended. */
async function peakMb(pid: number | undefined): Promise<number> {
  const status = await readFile(`/proc/${pid}/status`, 'utf8').catch(() => '')
  return Number(/VmHWM:\s*(\d+)/.exec(status)?.[1] ?? 0) / 1e3
}

async function restore(name: string, checkout?: string): Promise<{ seconds: number; mb: number }> {
  const sinceMs = performance.now()
  const { child, ended } = startRdb(['archive:restore', `s3://${BUCKET}/${name}`, fileOf('out')], {
    checkout,
  })
  let mb = 0
  while (child.exitCode === null && child.signalCode === null)
    mb = Math.max(mb, await delay(50, await peakMb(child.pid)))
  const seconds = (performance.now() - sinceMs) / 1e3
  if (child.exitCode !== 0) throw new Error((await ended).stderr)
  await rm(fileOf('out'))
  return { seconds, mb }
}

async function downloadSeconds(): Promise<number> {
  const sinceMs = performance.now()
  const { Body } = await bucket.client.getObject({ Bucket: BUCKET, Key: 'plain' })
  await pipeline(Body as Readable, createWriteStream(fileOf('out'), { flush: true }))
  const seconds = (performance.now() - sinceMs) / 1e3
  await rm(fileOf('out'))
  return seconds
}

function commitRate(node: NodeProcess, forMs: number): Promise<number> {
  return withClient(node, async (client) => {
    let commits = 0
    for (const untilMs = performance.now() + forMs; performance.now() < untilMs; commits++)
      await client.query('INSERT INTO log VALUES ($1)', [commits])
    return (1e3 * commits) / forMs
  })
}

function reportRatio(what: string, [value, base]: readonly [number, number], bounds: Bounds): void {
  report(judge(`${what} (${value.toFixed(1)} / ${base.toFixed(1)})`, value / base, bounds), flags)
}

/** Returns the median of each measure. */
async function interleaved<Name extends string>(
  measures: Readonly<Record<Name, () => Promise<number>>>,
): Promise<Record<Name, number>> {
  const figures = new Map((Object.keys(measures) as Name[]).map((name) => [name, [] as number[]]))
  for (let round = 0; round < ROUNDS; round++)
    for (const [name, own] of figures) own.push(await measures[name]())
  const medians = [...figures].map(([name, own]) => [name, median(own)])
  return Object.fromEntries(medians) as Record<Name, number>
}

try {
  const small = await serve('small', BYTES / 10, true)
  await sentBytes(small)
  const large = await serve('large', BYTES, true)
  const first = await sentBytes(large)
  const sizeMb = (await stat(fileOf('large'))).size / 1e6
  reportRatio(
    'MB of the node, to a tenth',
    [await peakMb(large.child.pid), await peakMb(small.child.pid)],
    BOUNDS.memory,
  )
  // The peak of a short restore depends on when garbage is collected.
  const peaks = await interleaved({
    large: async () => (await restore('large')).mb,
    small: async () => (await restore('small')).mb,
  })
  reportRatio('MB of a restore, to a tenth', [peaks.large, peaks.small], BOUNDS.memory)
  await bucket.client.putObject({
    Bucket: BUCKET,
    Key: 'plain',
    Body: await readFile(fileOf('large')),
  })
  // A restore needs the CPU and a download the disk, so their ratio depends on the machine.
  const checkout = await otherBuild(flags.against)
  const { current, release, download } = await interleaved({
    current: async () => (await restore('large')).seconds,
    release: async () => (await restore('large', checkout)).seconds,
    download: downloadSeconds,
  })
  reportRatio('seconds of a restore, to a download', [current, download], {
    ...BOUNDS.restore,
    baseline: release / download,
  })
  reportRatio('MB sent while idle', [((await sentBytes(large)) - first) / 1e6, sizeMb], BOUNDS.idle)
  await large.json([
    'db:query',
    'shop',
    `UPDATE big SET a = ~a, b = ~b, c = ~c, d = ~d WHERE n < ${BYTES / 100 / ROW_BYTES}`,
  ])
  // The change is sent as log, and again after its checkpoint.
  const [plain] = await Promise.all([serve('plain', BYTES, false), delay(2 * INTERVAL_MS)])
  reportRatio(
    'MB sent for a change of 1 %',
    [((await sentBytes(large)) - first) / 1e6, sizeMb],
    BOUNDS.change,
  )
  for (const node of [large, plain]) await commitRate(node, 3_000)
  const { archived, unarchived } = await interleaved({
    archived: () => commitRate(large, INTERVAL_MS),
    unarchived: () => commitRate(plain, INTERVAL_MS),
  })
  reportRatio('commits a second, to no archive', [archived, unarchived], BOUNDS.commits)
} finally {
  await bucket.stop()
  await mesh.stop()
}
