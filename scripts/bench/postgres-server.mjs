// Cost of the mesh for a PostgreSQL client: `pgbench -S` and new connections, against PostgreSQL
// directly, through PgBouncer, through a node beside the server and through a second node; a table
// of a data file copied out as CSV, beside the same table on the server; and the memory of idle
// clients. Clients connect by TCP on loopback, PgBouncer and the node to the server by its socket,
// in interleaved rounds.
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { promisify } from 'node:util'
import Table from 'cli-table3'
import { postgresBin, TestServer } from '../../test/support/processes/postgres.ts'
import { pgbouncerBin, TestBouncer } from '../../test/support/processes/pgbouncer.ts'
import { copyFlights } from '../demo/mesh.mjs'
import { readFlags } from '../flags.ts'
import { BenchMesh, until } from './node-mesh.mjs'
import { cpuSeconds, hasProcessFigures, rssBytes } from './node-process-figures.ts'

const { values: flags } = readFlags(
  `npm run bench -- postgres-server [options]

  --check        exit with 1 unless the node takes at most 1.15 times PgBouncer's latency for one
                 client, runs at 0.9 times its rate or more for 32 and at 0.5 times through a second
                 node, copies rows at half the rate of the server or more, accepts a connection in
                 at most 3 ms, and holds 1,000 idle ones in at most 20 MB
  --short        short rounds and few rows: that it runs to its end, not for figures
  --rounds N     interleaved rounds; the medians count (5)
  --seconds N    length of each run of pgbench (3)
  --profile DIR  CPU profiles of the nodes
  --json FILE    the figures, for programs`,
  {
    options: {
      check: { type: 'boolean', default: false },
      short: { type: 'boolean', default: false },
      rounds: { type: 'string' },
      seconds: { type: 'string' },
      profile: { type: 'string' },
      json: { type: 'string' },
    },
  },
)
if (postgresBin === null || pgbouncerBin === null) {
  console.log(
    `SKIPPED: ${postgresBin === null ? 'PostgreSQL' : 'PgBouncer'} is not installed (apt-get install postgresql pgbouncer)`,
  )
  process.exit(flags.check ? 1 : 0)
}
const rounds = Number(flags.rounds ?? (flags.short ? 1 : 5))
const seconds = Number(flags.seconds ?? (flags.short ? 1 : 3))
const rows = flags.short ? 50_000 : 1_000_000
const TOGETHER = 32
const CONNECTIONS = 50
const IDLE_CLIENTS = 1_000
const execute = promisify(execFile)
const median = (values) => values.toSorted((a, b) => a - b)[values.length >> 1]

/** Runs one of PostgreSQL's programs against one port. */
async function run(tool, args, port, options = {}) {
  const { stdout } = await execute(`${postgresBin}/${tool}`, args, {
    env: {
      PATH: process.env.PATH,
      PGHOST: '127.0.0.1',
      PGPORT: String(port),
      PGUSER: 'mesh',
      PGDATABASE: 'bank',
      PGSSLMODE: 'disable',
      ...options.env,
    },
  })
  return stdout
}

async function pgbench(port, args, mode = 'prepared') {
  const output = await run('pgbench', ['-n', '-S', '-M', mode, ...args], port)
  const figure = (pattern) => Number(pattern.exec(output)?.[1])
  return {
    latencyMs: figure(/latency average = ([\d.]+) ms/),
    perSecond: figure(/tps = ([\d.]+)/),
    connectMs: figure(/average connection time = ([\d.]+) ms/),
    transactions: figure(/actually processed: (\d+)/),
  }
}

/** Rows a second that psql receives as CSV. */
async function copyRate(port, database) {
  const copy = `\\copy (SELECT * FROM flights LIMIT ${rows}) TO '/dev/null' WITH (FORMAT csv)`
  const startedMs = performance.now()
  const output = await run('psql', ['-X', '-c', copy], port, { env: { PGDATABASE: database } })
  if (output !== `COPY ${rows}\n`) throw new Error(`not ${rows} rows: ${output}`)
  return (rows / (performance.now() - startedMs)) * 1000
}

/** Logs in as a client that then waits for its user. */
function openIdle(port) {
  const settings = Buffer.from('user\0mesh\0database\0bank\0\0')
  const startup = Buffer.alloc(8 + settings.length)
  startup.writeInt32BE(startup.length, 0)
  startup.writeInt32BE(3 << 16, 4)
  settings.copy(startup, 8)
  return new Promise((resolve, reject) => {
    let received = Buffer.alloc(0)
    const socket = connect(port, '127.0.0.1', () => socket.write(startup))
    socket.once('error', reject)
    socket.on('data', (data) => {
      received = Buffer.concat([received, data])
      // ReadyForQuery, outside of a transaction.
      if (received.subarray(-6).equals(Buffer.from('Z\0\0\0\x05I', 'latin1'))) resolve(socket)
    })
    socket.once('close', () => reject(new Error(`refused: ${received.toString('latin1')}`)))
  })
}

/** The lowest of some seconds: what lies about for the garbage collector does not count. */
async function settledBytes(pid) {
  let lowest = Infinity
  for (let sample = 0; sample < 30; sample++) {
    lowest = Math.min(lowest, rssBytes(pid))
    await new Promise((resolve) => setTimeout(resolve, 100))
  }
  return lowest
}

/** Bytes that a node takes more for its idle clients. */
async function idleBytes({ pid }, port) {
  const openFifty = () => Promise.all(Array.from({ length: 50 }, () => openIdle(port)))
  // The first ones load what all share.
  const sockets = await openFifty()
  const before = await settledBytes(pid)
  while (sockets.length < IDLE_CLIENTS) sockets.push(...(await openFifty()))
  const bytes = (await settledBytes(pid)) - before
  for (const socket of sockets) socket.destroy()
  return (bytes * IDLE_CLIENTS) / (IDLE_CLIENTS - 50)
}

const portOf = async (node) =>
  Number(
    (
      await until(
        'the node to serve PostgreSQL clients',
        async () => (await node.status()).postgres,
      )
    )
      .split(':')
      .at(-1),
  )

const server = await TestServer.create([
  'shared_buffers = 256MB',
  'max_wal_size = 4GB',
  'max_connections = 200',
])
let bouncer = null
let mesh = null
async function stopAll() {
  await mesh?.stop()
  await bouncer?.remove()
  await server.remove()
}
let stopping = null
/** Once, although a signal also makes the measuring fail, which stops as well. */
const stop = () => (stopping ??= stopAll())
for (const signal of ['SIGINT', 'SIGTERM'])
  process.once(signal, () => void stop().then(() => process.exit(130)))

const figures = {}
try {
  await server.sql('CREATE DATABASE bank')
  await run('pgbench', ['-i', '-q', '-s', flags.short ? '1' : '10'], server.port)
  bouncer = await TestBouncer.start(server, [
    // PgBouncer 1.18 knows no prepared statements when it pools transactions.
    'pool_mode = session',
    `default_pool_size = ${CONNECTIONS}`,
    'max_client_conn = 2000',
  ])
  mesh = await BenchMesh.create()
  const bank = `postgres://mesh@/bank?host=${server.folder}&port=${server.port}&connections=${CONNECTIONS}`
  // Memory is that of a node that has done nothing else.
  const idle = await mesh.startWith('idle', [], { databases: { bank } })
  if (hasProcessFigures) figures.idleMB = (await idleBytes(idle, await portOf(idle))) / 1e6
  await idle.kill('SIGKILL')

  const folder = `${mesh.folder}/flights`
  await copyFlights(folder)
  const beside = await mesh.startWith('beside', [], {
    databases: { bank, flights: folder },
    profile: flags.profile,
  })
  const meshPort = await portOf(beside)
  const second = await mesh.startWith('second', [beside.seed], {
    // A node that waits for a processor must not count as a distant one.
    args: ['--latency-threshold', '1m'],
    profile: flags.profile,
  })
  await until('the second node to see the first', () => second.seesAlive(beside), { pollMs: 50 })
  // Both nodes share the busy cores with the clients, and must not refuse each other for that.
  await Promise.all([beside.drill(5), second.drill(5)])
  await server.sql(
    'CREATE TABLE flights (date timestamp, delay smallint, distance smallint, origin text, destination text)',
    'bank',
  )
  const csv = `${mesh.folder}/flights.csv`
  const select = `SELECT date, delay, distance, origin, destination FROM flights LIMIT ${rows}`
  await run('psql', ['-X', '-c', `\\copy (${select}) TO '${csv}' CSV`], meshPort, {
    env: { PGDATABASE: 'flights' },
  })
  await run('psql', ['-X', '-c', `\\copy flights FROM '${csv}' CSV`], server.port)
  await server.sql('VACUUM ANALYZE', 'bank')

  const ports = {
    postgres: server.port,
    pgbouncer: bouncer.port,
    mesh: meshPort,
    second: await portOf(second),
  }
  const names = Object.keys(ports)
  const samples = Object.fromEntries(names.map((name) => [name, []]))
  // Beside 32 busy clients, V8 takes this long to compile a node's code.
  for (const port of flags.short ? [] : [ports.mesh, ports.second])
    await pgbench(port, ['-c', String(TOGETHER), '-T', '10'])
  for (let round = -1; round < rounds; round++) {
    const order = round % 2 === 0 ? names : names.toReversed()
    const sample = Object.fromEntries(names.map((name) => [name, {}]))
    const time = ['-T', String(round < 0 ? 1 : seconds)]
    for (const name of order)
      sample[name].latencyMs = (await pgbench(ports[name], ['-c', '1', ...time])).latencyMs
    for (const name of order) {
      const relays = { pgbouncer: [bouncer], mesh: [beside], second: [second, beside] }[name] ?? []
      const cpu = () =>
        hasProcessFigures ? relays.reduce((sum, { pid }) => sum + cpuSeconds(pid), 0) : 0
      const before = cpu()
      const { perSecond, transactions } = await pgbench(ports[name], [
        ...['-c', String(TOGETHER)],
        ...time,
      ])
      sample[name].perSecond = perSecond
      sample[name].cpuUs = ((cpu() - before) / transactions) * 1e6
    }
    for (const name of order)
      sample[name].unnamed = (
        await pgbench(ports[name], ['-c', String(TOGETHER), ...time], 'extended')
      ).perSecond
    for (const name of order)
      sample[name].connectMs = (await pgbench(ports[name], ['-C', '-t', '200'])).connectMs
    for (const name of order.filter((name) => name === 'postgres' || name === 'mesh'))
      sample[name].copied = await copyRate(ports[name], name === 'mesh' ? 'flights' : 'bank')
    // The first round is warm-up.
    if (round >= 0) for (const name of names) samples[name].push(sample[name])
  }
  for (const name of names)
    figures[name] = Object.fromEntries(
      Object.keys(samples[name][0]).map((key) => [key, median(samples[name].map((s) => s[key]))]),
    )
  /** The median of the rounds' ratios: what moves the machine moves both sides of a round. */
  const ratio = (key, other, ours = 'mesh') =>
    median(samples[ours].map((sample, round) => sample[key] / samples[other][round][key]))
  figures.checks = [
    ['latency of 1 client, to PgBouncer', ratio('latencyMs', 'pgbouncer'), '×', 'at most', 1.15],
    [
      `rate of ${TOGETHER} clients, to PgBouncer`,
      ratio('perSecond', 'pgbouncer'),
      '×',
      'at least',
      0.9,
    ],
    [
      'the same through a second node',
      ratio('perSecond', 'pgbouncer', 'second'),
      '×',
      'at least',
      0.5,
    ],
    ['rows copied, to PostgreSQL', ratio('copied', 'postgres'), '×', 'at least', 0.5],
    ['a new connection', figures.mesh.connectMs, 'ms', 'at most', 3],
    ...(figures.idleMB === undefined
      ? []
      : [[`${IDLE_CLIENTS} idle clients`, figures.idleMB, 'MB', 'at most', 20]]),
  ].map(([what, value, unit, bound, target]) => ({
    ...{ what, value, unit, bound, target },
    isMet: bound === 'at most' ? value <= target : value >= target,
  }))
} finally {
  await stop()
}

const table = new Table({
  head: [
    'through',
    '1 client',
    `${TOGETHER} clients`,
    'CPU each',
    'unnamed',
    'connect',
    'CSV rows',
  ],
  colAligns: ['left', 'right', 'right', 'right', 'right', 'right', 'right'],
  style: { head: [], border: [] },
})
for (const name of ['postgres', 'pgbouncer', 'mesh', 'second']) {
  const { latencyMs, perSecond, cpuUs, unnamed, connectMs, copied } = figures[name]
  table.push([
    name,
    `${latencyMs.toFixed(3)} ms`,
    `${Math.round(perSecond).toLocaleString('en')}/s`,
    cpuUs === 0 ? '' : `${Math.round(cpuUs)} µs`,
    `${Math.round(unnamed).toLocaleString('en')}/s`,
    `${connectMs.toFixed(2)} ms`,
    copied === undefined ? '' : `${Math.round(copied / 1000).toLocaleString('en')},000/s`,
  ])
}
console.log(table.toString())
for (const { what, value, unit, bound, target, isMet } of figures.checks)
  console.log(
    `${isMet ? 'met' : 'MISSED'}: ${what} ${value.toFixed(2)} ${unit} (target: ${bound} ${target})`,
  )
if (flags.json !== undefined)
  writeFileSync(flags.json, `${JSON.stringify({ rounds, ...figures }, null, 2)}\n`)
process.exit(flags.check && figures.checks.some(({ isMet }) => !isMet) ? 1 : 0)
