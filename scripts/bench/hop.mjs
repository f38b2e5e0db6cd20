// What a hop costs: two processes on loopback, an engine that does nothing, an answer of 100 bytes;
// ours encrypted and authenticated, the others in the clear.
import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { Client as GrpcClient, credentials } from '@grpc/grpc-js'
import Table from 'cli-table3'
import { ServiceBroker } from 'moleculer'
import { Pool } from 'undici'
import { secureOutbound } from '../../dist/mesh/transport/direct/handshake.js'
import { TICKET_ID_BYTES } from '../../dist/mesh/transport/direct/tickets.js'
import { toRequest } from '../../dist/client/request.js'
import { LAST_RELEASE } from '../../test/released/recordings.ts'
import { readFlags } from '../flags.ts'
import { connectQueries, startServer, THIS_CHECKOUT } from './hop-build.mjs'
import { freePort, grpcAnswer, moleculerOptions, rawFrames } from './hop-parts.mjs'
import { otherBuild } from './other-build.ts'

const usage = `npm run bench -- hop [options]
  --check          exit with 1 below 0.9 times the requests a second of the other build
  --against BUILD  a built checkout, or the last release (${LAST_RELEASE})
  --no-direct      keep the queries of both builds on libp2p
  --short          2 rounds of 100 ms: that it runs to its end, not for figures
  --rounds N       interleaved rounds; the medians count (31)
  --round-ms MS    length of a round (100)
  --only A,B       of ours, release, moleculer, grpc, http, tls, raw
  --at N,M         calls in flight (1,64)
  --json FILE      the figures, for programs
  --profile FOLDER CPU profile of the answering process; of the asking one by node --cpu-prof
  --help`

const { values: flags } = readFlags(usage, {
  allowNegative: true,
  options: {
    check: { type: 'boolean' },
    against: { type: 'string', default: LAST_RELEASE },
    direct: { type: 'boolean', default: true },
    short: { type: 'boolean' },
    rounds: { type: 'string' },
    'round-ms': { type: 'string' },
    only: { type: 'string' },
    at: { type: 'string', default: '1,64' },
    json: { type: 'string' },
    profile: { type: 'string' },
  },
})
const rounds = Number(flags.rounds ?? (flags.short === true ? 2 : 31))
const roundMs = Number(flags['round-ms'] ?? 100)
const loads = flags.at.split(',').map(Number)
const sql = 'SELECT id, name, balance FROM accounts WHERE id = ?'
const answerBytes = 100

const clusterKey = randomBytes(32)
const [moleculerServerPort, moleculerClientPort] = [await freePort(), await freePort()]
const settings = { clusterKey: clusterKey.toString('hex'), moleculerClientPort, answerBytes }
const othersServer = await startServer('hop-server.mjs', {
  ...settings,
  checkout: THIS_CHECKOUT,
  moleculerServerPort,
})
const { addresses } = othersServer
const profileFlags =
  flags.profile === undefined
    ? []
    : [
        '--cpu-prof',
        '--cpu-prof-interval',
        '200',
        `--cpu-prof-dir=${flags.profile}`,
        '--cpu-prof-name=server.cpuprofile',
      ]

/** Both processes, in microseconds. */
async function cpuUsedUs(server) {
  const there = await server.ask()
  const { user, system } = process.cpuUsage()
  return there + user + system
}

/** Each build gets an answering process that does nothing else. */
async function openBuild(checkout, nodeFlags) {
  const server = await startServer(
    'hop-server.mjs',
    { ...settings, checkout, moleculerServerPort: 0 },
    nodeFlags,
  )
  const { client, dialled, peerId, close } = await connectQueries(
    checkout,
    clusterKey,
    server.addresses.ours,
    flags.direct,
  )
  let loadReports = 0
  client.onPeerLoad(() => {
    loadReports++
  })
  const request = {
    ...toRequest(sql, { database: 'bench', parameters: [42n] }),
    access: 'read',
    visited: [peerId],
  }
  return {
    server,
    async call() {
      const response = await client.query(dialled, request)
      let bytes = 0
      for await (const batch of response.batches) bytes += batch.bytes.length
      if (response.trailer().rows !== 1) throw new Error('the trailer is wrong')
      return bytes
    },
    async close() {
      if (loadReports === 0) throw new Error('no load was reported')
      await close()
      await server.stop()
    },
  }
}

const contestants = {
  ours: {
    title: 'ReedBase query plane, encrypted',
    open: () => openBuild(THIS_CHECKOUT, profileFlags),
  },
  release: { title: `the same of ${flags.against}`, open: (other) => openBuild(other) },
  moleculer: {
    title: 'Moleculer TCP transporter',
    async open() {
      const broker = new ServiceBroker(
        moleculerOptions('client', moleculerClientPort, [['server', moleculerServerPort]]),
      )
      await broker.start()
      await broker.waitForServices('bench', 20_000)
      return {
        call: async () => (await broker.call('bench.answer', { sql, parameters: [42] })).length,
        close: () => broker.stop(),
      }
    },
  },
  grpc: {
    title: '@grpc/grpc-js',
    open() {
      const client = new GrpcClient(`127.0.0.1:${addresses.grpc}`, credentials.createInsecure())
      const request = Buffer.from(JSON.stringify({ sql, parameters: [42] }))
      return {
        call: () =>
          new Promise((resolve, reject) => {
            client.makeUnaryRequest(
              grpcAnswer.path,
              grpcAnswer.requestSerialize,
              grpcAnswer.responseDeserialize,
              request,
              (error, answer) => {
                if (error === null) resolve(answer.length)
                else reject(error)
              },
            )
          }),
        close: () => {
          client.close()
        },
      }
    },
  },
  http: {
    title: 'node:http, undici keep-alive',
    open() {
      const pool = new Pool(addresses.http, { connections: 64, pipelining: 1 })
      const body = JSON.stringify({ sql, parameters: [42] })
      return {
        async call() {
          const { body: answer } = await pool.request({ path: '/query', method: 'POST', body })
          return (await answer.arrayBuffer()).byteLength
        },
        close: () => pool.close(),
      }
    },
  },
  tls: {
    title: 'raw TLS 1.3, length-prefixed',
    async open() {
      const { socket } = await secureOutbound(
        {
          host: '127.0.0.1',
          port: addresses.tls,
          id: '0'.repeat(2 * TICKET_ID_BYTES),
          secret: clusterKey,
        },
        AbortSignal.timeout(10_000),
      )
      return echoing(socket)
    },
  },
  raw: {
    title: 'raw TCP, length-prefixed',
    async open() {
      const socket = connect({ port: addresses.raw, host: '127.0.0.1', noDelay: true })
      await new Promise((resolve, reject) => {
        socket.once('connect', resolve).once('error', reject)
      })
      return echoing(socket)
    },
  },
}

/** What nothing on such a socket can go below. */
function echoing(socket) {
  const waiting = new Map()
  let lastId = 0
  socket
    .on(
      'data',
      rawFrames((id, payload) => {
        waiting.get(id)(payload.length)
        waiting.delete(id)
      }),
    )
    .resume()
  return {
    call: () =>
      new Promise((resolve) => {
        const id = ++lastId
        waiting.set(id, resolve)
        const frame = Buffer.alloc(8 + answerBytes)
        frame.writeUInt32BE(4 + answerBytes)
        frame.writeUInt32BE(id, 4)
        socket.write(frame)
      }),
    close: () => {
      socket.destroy()
    },
  }
}

/** Calls for `forMs` with so many under way; each latency in microseconds. */
async function measure({ call, server = othersServer }, inFlight, forMs) {
  const latenciesUs = []
  const cpuBeforeUs = await cpuUsedUs(server)
  const startedMs = performance.now()
  const endMs = startedMs + forMs
  await Promise.all(
    Array.from({ length: inFlight }, async () => {
      for (let beforeMs = performance.now(); beforeMs < endMs;) {
        if ((await call()) !== answerBytes) throw new Error('an answer of the wrong size')
        const afterMs = performance.now()
        latenciesUs.push((afterMs - beforeMs) * 1000)
        beforeMs = afterMs
      }
    }),
  )
  const seconds = (performance.now() - startedMs) / 1000
  const cpuUs = (await cpuUsedUs(server)) - cpuBeforeUs
  latenciesUs.sort((left, right) => left - right)
  const quantile = (q) =>
    latenciesUs[Math.min(latenciesUs.length - 1, Math.floor(q * latenciesUs.length))]
  return {
    requestsPerSecond: latenciesUs.length / seconds,
    p50Us: quantile(0.5),
    p99Us: quantile(0.99),
    cpuSecondsPer100k: cpuUs / latenciesUs.length / 10,
  }
}

function median(values) {
  const sorted = [...values].sort((left, right) => left - right)
  return sorted[Math.floor(sorted.length / 2)]
}

const names = flags.only === undefined ? Object.keys(contestants) : flags.only.split(',')
const samples = Object.fromEntries(
  names.map((name) => [name, Object.fromEntries(loads.map((load) => [load, []]))]),
)

async function measureAll(other) {
  const open = {}
  for (const name of names) open[name] = await contestants[name].open(other)
  // The first rounds last until V8 has compiled what it will, and do not count.
  for (let round = flags.short === true ? -1 : -10; round < rounds; round++)
    for (const load of loads)
      // The order alternates, so that whatever else the machine does falls on all of them.
      for (const name of round % 2 === 0 ? names : names.toReversed()) {
        const sample = await measure(open[name], load, roundMs)
        if (round >= 0) samples[name][load].push(sample)
      }
  for (const name of names) await open[name].close()
}
await measureAll(names.includes('release') ? await otherBuild(flags.against) : undefined)
await othersServer.stop()

const results = Object.fromEntries(
  names.map((name) => [
    name,
    Object.fromEntries(
      loads.map((load) => [
        load,
        {
          ...Object.fromEntries(
            ['requestsPerSecond', 'p50Us', 'p99Us'].map((figure) => [
              figure,
              Math.round(median(samples[name][load].map((sample) => sample[figure]))),
            ]),
          ),
          cpuSecondsPer100k:
            Math.round(
              100 * median(samples[name][load].map((sample) => sample.cpuSecondsPer100k)),
            ) / 100,
        },
      ]),
    ),
  ]),
)
const table = new Table({
  head: [
    '',
    ...loads.flatMap((load) => [`${load} in flight: req/s`, 'p50 µs', 'p99 µs', 'CPU s/100k*']),
  ],
  style: { head: [], border: [] },
  colAligns: ['left', ...Array(4 * loads.length).fill('right')],
})
for (const name of names)
  table.push([
    contestants[name].title,
    ...loads.flatMap((load) =>
      ['requestsPerSecond', 'p50Us', 'p99Us', 'cpuSecondsPer100k'].map((figure) =>
        results[name][load][figure].toLocaleString('en'),
      ),
    ),
  ])
process.stdout.write(
  `${table.toString()}\nmedians of ${rounds} interleaved rounds of ${roundMs} ms; * of both processes together\n`,
)

/** The median of the rounds' ratios: what moves the machine moves both sides of a round. */
function ratio(figure, load, other) {
  return median(
    samples.ours[load].map((sample, round) => sample[figure] / samples[other][load][round][figure]),
  )
}

const checks = (names.includes('ours') && names.includes('release') ? loads : []).map((load) => {
  const value = ratio('requestsPerSecond', load, 'release')
  const target = `${load} in flight: at least 0.9 times the requests a second of ${flags.against}`
  return { target, ratio: Math.round(100 * value) / 100, met: value >= 0.9 }
})
for (const { target: text, ratio: value, met } of checks)
  process.stdout.write(`${met ? 'met' : 'MISSED'}: ${text} (ratio ${value.toFixed(2)})\n`)
if (flags.json !== undefined)
  writeFileSync(
    flags.json,
    `${JSON.stringify({ rounds, roundMs, node: process.version, results, checks }, null, 2)}\n`,
  )
process.exitCode =
  flags.check === true && (checks.length === 0 || checks.some(({ met }) => !met)) ? 1 : 0
