// What the mesh costs a program that uses PostgreSQL: one indexed SELECT and a large result, asked
// for by `pg` directly, through PgBouncer, through the node beside the server and through another
// node that forwards to it. One real server; every hop on this machine is a Unix socket, except
// between the nodes; every way has the same number of connections to the server.
import { writeFileSync } from 'node:fs'
import Table from 'cli-table3'
import pg from 'pg'
import { connect } from '../../dist/client/connect.js'
import { postgresBin, TestServer } from '../../test/support/processes/postgres.ts'
import { pgbouncerBin, TestBouncer } from '../../test/support/processes/pgbouncer.ts'
import { readFlags } from '../flags.ts'
import { BenchMesh, until } from './node-mesh.mjs'
import { cpuSeconds, hasProcessFigures, watchMemory } from './node-process-figures.ts'

const { values: flags } = readFlags(
  `npm run bench -- postgres [options]

  --check        exit with 1 unless, through the node beside the server, the median takes at most
                 1.5 times PgBouncer's and 32 in flight run at 0.75 times its rate or more; when
                 forwarded, both at half of that; and a large result at 0.8 times the rate of pg
  --short        few queries and 10 MB: that it runs to its end, not for figures
  --rounds N     interleaved rounds; the medians count (5)
  --only WAYS    of pg, pgbouncer, local, forwarded
  --profile DIR  CPU profiles of the nodes
  --json FILE    the figures, for programs`,
  {
    options: {
      check: { type: 'boolean', default: false },
      short: { type: 'boolean', default: false },
      rounds: { type: 'string' },
      only: { type: 'string' },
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
const plan = flags.short
  ? { single: 200, together: 1_000, largeRows: 80_000 }
  : { single: 2_000, together: 20_000, largeRows: 800_000 }
const CONNECTIONS = 10
const IN_FLIGHT = 32
const ACCOUNTS = 100_000
const SELECT = 'SELECT id, owner, balance, opened FROM accounts WHERE id = $1'
const LARGE = 'SELECT id, owner, balance, opened, note FROM large'

const median = (values) => values.toSorted((a, b) => a - b)[values.length >> 1]
const randomId = () => 1 + Math.floor(Math.random() * ACCOUNTS)

/** Asks through `pg`, with a named statement, as its documentation advises for speed. */
class Direct {
  constructor(server, max) {
    const { folder: host, port } = server
    this.pool = new pg.Pool({ host, port, user: 'mesh', database: 'postgres', max })
    // PgBouncer 1.18 knows no prepared statements when it pools transactions.
    this.named = server instanceof TestServer ? { name: 'account' } : {}
  }

  async one(id) {
    const { rows } = await this.pool.query({ text: SELECT, values: [id], ...this.named })
    if (rows[0].id !== id) throw new Error('a wrong answer')
  }

  async large() {
    let characters = 0
    const { rows } = await this.pool.query(LARGE)
    for (const { note } of rows) characters += note.length
    return { rows: rows.length, characters }
  }

  close() {
    return this.pool.end()
  }
}

class Mesh {
  constructor(client) {
    this.client = client
  }

  async one(id) {
    const result = await this.client.query(SELECT, { database: 'bank', parameters: [id] })
    for await (const row of result.rows()) if (row.id !== id) throw new Error('a wrong answer')
  }

  async large() {
    const result = await this.client.query(LARGE, { database: 'bank', timeoutMs: 120_000 })
    let [rows, characters] = [0, 0]
    for await (const { note } of result.rows()) {
      rows++
      characters += note.length
    }
    return { rows, characters }
  }

  close() {
    return this.client.close()
  }
}

async function singleMs(way) {
  const taken = []
  for (let query = 0; query < plan.single; query++) {
    const startedMs = performance.now()
    await way.one(randomId())
    taken.push(performance.now() - startedMs)
  }
  return median(taken)
}

async function perSecond(way) {
  let left = plan.together
  const startedMs = performance.now()
  await Promise.all(
    Array.from({ length: IN_FLIGHT }, async () => {
      while (left-- > 0) await way.one(randomId())
    }),
  )
  return (plan.together / (performance.now() - startedMs)) * 1000
}

async function megabytesPerSecond(way) {
  const startedMs = performance.now()
  const { rows, characters } = await way.large()
  if (rows !== plan.largeRows) throw new Error(`${rows} rows instead of ${plan.largeRows}`)
  return characters / (performance.now() - startedMs) / 1000
}

const server = await TestServer.create(['shared_buffers = 256MB', 'max_wal_size = 4GB'])
const opened = []
let bouncer = null
let mesh = null
async function stopAll() {
  await Promise.allSettled(opened.map((way) => way.close()))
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
  await server.sql(`CREATE TABLE accounts AS SELECT g AS id, 'owner ' || g AS owner, (g * 7.25)::float8 AS balance,
      timestamptz '2020-01-01' + g * interval '1 minute' AS opened FROM generate_series(1, ${ACCOUNTS}) g;
    ALTER TABLE accounts ADD PRIMARY KEY (id);
    CREATE TABLE large AS SELECT g AS id, 'owner ' || g AS owner, (g * 7.25)::float8 AS balance,
      timestamptz '2020-01-01' + g * interval '1 minute' AS opened, repeat(md5(g::text), 4) AS note FROM generate_series(1, ${plan.largeRows}) g`)
  await server.sql('VACUUM ANALYZE')
  bouncer = await TestBouncer.start(server, [
    'pool_mode = transaction',
    `default_pool_size = ${CONNECTIONS}`,
  ])
  mesh = await BenchMesh.create()
  const url = `postgres://mesh@/postgres?host=${server.folder}&port=${server.port}&connections=${CONNECTIONS}`
  const profile = flags.profile === undefined ? {} : { profile: flags.profile }
  const beside = await mesh.startWith('beside', [], { databases: { bank: url }, ...profile })
  const entry = await mesh.startWith('entry', [beside.seed], profile)
  await until('the nodes to see each other', () => entry.seesAlive(beside))
  for (const node of mesh.nodes) await node.drill(5)
  const ways = {
    pg: new Direct(server, CONNECTIONS),
    pgbouncer: new Direct(bouncer, IN_FLIGHT),
    local: new Mesh(await connect({ dataDir: beside.dataDir })),
    forwarded: new Mesh(await connect({ dataDir: entry.dataDir })),
  }
  opened.push(...Object.values(ways))
  const names = Object.keys(ways).filter((name) => flags.only?.split(',').includes(name) ?? true)
  const nodesOf = { local: [beside], forwarded: [beside, entry] }
  await until('the entry node to reach the database', () =>
    ways.forwarded.one(1).then(
      () => true,
      () => false,
    ),
  )
  const samples = Object.fromEntries(names.map((name) => [name, []]))
  const memory = hasProcessFigures
    ? mesh.nodes.map(({ name, pid }) => ({ name, watch: watchMemory(pid) }))
    : []
  for (let round = -1; round < rounds; round++) {
    const order = round % 2 === 0 ? names : names.toReversed()
    const sample = Object.fromEntries(names.map((name) => [name, {}]))
    for (const name of order) sample[name].p50Ms = await singleMs(ways[name])
    for (const name of order) {
      const cpu = () =>
        hasProcessFigures
          ? (nodesOf[name] ?? []).reduce((sum, { pid }) => sum + cpuSeconds(pid), 0)
          : 0
      const before = cpu()
      const own = process.cpuUsage()
      sample[name].perSecond = await perSecond(ways[name])
      const { user, system } = process.cpuUsage(own)
      sample[name].clientCpuUs = (user + system) / plan.together
      sample[name].nodeCpuUs = ((cpu() - before) / plan.together) * 1e6
    }
    for (const name of order) sample[name].largeMBps = await megabytesPerSecond(ways[name])
    // The first round is warm-up.
    if (round >= 0) for (const name of names) samples[name].push(sample[name])
  }
  figures.peakMB = Object.fromEntries(
    memory.map(({ name, watch }) => [name, Math.round(watch.peakBytes() / 1e6)]),
  )
  for (const { watch } of memory) watch.stop()
  for (const name of names)
    figures[name] = Object.fromEntries(
      Object.keys(samples[name][0]).map((key) => [key, median(samples[name].map((s) => s[key]))]),
    )
  /** The median of the rounds' ratios: what moves the machine moves both sides of a round. */
  const ratio = (key, name, other) =>
    samples[name] === undefined || samples[other] === undefined
      ? null
      : median(samples[name].map((sample, round) => sample[key] / samples[other][round][key]))
  figures.checks = [
    ['local: p50, 1 in flight, to PgBouncer', 'p50Ms', 'local', 'pgbouncer', 1.5],
    ['local: rate, 32 in flight, to PgBouncer', 'perSecond', 'local', 'pgbouncer', 0.75],
    ['forwarded: p50, 1 in flight, to PgBouncer', 'p50Ms', 'forwarded', 'pgbouncer', 3],
    ['forwarded: rate, 32 in flight, to PgBouncer', 'perSecond', 'forwarded', 'pgbouncer', 0.375],
    ['local: large result, to pg', 'largeMBps', 'local', 'pg', 0.8],
  ].flatMap(([what, key, name, other, target]) => {
    const value = ratio(key, name, other)
    if (value === null) return []
    return [{ what, value, target, isMet: key === 'p50Ms' ? value <= target : value >= target }]
  })
} finally {
  await stop()
}

const right = (count) => ['left', ...Array.from({ length: count }, () => 'right')]
const table = new Table({
  head: [
    'through',
    'p50, 1 in flight',
    `per second, ${IN_FLIGHT} in flight`,
    'CPU a query: client',
    'nodes',
    'large result',
  ],
  colAligns: right(5),
  style: { head: [], border: [] },
})
for (const name of ['pg', 'pgbouncer', 'local', 'forwarded']) {
  if (figures[name] === undefined) continue
  const { p50Ms, perSecond: rate, clientCpuUs, nodeCpuUs, largeMBps } = figures[name]
  table.push([
    name,
    `${p50Ms.toFixed(3)} ms`,
    Math.round(rate).toLocaleString('en'),
    `${Math.round(clientCpuUs)} µs`,
    nodeCpuUs === 0 ? '' : `${Math.round(nodeCpuUs)} µs`,
    `${Math.round(largeMBps)} MB/s`,
  ])
}
console.log(table.toString())
for (const [name, peakMB] of Object.entries(figures.peakMB))
  console.log(`peak memory of the node ${name}: ${peakMB} MB`)
for (const { what, value, target, isMet } of figures.checks)
  console.log(`${isMet ? 'met' : 'MISSED'}: ${what} ${value.toFixed(2)} × (target: ${target})`)
if (flags.json !== undefined)
  writeFileSync(flags.json, `${JSON.stringify({ rounds, ...figures }, null, 2)}\n`)
process.exit(flags.check && figures.checks.some(({ isMet }) => !isMet) ? 1 : 0)
