// Large results from one process to another on loopback, ours encrypted: 1,000,000 rows of flights
// against the rate at which the answering process can encode them for itself and against JSON rows
// over plain HTTP; and what a large result under way does to small queries of the same pair.
import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import duckdb from '@duckdb/node-bindings'
import Table from 'cli-table3'
import { request as httpRequest } from 'undici'
import { toRequest } from '../../dist/client/request.js'
import { LAST_RELEASE } from '../../test/released/recordings.ts'
import { readFlags } from '../flags.ts'
import { connectQueries, importBuilt, startServer, THIS_CHECKOUT } from './hop-build.mjs'
import { otherBuild } from './other-build.ts'

const usage = `npm run bench -- bulk [options]
  --check        exit with 1 below 0.9 times the other build, in rows a second or in bytes a second beside small queries
  --against BUILD a built checkout, or the last release (${LAST_RELEASE})
  --only HALF    rows, or small: only the rows of flights, or only the small queries
  --short        1 round, fewer rows and small queries: that it runs to its end, not for figures
  --rounds N     interleaved rounds; the medians count (15)
  --no-direct    over the connection of the mesh (Noise, yamux) instead of a stream beside it
  --json FILE    the figures, for programs
  --help`
const { values: flags } = readFlags(usage, {
  allowNegative: true,
  options: {
    check: { type: 'boolean' },
    against: { type: 'string', default: LAST_RELEASE },
    short: { type: 'boolean' },
    rounds: { type: 'string' },
    json: { type: 'string' },
    only: { type: 'string' },
    direct: { type: 'boolean', default: true },
  },
})
let rounds = Number(flags.rounds ?? (flags.short === true ? 1 : 15))
const rowCount = flags.short === true ? 100_000 : 1_000_000
const smallQueries = flags.short === true ? 200 : 1_000
const heavyBytes = 64 << 20
const sql = 'SELECT * FROM flights'

// A table of so many rows, not a LIMIT over the one of three million: for that the engine reads two
// row groups a thread ahead and throws most of them away, which takes longer than encoding what is
// asked for.
const folder = mkdtempSync(join(tmpdir(), 'reedbase-bench-'))
const source = fileURLToPath(
  new URL('../../node_modules/vega-datasets/data/flights-3m.parquet', import.meta.url),
)
const database = await duckdb.open(':memory:', duckdb.create_config())
const connection = await duckdb.connect(database)
await duckdb.query(
  connection,
  `COPY (SELECT * FROM '${source}' LIMIT ${rowCount}) TO '${join(folder, 'flights.parquet')}'`,
)
duckdb.disconnect_sync(connection)
duckdb.close_sync(database)
const clusterKey = randomBytes(32)
const serve = (checkout) =>
  startServer('bulk-server.mjs', {
    checkout,
    clusterKey: clusterKey.toString('hex'),
    folder,
    sql,
    heavyBytes,
  })
const othersServer = await serve(THIS_CHECKOUT)
const { addresses } = othersServer
const builds = {}

/** Each build gets an answering process that does nothing else. */
async function openBuild(checkout) {
  const { collectBuffersEarly } = await importBuilt(checkout, 'base/process/buffer-collection.js')
  const { createResultDecoder } = await importBuilt(checkout, 'query-protocol/results/decoder.js')
  // As `rdb start` does.
  collectBuffersEarly()
  const server = await serve(checkout)
  const connected = await connectQueries(checkout, clusterKey, server.addresses.ours, flags.direct)
  return { ...connected, server, createResultDecoder }
}

async function read(build, database) {
  const { client, dialled, peerId, createResultDecoder } = builds[build]
  const startedMs = performance.now()
  const response = await client.query(dialled, {
    ...toRequest(sql, { database, timeoutMs: 60_000 }),
    access: 'read',
    visited: [peerId],
  })
  const decoder =
    response.format === 'raw' ? null : createResultDecoder(response.format, response.header)
  let [rows, bytes] = [0, 0]
  for await (const batch of response.batches) {
    rows += decoder === null ? batch.rows : decoder.decode(batch.bytes).rowCount
    bytes += batch.bytes.length
  }
  if (response.trailer()?.rows !== rows) throw new Error('the trailer does not count what came')
  return { rows, bytes, tookMs: performance.now() - startedMs }
}

const contestants = {
  local: {
    title: 'encoded by the answering process, sent nowhere',
    run: () => othersServer.ask(),
  },
  forwarded: { title: 'forwarded, encrypted; batches decoded', run: () => read('ours', 'flights') },
  release: { title: `the same of ${flags.against}`, run: () => read('release', 'flights') },
  json: {
    isSlow: true,
    title: 'as JSON rows over HTTP, a line each; lines parsed',
    async run() {
      const startedMs = performance.now()
      const { body } = await httpRequest(addresses.http)
      const decoder = new TextDecoder()
      let [rows, bytes, rest] = [0, 0, '']
      for await (const chunk of body) {
        bytes += chunk.length
        const lines = (rest + decoder.decode(chunk, { stream: true })).split('\n')
        rest = lines.pop()
        for (const line of lines) if (JSON.parse(line).origin !== undefined) rows++
      }
      return { rows, bytes, tookMs: performance.now() - startedMs }
    },
  },
}

const bareSmall = connect({ host: '127.0.0.1', port: addresses.bareSmall, noDelay: true })
let onBareSmall = null
bareSmall.on('data', () => onBareSmall())
let onBareHeavy = null
// Into one buffer: a new one for each read would cost this process more than the reading.
const bareHeavy = connect({
  host: '127.0.0.1',
  port: addresses.bareHeavy,
  onread: {
    buffer: Buffer.alloc(1 << 16),
    callback(bytes) {
      onBareHeavy(bytes)
      return true
    },
  },
})

const pairOf = (build) => ({
  smallAnswers: smallQueries,
  small: () => read(build, 'small'),
  async heavy() {
    if ((await read(build, 'heavy')).bytes !== heavyBytes)
      throw new Error('a heavy result of the wrong size')
  },
})

/** Small and large answers, ours and what the machine itself allows. */
const pairs = {
  ours: pairOf('ours'),
  release: pairOf('release'),
  bare: {
    isSlow: true,
    // Each takes several milliseconds beside the large ones.
    smallAnswers: smallQueries / 4,
    small: () =>
      new Promise((resolve) => {
        onBareSmall = resolve
        bareSmall.write(Buffer.alloc(100))
      }),
    heavy: () =>
      new Promise((resolve) => {
        let left = heavyBytes
        onBareHeavy = (bytes) => {
          left -= bytes
          if (left === 0) resolve()
        }
        bareHeavy.write('x')
      }),
  },
}

/** The p99 of small answers, one after the other, in milliseconds. */
async function smallP99Ms({ small, smallAnswers }) {
  const tookMs = []
  for (let answer = 0; answer < smallAnswers; answer++) {
    const startedMs = performance.now()
    await small()
    tookMs.push(performance.now() - startedMs)
  }
  return tookMs.toSorted((a, b) => a - b)[Math.floor(0.99 * smallAnswers)]
}

/** The same while answers of 64 MB follow one another, and how fast those came. */
async function smallP99MsBesideHeavy(pair) {
  let stopped = false
  let results = 0
  const startedMs = performance.now()
  const heavy = (async () => {
    for (; !stopped; results++) await pair.heavy()
  })()
  const p99Ms = await smallP99Ms(pair)
  stopped = true
  await heavy
  return {
    p99Ms,
    megabytesPerSecond: (results * heavyBytes) / (performance.now() - startedMs) / 1000,
  }
}

const median = (values) => values.toSorted((a, b) => a - b)[Math.floor(values.length / 2)]
const samples = Object.fromEntries(Object.keys(contestants).map((name) => [name, []]))
const smallSamples = { ours: [], release: [], bare: [] }

/** The order alternates. Slow contestants, which no check uses, run in three rounds only. */
function inOrder(table, round) {
  const entries = Object.entries(table).filter(
    ([, { isSlow }]) => !isSlow || (round >= 0 && round < 3),
  )
  return round % 2 === 0 ? entries : entries.toReversed()
}

async function measureRound(round) {
  for (const [name, { run }] of flags.only === 'small' ? [] : inOrder(contestants, round)) {
    const { rows, bytes = null, tookMs } = await run()
    if (rows !== rowCount) throw new Error(`${name}: ${rows} rows instead of ${rowCount}`)
    // The first round is warm-up.
    if (round >= 0)
      samples[name].push({
        rowsPerSecond: (rows / tookMs) * 1000,
        megabytesPerSecond: bytes === null ? null : bytes / tookMs / 1000,
      })
  }
  for (const [name, pair] of flags.only === 'rows' ? [] : inOrder(pairs, round)) {
    const aloneMs = await smallP99Ms(pair)
    const { p99Ms, megabytesPerSecond } = await smallP99MsBesideHeavy(pair)
    if (round >= 0)
      smallSamples[name].push({
        aloneMs,
        besideMs: p99Ms,
        addedMs: p99Ms - aloneMs,
        megabytesPerSecond,
      })
  }
}

const SPEED_MIN = 0.9

/** The median of the rounds' ratios: what moves the machine moves both sides of a round. */
const speedOf = (key, ours, release) =>
  median(ours.map((sample, round) => sample[key] / release[round][key]))
const rowsSpeed = () => speedOf('rowsPerSecond', samples.forwarded, samples.release)
const bytesSpeed = () => speedOf('megabytesPerSecond', smallSamples.ours, smallSamples.release)

const other = await otherBuild(flags.against)
builds.ours = await openBuild(THIS_CHECKOUT)
builds.release = await openBuild(other)
let round = -1
while (round < rounds) await measureRound(round++)
// After a seeming loss more rounds follow, and all of them count.
if (rowsSpeed() < SPEED_MIN || bytesSpeed() < SPEED_MIN) rounds = 3 * rounds - 2
while (round < rounds) await measureRound(round++)
for (const { close, server } of Object.values(builds)) {
  await close()
  await server.stop()
}
bareSmall.destroy()
bareHeavy.destroy()
await othersServer.stop()
rmSync(folder, { recursive: true })

const medianOf = (list, key) => median(list.map((sample) => sample[key]))
process.stdout.write(`medians of ${rounds} interleaved rounds, after one of warm-up\n`)
const results = {}
const checks = []

function check(what, ratio) {
  const target = `${what}: at least ${SPEED_MIN} times ${flags.against}`
  checks.push({ target, value: Math.round(100 * ratio) / 100, met: ratio >= SPEED_MIN })
}

if (flags.only !== 'small') {
  const table = new Table({
    head: [`${rowCount.toLocaleString('en')} rows of flights`, 'rows/s', 'MB/s'],
    style: { head: [], border: [] },
    colAligns: ['left', 'right', 'right'],
  })
  for (const [name, { title }] of Object.entries(contestants)) {
    const megabytesPerSecond =
      samples[name][0].megabytesPerSecond === null
        ? null
        : Math.round(medianOf(samples[name], 'megabytesPerSecond'))
    results[name] = {
      rowsPerSecond: Math.round(medianOf(samples[name], 'rowsPerSecond')),
      megabytesPerSecond,
    }
    table.push([title, results[name].rowsPerSecond.toLocaleString('en'), megabytesPerSecond ?? ''])
  }
  process.stdout.write(`${table.toString()}\n`)
  check('forwarded rows a second', rowsSpeed())
}
const small = {}
if (flags.only !== 'rows') {
  const table = new Table({
    head: ['p99 of small answers, ms', 'alone', 'beside 64 MB', 'added', 'MB/s beside'],
    style: { head: [], border: [] },
    colAligns: ['left', 'right', 'right', 'right', 'right'],
  })
  for (const [name, title] of Object.entries({
    ours: 'queries, encrypted',
    release: `the same of ${flags.against}`,
    bare: 'bare TCP: what the machine allows',
  })) {
    small[name] = Object.fromEntries(
      ['aloneMs', 'besideMs', 'addedMs', 'megabytesPerSecond'].map((key) => [
        key,
        medianOf(smallSamples[name], key),
      ]),
    )
    const { aloneMs, besideMs, addedMs, megabytesPerSecond } = small[name]
    table.push([
      title,
      aloneMs.toFixed(2),
      besideMs.toFixed(2),
      addedMs.toFixed(2),
      Math.round(megabytesPerSecond),
    ])
  }
  process.stdout.write(`${table.toString()}\n`)
  check('MB/s beside small queries', bytesSpeed())
}
for (const { target, value, met } of checks)
  process.stdout.write(`${met ? 'met' : 'MISSED'}: ${target} (${value.toFixed(2)})\n`)
if (flags.json !== undefined)
  writeFileSync(
    flags.json,
    `${JSON.stringify({ rounds, node: process.version, results, small, checks }, null, 2)}\n`,
  )
process.exitCode = flags.check === true && checks.some(({ met }) => !met) ? 1 : 0
