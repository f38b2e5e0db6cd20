// Measures how many messages of 100 bytes one node sends to another in a second, each confirmed
// after its handler returned, and how long one takes. The two processes use encrypted connections
// on loopback. For comparison, the same run measures Moleculer's TCP transporter without
// encryption, and frames with a short answer over raw TLS, which has no handlers and no
// confirmations.
import { fileURLToPath } from 'node:url'
import { spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import Table from 'cli-table3'
import { ServiceBroker } from 'moleculer'
import { secureOutbound } from '../../dist/mesh/transport/direct/handshake.js'
import { TICKET_ID_BYTES } from '../../dist/mesh/transport/direct/tickets.js'
import { createNode } from '../../dist/index.js'
import { readFlags } from '../flags.ts'
import { freePort, moleculerOptions, rawFrames } from './hop-parts.mjs'

const usage = `npm run bench -- messages [options]
  --check          exit with 1 unless ReedBase Mesh confirms 100,000 messages a second, and one within 1 ms at the median when they are few
  --short          2 rounds of 100 ms: that it runs to its end, not for figures
  --rounds N       interleaved rounds; the medians count (9)
  --round-ms MS    length of a round (500)
  --in-flight N    messages under way at once (1000)
  --only A,B       of ours, moleculer, tls
  --json FILE      the figures, for programs
  --profile FOLDER CPU profile of the receiving process; of the sending one by node --cpu-prof
  --help`
const { values: flags } = readFlags(usage, {
  options: {
    check: { type: 'boolean' },
    short: { type: 'boolean' },
    rounds: { type: 'string' },
    'round-ms': { type: 'string' },
    'in-flight': { type: 'string', default: '1000' },
    only: { type: 'string', default: 'ours,moleculer,tls' },
    json: { type: 'string' },
    profile: { type: 'string' },
  },
})
const isShort = flags.short === true
const rounds = Number(flags.rounds ?? (isShort ? 2 : 9))
const roundMs = Number(flags['round-ms'] ?? (isShort ? 100 : 500))
const inFlight = Number(flags['in-flight'])
const body = 'm'.repeat(100)
const large = new Uint8Array(1 << 20)
/** Time between two messages in the latency measurement. */
const paceMs = 5

const secret = randomBytes(32)
const [moleculerServerPort, moleculerClientPort] = [await freePort(), await freePort()]
const profile =
  flags.profile === undefined
    ? []
    : ['--cpu-prof', `--cpu-prof-dir=${flags.profile}`, '--cpu-prof-name=receiver.cpuprofile']
const peer = spawn(
  process.execPath,
  [
    ...profile,
    fileURLToPath(new URL('messages-peer.mjs', import.meta.url)),
    JSON.stringify({ secret: secret.toString('hex'), moleculerServerPort, moleculerClientPort }),
  ],
  { stdio: ['pipe', 'pipe', 'inherit'] },
)
const { value } = await createInterface({ input: peer.stdout })[Symbol.asyncIterator]().next()
const addresses = JSON.parse(value)

const contestants = {
  ours: {
    title: 'ReedBase Mesh, encrypted',
    async open() {
      const dataDir = await mkdtemp(join(tmpdir(), 'reedbase-bench-messages-'))
      const node = await createNode({
        name: 'sender',
        dataDir,
        listen: '127.0.0.1:0',
        seeds: [addresses.node],
      })
      return {
        send: () => node.messages.send('receiver', 'bench.take', body),
        sendUrgent: () =>
          node.messages.send('receiver', 'bench.take', body, { priority: 'critical' }),
        sendLarge: () => node.messages.send('receiver', 'bench.take', large, { priority: 'low' }),
        close: async () => {
          await node.stop('the bench is over')
          await rm(dataDir, { recursive: true })
        },
      }
    },
  },
  moleculer: {
    title: 'Moleculer TCP transporter',
    async open() {
      const broker = new ServiceBroker(
        moleculerOptions('client', moleculerClientPort, [['server', moleculerServerPort]]),
      )
      await broker.start()
      await broker.waitForServices('bench', 20_000)
      return { send: () => broker.call('bench.take', { body }), close: () => broker.stop() }
    },
  },
  tls: {
    title: 'raw TLS 1.3, length-prefixed',
    async open() {
      const { socket } = await secureOutbound(
        { host: '127.0.0.1', port: addresses.tls, id: '0'.repeat(2 * TICKET_ID_BYTES), secret },
        AbortSignal.timeout(10_000),
      )
      return answered(socket)
    },
  },
}

function answered(socket) {
  const waiting = new Map()
  let lastId = 0
  socket
    .on(
      'data',
      rawFrames((id) => {
        waiting.get(id)()
        waiting.delete(id)
      }),
    )
    .resume()
  return {
    send: () =>
      new Promise((resolve) => {
        const id = ++lastId
        waiting.set(id, resolve)
        const frame = Buffer.allocUnsafe(8 + body.length)
        frame.writeUInt32BE(4 + body.length)
        frame.writeUInt32BE(id, 4)
        frame.write(body, 8)
        socket.write(frame)
      }),
    close: () => socket.destroy(),
  }
}

/**
 * Keeps `inFlight` messages under way for `forMs`, and returns how many a second were confirmed.
 */
async function perSecond(send, forMs) {
  let confirmed = 0
  const startedMs = performance.now()
  const endMs = startedMs + forMs
  await Promise.all(
    Array.from({ length: inFlight }, async () => {
      while (performance.now() < endMs) {
        await send()
        confirmed++
      }
    }),
  )
  return confirmed / ((performance.now() - startedMs) / 1000)
}

/** Sends a message every `paceMs`, and returns how long each took. */
async function latenciesMs(send, forMs) {
  const latencies = []
  const endMs = performance.now() + forMs
  while (performance.now() < endMs) {
    await new Promise((resolve) => {
      setTimeout(resolve, paceMs)
    })
    const startedMs = performance.now()
    await send()
    latencies.push(performance.now() - startedMs)
  }
  return latencies
}

/** Returns how long critical messages take while large ones of low priority fill the connection. */
async function besideLarge({ sendUrgent, sendLarge }) {
  let isOver = false
  const filling = Array.from({ length: 4 }, async () => {
    while (!isOver) await sendLarge()
  })
  const latencies = await latenciesMs(sendUrgent, 2 * roundMs)
  isOver = true
  await Promise.all(filling)
  return latencies
}

function quantile(values, share) {
  const sorted = [...values].sort((left, right) => left - right)
  return sorted[Math.min(sorted.length - 1, Math.floor(share * sorted.length))]
}

const names = flags.only.split(',')
const open = {}
const samples = {}
for (const name of names) {
  open[name] = await contestants[name].open()
  samples[name] = { perSecond: [], latenciesMs: [] }
}
// Warm up until V8 has compiled the hot code.
for (let turn = 0; turn < (isShort ? 1 : 4); turn++)
  for (const name of names) await perSecond(open[name].send, roundMs)
// Alternate the systems, so that other load on the machine affects all of them.
for (let round = 0; round < rounds; round++)
  for (const name of names) {
    samples[name].perSecond.push(await perSecond(open[name].send, roundMs))
    samples[name].latenciesMs.push(...(await latenciesMs(open[name].send, roundMs)))
  }
const urgentMs = open.ours === undefined ? [] : await besideLarge(open.ours)
for (const name of names) await open[name].close()
peer.stdin.end()
await new Promise((resolve) => {
  peer.once('exit', resolve)
})

const results = Object.fromEntries(
  names.map((name) => [
    name,
    {
      perSecond: Math.round(quantile(samples[name].perSecond, 0.5)),
      p50Ms: Number(quantile(samples[name].latenciesMs, 0.5).toFixed(3)),
      p99Ms: Number(quantile(samples[name].latenciesMs, 0.99).toFixed(3)),
    },
  ]),
)
const table = new Table({
  head: ['', `${inFlight} under way: a second`, 'few: p50 ms', 'p99 ms'],
  style: { head: [], border: [] },
  colAligns: ['left', 'right', 'right', 'right'],
})
for (const name of names) {
  const { perSecond: rate, p50Ms, p99Ms } = results[name]
  table.push([contestants[name].title, rate.toLocaleString('en'), p50Ms, p99Ms])
}
process.stdout.write(
  `${table.toString()}\nmedians of ${rounds} interleaved rounds of ${roundMs} ms\n`,
)

if (urgentMs.length > 0)
  process.stdout.write(
    `critical messages beside 1 MiB ones of low priority: p50 ${quantile(urgentMs, 0.5).toFixed(1)} ms\n`,
  )

const checks = names.includes('ours')
  ? [
      ['100,000 messages a second', results.ours.perSecond >= 100_000],
      ['a p50 below 1 ms when they are few', results.ours.p50Ms < 1],
    ]
  : []
for (const [text, isMet] of checks) process.stdout.write(`${isMet ? 'met' : 'MISSED'}: ${text}\n`)
if (flags.json !== undefined)
  writeFileSync(
    flags.json,
    `${JSON.stringify({ rounds, roundMs, node: process.version, results }, null, 2)}\n`,
  )
process.exitCode = flags.check === true && !checks.every(([, isMet]) => isMet) ? 1 : 0
