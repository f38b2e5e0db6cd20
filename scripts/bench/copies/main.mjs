// What following a database costs and how fast it is, with a process for each node, beside one TLS
// connection and rsync.
import { writeFileSync } from 'node:fs'
import { copyFile, mkdir, open, rm } from 'node:fs/promises'
import { basename, join } from 'node:path'
import Table from 'cli-table3'
import { readFlags } from '../../flags.ts'
import { BenchMesh } from '../node-mesh.mjs'
import { hasProcessFigures } from '../node-process-figures.ts'
import { createEvents, createFlights, createFolder } from './databases.mjs'
import * as measure from './measures.mjs'

const PARTS = ['flights', 'large', 'folder']
const usage = `npm run bench -- copies [--short] [--check] [--json FILE]

Follows the flights, a DuckDB file of 1 GB and a folder of 10,000 files. About 4 minutes, and 7 GB
in the temporary folder.

  --short         one small file and 200 files: that it runs to its end, not for figures
  --check         exit 1 when a target is missed; --short judges none
  --megabytes N   size of the large file (1000)
  --only PART     ${PARTS.join(', ')}
  --profile DIR   CPU profiles of the nodes
  --json FILE     the figures as JSON`
const { values: flags } = readFlags(usage, {
  options: {
    short: { type: 'boolean', default: false },
    check: { type: 'boolean', default: false },
    megabytes: { type: 'string' },
    only: { type: 'string' },
    profile: { type: 'string' },
    json: { type: 'string' },
  },
})
const megabytes = Number(flags.megabytes ?? (flags.short ? 10 : 1000))
if (!(megabytes >= 1) || !PARTS.includes(flags.only ?? 'large')) {
  console.error(`error: --megabytes takes a number from 1 on, and --only a part\n${usage}`)
  process.exit(2)
}
if (!hasProcessFigures) {
  console.error('bench copies reads CPU time and memory from /proc, which this system lacks.')
  process.exit(2)
}
const parts = flags.only === undefined ? PARTS.slice(flags.short ? 1 : 0) : [flags.only]
const plan = flags.short
  ? {
      commits: 10,
      pairs: 2,
      rounds: 1,
      burst: 20,
      steady: 3,
      idleSeconds: 1,
      files: 200,
      changes: 1,
    }
  : {
      commits: 200,
      pairs: 15,
      rounds: 3,
      burst: 500,
      steady: 35,
      idleSeconds: 15,
      files: 10_000,
      changes: 5,
    }

const rows = []
/** `isMet` is undefined for a figure without a target. */
function report(name, figure, peer = '', target = '', isMet = undefined) {
  rows.push({ name, figure, peer, target, isMet: flags.short ? undefined : isMet })
  console.error(`${name}: ${figure}  ${peer}`)
}
const ms = (value) => `${value.toFixed(value < 10 ? 2 : 0)} ms`
const mb = (bytes) => `${(bytes / 1e6).toFixed(1)} MB`
const times = (ratio) => `${ratio.toFixed(2)} ×`

const mesh = await BenchMesh.create()
async function abandon() {
  await mesh.stop()
  process.exit(130)
}
process.once('SIGINT', () => void abandon())
process.once('SIGTERM', () => void abandon())

let running = []
async function start({ name: database }, part, seeds, options) {
  const name = `${database}-${part}`
  const node = await mesh.startWith(name, seeds, { ...options, profile: flags.profile })
  running.push(new measure.Copy(node, database))
  return running.at(-1)
}
const follow = (database, part, { node }) =>
  start(database, part, [node.seed], { args: ['--follow', database.name] })
async function startPrimary(database, part, seeds = []) {
  const databases = { [database.name]: `${database.path},role=primary` }
  const primary = await (await start(database, part, seeds, { databases })).open()
  await primary.untilAt(0)
  return primary
}
async function stopAll() {
  for (const { client } of running) await client?.close()
  await Promise.all(running.map(({ node }) => node.kill(flags.profile ? 'SIGTERM' : 'SIGKILL')))
  for (const { node } of running) await rm(node.dataDir, { recursive: true })
  running = []
}

async function measureFirstCopy(database) {
  const source = await startPrimary(database, 'source')
  const first = await measure.firstCopy(database, source, () => follow(database, 'one', source))
  return { source, ...first }
}

async function measureFile(database, tenth) {
  const { name, path } = database
  const plainPath = join(mesh.folder, 'plain', basename(path))
  await mkdir(join(mesh.folder, 'plain'), { recursive: true })
  await copyFile(path, plainPath)
  // The system would flush this file in the middle of a measurement.
  const plainFile = await open(plainPath)
  await plainFile.sync().finally(() => plainFile.close())
  const { source, follower, ...first } = await measureFirstCopy(database)
  const rate = (takenMs) => `${mb((1000 * first.bytes) / takenMs)}/s`
  const share = first.tlsMs / first.ms
  report(
    `${name}: first copy of ${mb(first.bytes)}`,
    `${rate(first.ms)}, ${times(share)}`,
    `TLS ${rate(first.tlsMs)}`,
    '≥ 0.7 ×',
    share >= 0.7,
  )
  for (const part of tenth === undefined ? [] : ['source', 'follower']) {
    const [whole, small] = [first, tenth].map((figures) => figures[`${part}Bytes`])
    const peer = `${mb(small)} at a tenth`
    report(
      `${name}: peak memory of the ${part}`,
      mb(whole),
      peer,
      '≤ 1.25 ×',
      whole <= 1.25 * small,
    )
  }

  const { p50Ms, p99Ms } = await measure.commitToRow(source, follower, plan.commits)
  report(`${name}: commit to row, p50`, ms(p50Ms), '', '≤ 50 ms', p50Ms <= 50)
  report(`${name}: commit to row, p99`, ms(p99Ms), '', '≤ 250 ms', p99Ms <= 250)
  // A hundred commits include one checkpoint.
  const { commitMs, readMs } = await measure.followerCpu(source, follower, plan.commits / 2)
  report(
    `${name}: follower's CPU a commit`,
    ms(commitMs),
    `its read ${ms(readMs)}`,
    '≤ 15 ms',
    commitMs <= 15,
  )

  if (database.change !== undefined) {
    const { rsync, ...own } = await measure.changedRows(database, source, follower)
    const [peerBytes, peerTime] =
      rsync === null
        ? ['no rsync', 'no rsync']
        : [`rsync ${mb(rsync.bytes)}`, `rsync ${ms(rsync.ms)}`]
    const percent = (100 * own.bytes) / first.bytes
    const figure = `${mb(own.bytes)}, ${percent.toFixed(1)} %`
    report(`${name}: 1 % of rows changed`, figure, peerBytes, '≤ 3 %', percent <= 3)
    report(`${name}: … is served after`, ms(own.ms), peerTime, 'sooner', own.ms < rsync?.ms)
  }

  const { primaryMs, followerMs } = await measure.warmReads(database, source, follower, plan.pairs)
  const slowdown = followerMs / primaryMs
  const warm = `${ms(followerMs)}, ${times(slowdown)}`
  report(`${name}: warm read`, warm, `primary ${ms(primaryMs)}`, '≤ 1.3 ×', slowdown <= 1.3)

  const [second, plain, bystander] = await Promise.all([
    follow(database, 'two', source).then((copy) => copy.open()),
    // As a member, it has the same background work as the source.
    startPrimary({ name: `${name}_twin`, path: plainPath }, 'plain', [source.node.seed]),
    database.change === undefined ? null : start(database, 'bystander', [source.node.seed]),
  ])
  await second.untilAt(source.mark)
  for (const isSteady of [false, true]) {
    const { plainMs, followedMs } = await measure.writerCpu(plain, source, [follower, second], {
      rounds: plan.rounds,
      commits: isSteady ? plan.steady : plan.burst,
      isSteady,
    })
    report(
      `${name}: writer's CPU a commit, ${isSteady ? '10 a second' : 'back to back'}`,
      `${ms(followedMs)}, ${times(followedMs / plainMs)}`,
      `unfollowed ${ms(plainMs)}`,
      '≤ 1.15 ×',
      followedMs <= 1.15 * plainMs,
    )
  }

  if (bystander !== null) {
    const [own, peer] = await measure.idleCpu([second, bystander], plan.idleSeconds)
    const [figure, beside] = [own, peer].map((percent) => `${percent.toFixed(2)} % of a core`)
    report(`${name}: idle follower`, figure, `no copy ${beside}`, '+ 0.5 %', own <= peer + 0.5)
  }
  await stopAll()
}

async function measureFolder() {
  const lake = await createFolder(mesh.folder, plan.files)
  const source = await start(lake, 'source', [], { databases: { lake: lake.path } })
  const follower = await (await follow(lake, 'one', source)).open()
  const takenMs = await measure.changedFile(lake, follower, plan.changes)
  const name = `folder: one of ${plan.files} files changed, slowest`
  report(name, ms(takenMs), '', '≤ 2000 ms', takenMs <= 2000)
  await stopAll()
}

try {
  if (parts.includes('flights')) await measureFile(await createFlights(mesh.folder))
  if (parts.includes('large')) {
    const tenth = flags.short
      ? undefined
      : await measureFirstCopy(await createEvents(mesh.folder, 'tenth', megabytes / 10))
    await stopAll()
    await measureFile(await createEvents(mesh.folder, 'large', megabytes), tenth)
  }
  if (parts.includes('folder')) await measureFolder()
} finally {
  await mesh.stop()
}

const table = new Table({
  head: ['', 'Measured', 'Beside', 'Target', ''],
  style: { head: [], border: [], compact: true },
})
for (const { name, figure, peer, target, isMet } of rows)
  table.push([name, figure, peer, target, isMet === undefined ? '' : isMet ? 'met' : 'MISSED'])
console.log(table.toString())
const missed = rows.filter(({ isMet }) => isMet === false).map(({ name }) => name)
const figures = { bench: 'copies', short: flags.short, rows, missed }
if (flags.json !== undefined) writeFileSync(flags.json, `${JSON.stringify(figures, null, 2)}\n`)
process.exit(flags.check && missed.length > 0 ? 1 : 0)
