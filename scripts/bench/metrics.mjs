// What metrics cost a node that knows 100 peers: the text that Prometheus reads, and a cycle of
// measurement. Run: npm run bench -- metrics [--short] [--check] [--json]
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { generateKeyPair } from '@libp2p/crypto/keys'
import Table from 'cli-table3'
import { createMesh } from '../../dist/mesh/transport/libp2p/mesh.js'
import { systemClock } from '../../dist/base/time/system-clock.js'
import { LATENCY_OPTIONS } from '../../dist/mesh/latency/core/options.js'
import { PeerLatencies } from '../../dist/mesh/latency/core/peer-latencies.js'
import { LoadMonitor } from '../../dist/mesh/load/core/load-monitor.js'
import { PeerLoads } from '../../dist/mesh/load/core/peer-loads.js'
import { NameRegistry } from '../../dist/mesh/membership/core/members/names.js'
import { LatencyDriver } from '../../dist/mesh/latency/latency-driver.js'
import { LatencyService } from '../../dist/mesh/latency/latency-service.js'
import { startNode } from '../../dist/node/node.js'
import { parseNodeOptions } from '../../dist/node/config/options.js'
import { MemberViews } from '../../dist/mesh/member-views.js'
import { PeerHealth } from '../../dist/mesh/latency/peer-health.js'
import { NO_PLUGINS } from '../../dist/node/plugins.js'
import { createLibp2pMetrics } from '../../dist/mesh/transport/libp2p-metrics.js'
import { NodeMetrics } from '../../dist/node/metrics.js'
import { startRecording } from '../../dist/monitoring/history/recording/start-recording.js'
import { readFlags } from '../flags.ts'

const { values: flags } = readFlags(
  `npm run bench -- metrics [--short] [--check] [--json]

Starts a node, whose members are 100 peers of a second process that answer pings on connections of their own and do nothing else. Times the
text of /metrics, and a cycle of measurement: a ping to each of the 100, all that the node, its metrics and its tables keep of the answers, a
sample of every metric, and the rows of all that on disk. Judged is the quietest round: what else runs on the machine only ever adds time.

  --short   fewer rounds: 15 instead of 25
  --check   exit 1 when a target is missed
  --json    figures as JSON`,
  {
    options: {
      short: { type: 'boolean', default: false },
      check: { type: 'boolean', default: false },
      json: { type: 'boolean', default: false },
    },
  },
)
const peers = 100
const rounds = flags.short ? 15 : 25
const warmUps = 5
const targets = { textMs: 20, cycleCpuMs: 100 }

const log = {
  debug() {},
  info() {},
  warn() {},
  error: (fields, message) => {
    console.error(message, fields)
  },
  child: () => log,
}
const say = (text) => {
  console.error(text)
}

/** Wall time and CPU time of this process, all its threads, in ms. */
async function timed(run) {
  const cpu = process.cpuUsage()
  const startedMs = performance.now()
  await run()
  const wallMs = performance.now() - startedMs
  const { user, system } = process.cpuUsage(cpu)
  return { wallMs, cpuMs: (user + system) / 1000 }
}

async function inRounds(run) {
  const all = []
  for (let round = -warmUps; round < rounds; round++) {
    const figures = await timed(run)
    if (round >= 0) all.push(figures)
    // What a round has left to do, such as a collection, is not the next one's.
    await new Promise((resolve) => setTimeout(resolve, 20))
  }
  return all
}

const folder = await mkdtemp(join(tmpdir(), 'reedbase-bench-'))
const libp2p = createLibp2pMetrics()
const node = await startNode(
  parseNodeOptions({ name: 'measured', dataDir: folder, listen: '127.0.0.1:0' }, folder),
  { log, plugins: { ...NO_PLUGINS, libp2pMetrics: libp2p.component } },
)
const mesh = await createMesh({
  privateKey: await generateKeyPair('Ed25519'),
  host: '127.0.0.1',
  port: 0,
  client: true,
  clusterKeys: [],
  log,
  clock: systemClock,
  metrics: libp2p.component,
})
const child = fork(fileURLToPath(new URL('metrics-peers.mjs', import.meta.url)), [String(peers)], {
  stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
})
let isStopping = false
async function stop() {
  isStopping = true
  child.kill('SIGKILL')
  await mesh.stop()
  await node.stop('the bench has ended')
  await rm(folder, { recursive: true, force: true, maxRetries: 3 })
}
process.once('SIGINT', () => {
  void stop().then(() => process.exit(130))
})
process.once('SIGTERM', () => {
  void stop().then(() => process.exit(143))
})
child.once('exit', (code) => {
  if (!isStopping) throw new Error(`the process of the peers ended with ${code}`)
})

/**
 * The node with the peers as its members. What it shows of them comes from the parts that it uses
 * itself.
 */
function inspectWith(found) {
  const { inspection } = node
  const [{ record: self }] = inspection.members()
  const latencies = new PeerLatencies({ pingIntervalMs: 3_600_000, pingTimeoutMs: 5_000 }, () => 0)
  const service = new LatencyService({
    clock: systemClock,
    thresholdMs: 200,
    latencyTo: (peerId) => latencies.summary(peerId),
  })
  const loads = new PeerLoads()
  const members = found.map(({ peerId, multiaddr }, index) => {
    loads.handleSnapshot(systemClock.nowMs(), {
      peerId,
      atWallMs: 1,
      sequence: 1,
      cpuPercent: index % 80,
      memoryPercent: 40,
      inFlight: index % 7,
      overloaded: false,
      drill: false,
      readyDatabases: ['flights'],
      lagsMs: {},
    })
    const record = {
      ...self,
      peerId,
      name: `peer${index}`,
      tcpMultiaddrs: [multiaddr],
      databases: [{ name: 'flights', role: 'replica', engine: 'duckdb' }],
    }
    return {
      signed: { record },
      state: 'alive',
      stateSinceMs: 0,
      suspectedBy: [],
      probationUntilMs: null,
      flapping: false,
      removedBy: null,
    }
  })
  const byPeerId = new Map(members.map((member) => [member.signed.record.peerId, member]))
  const monitor = new LoadMonitor({ peerId: self.peerId })
  const thresholds = { latencyMs: 200, failures: 3 }
  const health = new PeerHealth({ latencies, monitor, loads, isAllowed: () => true, thresholds })
  const views = new MemberViews({
    membership: {
      members: {
        self: { record: self },
        selfState: 'alive',
        members: () => members,
        member: (peerId) => byPeerId.get(peerId),
        paths: () => [],
      },
      names: new NameRegistry(),
      nameOf: (peerId) => byPeerId.get(peerId)?.signed.record.name ?? self.name,
      access: { isAllowed: () => true },
      addresses: { reached: (record) => record },
    },
    load: { monitor, peers: loads },
    latency: { peers: latencies, health },
    clock: systemClock,
    startedWallMs: 0,
  })
  const observers = []
  const watched = {
    ...inspection,
    members: () => views.list(),
    latencyTo: (peerId) => latencies.summary(peerId),
    traffic: (peerId) => service.traffic(peerId),
    connectedPeers: () => mesh.connectedPeers(),
    observe: (observer) => {
      observers.push(observer)
      return inspection.observe(observer)
    },
  }
  return { watched, observers, latencies, service }
}

/** Tables whose timers the cycles fire. */
function startCycledTables(watched, metrics) {
  const timers = []
  const clock = {
    ...systemClock,
    setTimer: (_delayMs, callback) => {
      timers.push(callback)
      return { cancel: () => undefined }
    },
  }
  let sampled = Promise.resolve()
  const tables = startRecording({
    inspection: { ...watched, clock },
    metrics: { samples: () => (sampled = metrics.samples()) },
  })
  return async () => {
    for (const fire of timers.splice(0)) fire()
    await sampled
    await tables.flush()
    return tables.counters.rowsWritten
  }
}

/** What a node does when pings are due, for all peers at once. */
function startPings(peerIds, { observers, latencies, service }) {
  let outstanding = 0
  let onAll = () => undefined
  const driver = new LatencyDriver({
    latencies,
    clock: systemClock,
    log,
    isConnected: () => true,
    ping: (peerId) => mesh.ping(peerId),
    onRtt: (peerId, rttMs, source) => {
      service.handleRtt(peerId, rttMs, source)
      for (const observer of observers) observer.handleRtt?.(peerId, rttMs, source)
      if (--outstanding === 0) onAll()
    },
    onLost: (peerId) => {
      throw new Error(`${peerId} did not answer a ping`)
    },
  })
  const round = () =>
    new Promise((resolve) => {
      outstanding = peerIds.length
      onAll = resolve
      for (const peerId of peerIds) driver.addPeer(peerId)
    })
  return {
    round,
    stop: () => {
      driver.stop()
    },
  }
}

const figures = { bench: 'metrics', node: process.version, peers, rounds }
try {
  say(`starting ${peers} peers …`)
  const [{ peers: found }] = await once(child, 'message')
  await mesh.start()
  for (const { multiaddr } of found) await mesh.dial(multiaddr)
  const simulated = inspectWith(found)
  const metrics = new NodeMetrics({ inspection: simulated.watched, libp2p }).exporter
  const pings = startPings(
    found.map(({ peerId }) => peerId),
    simulated,
  )
  const keep = startCycledTables(simulated.watched, metrics)
  // Newcomers are pinged more often until they have answered a few times.
  for (let answers = 0; answers < LATENCY_OPTIONS.firstAnswers.default; answers++)
    await pings.round()
  say('measuring …')
  let lines = 0
  figures.text = await inRounds(async () => {
    lines = (await metrics.text())
      .split('\n')
      .filter((line) => line !== '' && !line.startsWith('#')).length
  })
  let rowsBefore = 0
  let rows = 0
  figures.cycle = await inRounds(async () => {
    await pings.round()
    const written = await keep()
    rows = written - rowsBefore
    rowsBefore = written
  })
  figures.pings = await inRounds(() => pings.round())
  figures.samples = await inRounds(() => metrics.samples())
  Object.assign(figures, { lines, rows })
  pings.stop()
} finally {
  await stop()
}

const quietest = (all, of) => Math.min(...all.map(of))
const median = (all, of) => all.map(of).toSorted((a, b) => a - b)[Math.floor(all.length / 2)]
const worst = (all, of) => Math.max(...all.map(of))
const wall = ({ wallMs }) => wallMs
const cpu = ({ cpuMs }) => cpuMs
const rows = [
  [`text of /metrics, ${figures.lines} lines of figures, time`, figures.text, wall, targets.textMs],
  ['the same, CPU', figures.text, cpu, null],
  [
    `cycle: ${peers} pings, what is kept of them, samples, ${figures.rows} rows on disk; CPU`,
    figures.cycle,
    cpu,
    targets.cycleCpuMs,
  ],
  [`of this, ${peers} pings and what is kept of them; CPU`, figures.pings, cpu, null],
  ['of this, the samples; CPU', figures.samples, cpu, null],
].map(([what, all, of, targetMs]) => ({
  what,
  quietestMs: quietest(all, of),
  medianMs: median(all, of),
  worstMs: worst(all, of),
  targetMs,
  met: targetMs === null ? null : quietest(all, of) < targetMs,
}))
figures.rowsJudged = rows
figures.missed = rows.filter(({ met }) => met === false).map(({ what }) => what)

if (flags.json) console.log(JSON.stringify(figures))
else {
  const ms = (value) => `${value.toFixed(1)} ms`
  const table = new Table({
    head: ['Measure', 'Quietest', 'Median', 'Worst', 'Target', ''],
    colAligns: ['left', 'right', 'right', 'right', 'right', 'left'],
    style: { head: [], border: [] },
  })
  for (const { what, quietestMs, medianMs, worstMs, targetMs, met } of rows)
    table.push([
      what,
      ms(quietestMs),
      ms(medianMs),
      ms(worstMs),
      targetMs === null ? '' : `< ${targetMs} ms`,
      met === null ? '' : met ? 'met' : 'MISSED',
    ])
  console.log(table.toString())
  for (const [name, all, of] of [
    ['text, ms', figures.text, wall],
    ['cycle, CPU ms', figures.cycle, cpu],
  ])
    console.log(
      `each of ${rounds} rounds of ${name}: ${all.map((round) => of(round).toFixed(1)).join(' ')}`,
    )
}
if (figures.missed.length > 0) console.error(`missed: ${figures.missed.join('; ')}`)
process.exit(flags.check && figures.missed.length > 0 ? 1 : 0)
