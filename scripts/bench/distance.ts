/**
 * The time of a page of 20 reads with a near copy and a far primary. On PostgreSQL it is a multiple
 * of that on a direct connection to the primary, and on DuckDB a number of round trips.
 */
import { setTimeout as delay } from 'node:timers/promises'
import pg from 'pg'
import { SETTLED_AFTER_MS } from '../../src/base/process/heap-growth.ts'
import { connect } from '../../src/index.ts'
import { collect } from '../../test/support/collect.ts'
import { FarNodes, FarServers } from '../../test/support/processes/far-servers.ts'
import { until } from '../../test/support/processes/nodes.ts'
import { readFlags } from '../flags.ts'
import { median } from '../lab/figures.ts'
import { judgeRounds } from './rounds.ts'
import { judge, report, type Verdict } from './verdict.ts'

type Work = () => Promise<unknown>

/** The ports for clients at the application's node, and at the site of the primary. */
interface Ports {
  readonly here: number
  readonly elsewhere: number
  readonly dataDir: string
}

/**
 * `baseline` is the worst published figure of such rows. Where that consists of local work, it
 * depends on the machine, and the target guards instead.
 */
interface Limits {
  readonly target: number
  readonly baseline?: number
}

interface PostgresLayout {
  readonly roundTripMs: number
  readonly settings: string
  readonly limits: Limits
  /** Each server has a node beside it. Otherwise one node lists both. */
  readonly hasTwoNodes?: boolean
}

const ROUNDS = 3
/** A round repeats its work for this long, so that short pages meet writes too. */
const ROUND_MS = 400
const WARM_UP_MS = 3_000
const READS = 20
const COOKIE_VISITS = 15
const REGIONS_MS = 70
const WRITE_EVERY_MS = 100
const ZONES: Limits = { target: 1.2, baseline: 1.22 }
const REGIONS: Limits = { target: 1.1, baseline: 1.02 }
const WRITE: Limits = { target: 1.5, baseline: 1.2 }
/** The library sends its commit to a listed server in a round trip of its own. */
const LISTED_WRITE: Limits = { ...WRITE, baseline: 2.1 }
const SCHEMA = 'CREATE TABLE visits AS SELECT 0 AS n; CREATE TABLE others AS SELECT 0 AS n'
const RECIPE: PostgresLayout = {
  roundTripMs: REGIONS_MS,
  settings: ',consistency=node,transactionReads=session',
  limits: { target: 0.1 },
}
const LAYOUTS: Readonly<Record<string, (name: string) => Promise<void>>> = {
  zones: (name) => onPostgres(name, { roundTripMs: 2, settings: '', limits: ZONES }),
  regions: (name) => onPostgres(name, { roundTripMs: REGIONS_MS, settings: '', limits: REGIONS }),
  recipe: (name) => onPostgres(name, RECIPE),
  beside: (name) => onPostgres(name, { ...RECIPE, hasTwoNodes: true }),
  cookie: withCookie,
  follower: onDuckDb,
}
const usage = `npm run bench -- distance [flags]

Measures a page of ${READS} reads with a far primary and a near copy. Needs a quiet machine.

  --only LAYOUT,…    zones, regions: a node lists a PostgreSQL primary and its replica
                     recipe: regions with ${RECIPE.settings.slice(1)}
                     beside: the recipe with a node beside each server
                     cookie: a user alternates between a node in each region
                     follower: a DuckDB primary and its follower
  --checkout FOLDER  run the nodes of another built checkout, with default settings only
  --check            exit with 1 on a loss to a published ratio, or if a read is stale`

const { values: flags } = readFlags(usage, {
  options: {
    only: { type: 'string' },
    checkout: { type: 'string' },
    check: { type: 'boolean', default: false },
  },
})
let staleReads = 0
/** Ends what the running layout has started. */
const closers: Work[] = []

function judgeRow(row: string, figure: number, unit: string, limits: Limits, ms: number): Verdict {
  const name = `${row} (${ms.toFixed(1)} ms), ${unit}`
  const { text, isLoss } = judge(name, figure, { better: 'lower', ...limits })
  return { text, isLoss: limits.baseline === undefined ? figure > limits.target : isLoss }
}

async function roundMs(work: Work, forMs = ROUND_MS): Promise<number> {
  const startedMs = performance.now()
  let times = 0
  for (; performance.now() - startedMs < forMs; times++) await work()
  return (performance.now() - startedMs) / times
}

/**
 * Waits for a node's first garbage collection, which discards its optimized code. Then runs work
 * until the parser or engine has started, and the code is optimized again.
 */
async function warmUp(work: Work): Promise<void> {
  await delay(SETTLED_AFTER_MS + 1_000)
  await roundMs(work, WARM_UP_MS)
}

/** Reports the time of work as a multiple of the unit's time, such as a direct connection's. */
async function measure(
  row: string,
  limits: Limits,
  unit: { readonly name: string; readonly ms: () => Promise<number> },
  work: Work,
): Promise<void> {
  const verdicts = await judgeRounds(
    { unitMs: unit.ms, ms: () => roundMs(work) },
    ROUNDS,
    (all) => {
      const figure = median(all.map(({ ms, unitMs }) => ms / unitMs))
      return [judgeRow(row, figure, unit.name, limits, median(all.map(({ ms }) => ms)))]
    },
  )
  for (const verdict of verdicts) report(verdict, flags)
}

async function compare(row: string, limits: Limits, direct: Work, atNode: Work): Promise<void> {
  // Where the node is many times faster, one direct round is exact enough.
  const knownMs = limits.target < 1 ? await roundMs(direct) : undefined
  const ms = async (): Promise<number> => knownMs ?? (await roundMs(direct))
  await measure(row, limits, { name: '× direct', ms }, atNode)
}

function countTrips(row: string, limits: Limits, work: Work): Promise<void> {
  return measure(row, limits, { name: 'round trips', ms: () => Promise.resolve(REGIONS_MS) }, work)
}

async function clientAt(port: number, database = 'postgres'): Promise<pg.Client> {
  const client = new pg.Client(`postgres://mesh@127.0.0.1:${port}/${database}`)
  await client.connect()
  closers.push(() => client.end())
  return client
}

/** `written` returns the last count that a read must see. */
async function page(client: pg.Client, begins: boolean, written = (): number => 0): Promise<void> {
  if (begins) await client.query('BEGIN')
  for (let reads = 0; reads < READS; reads++) {
    const { rowCount } = await client.query('SELECT n FROM visits WHERE n >= $1', [written()])
    if (rowCount === 0) staleReads++
  }
  if (begins) await client.query('COMMIT')
}

async function write(client: pg.Client, table = 'visits'): Promise<number> {
  const { rows } = await client.query<{ n: number }>(`UPDATE ${table} SET n = n + 1 RETURNING n`)
  return rows[0]?.n ?? 0
}

/** Runs work beside steady writes. It gets a function that returns the last written count. */
async function besideWrites(
  writer: pg.Client | null,
  table: string,
  work: (written: () => number) => Promise<void>,
): Promise<void> {
  const writes = { areOn: true, last: 0 }
  const keepWriting = async (): Promise<void> => {
    while (writer !== null && writes.areOn) {
      const due = delay(WRITE_EVERY_MS)
      writes.last = await write(writer, table)
      await due
    }
  }
  await Promise.all([keepWriting(), work(() => writes.last).finally(() => (writes.areOn = false))])
}

async function startNodes(servers: FarServers, layout: PostgresLayout): Promise<Ports> {
  const { roundTripMs, settings, hasTwoNodes = false } = layout
  const elsewhere = servers.primary.port
  if (!hasTwoNodes) {
    const { node, port } = await servers.startNode(settings, flags.checkout)
    return { here: port, elsewhere, dataDir: node.dataDir }
  }
  const nodes = await FarNodes.create(roundTripMs)
  closers.push(() => nodes.remove())
  const serving = (port: number): string =>
    `postgres=postgres://mesh@127.0.0.1:${port}/postgres?sslmode=disable`
  await nodes.start(['--db', serving(elsewhere)])
  const { node, port } = await nodes.start(['--db', serving(servers.replica.port) + settings])
  return { here: port, elsewhere, dataDir: node.dataDir }
}

async function onPostgres(name: string, layout: PostgresLayout): Promise<void> {
  const isDefault = layout.settings === ''
  if (flags.checkout !== undefined && !isDefault) return
  const servers = await FarServers.create(layout.roundTripMs, SCHEMA)
  closers.push(() => servers.remove())
  const { here, elsewhere, dataDir } = await startNodes(servers, layout)
  const [direct, reader] = [await clientAt(servers.farPort), await clientAt(here)]
  const writers = { none: null, here: await clientAt(here), elsewhere: await clientAt(elsewhere) }
  await warmUp(() => Promise.all([page(reader, false), write(writers.here)]))
  for (const begins of [false, true])
    for (const [place, writer] of Object.entries(writers))
      await besideWrites(writer, 'visits', (written) =>
        compare(
          `${name}, ${begins ? 'BEGIN' : 'plain'}, writes: ${place}`,
          layout.limits,
          () => page(direct, begins),
          () => page(reader, begins, isDefault || place === 'here' ? written : undefined),
        ),
      )
  await compare(
    `${name}, a write`,
    WRITE,
    () => write(direct),
    () => write(writers.here),
  )
  if (layout.roundTripMs !== REGIONS_MS) return
  const library = await connect({ dataDir })
  closers.push(() => library.close())
  const update = async (): Promise<unknown> =>
    await collect(await library.query('UPDATE others SET n = n + 1', { database: 'postgres' }))
  await Promise.all([update(), update(), update()])
  await countTrips(
    `${name}, a write of the library`,
    layout.hasTwoNodes ? WRITE : LISTED_WRITE,
    update,
  )
}

/** Each write goes through one node, and its position at once to a page at the other. */
async function withCookie(name: string): Promise<void> {
  if (flags.checkout !== undefined) return
  const servers = await FarServers.create(REGIONS_MS, SCHEMA)
  closers.push(() => servers.remove())
  const direct = await clientAt(servers.farPort)
  const far = await clientAt((await servers.startNode(RECIPE.settings)).port)
  const near = await clientAt((await servers.startNodeAtPrimary(RECIPE.settings)).port)
  const visitMs = async (
    writer: pg.Client,
    reader: pg.Client,
    begins: boolean,
  ): Promise<number> => {
    const written = await write(writer)
    const { rows } = await writer.query<Record<string, string>>('SHOW reedbase.position')
    const startedMs = performance.now()
    await reader.query("SELECT set_config('reedbase.after', $1, true)", [
      rows[0]?.['reedbase.position'],
    ])
    await page(reader, begins, () => written)
    return performance.now() - startedMs
  }
  await warmUp(() => page(far, false))
  for (const begins of [false, true]) {
    const times: number[] = []
    while (times.length < COOKIE_VISITS) {
      times.push(await visitMs(near, far, begins))
      await visitMs(far, near, begins)
    }
    const ratio = median(times) / (await roundMs(() => page(direct, begins)))
    const row = `${name}, ${begins ? 'BEGIN' : 'plain'}`
    report(judgeRow(row, ratio, '× direct', RECIPE.limits, median(times)), flags)
  }
}

async function onDuckDb(name: string): Promise<void> {
  const nodes = await FarNodes.create(REGIONS_MS)
  closers.push(() => nodes.remove())
  const far = await nodes.start([], flags.checkout)
  await far.node.json(['db:create', 'shop'])
  const elsewhere = await clientAt(far.port, 'shop')
  await elsewhere.query(SCHEMA)
  const { node, port } = await nodes.start(['--follow', 'shop,consistency=node'], flags.checkout)
  const localRead = ['db:query', 'shop', '/*+ rdb: local-only */ FROM others']
  await until('the copy', async () => (await node.rdb(localRead)).code === 0)
  const [reader, here] = [await clientAt(port, 'shop'), await clientAt(port, 'shop')]
  await warmUp(() => Promise.all([page(reader, false), write(here)]))
  const rows = [
    ['none', null, 'others'],
    ['here, another table', here, 'others'],
    ['here, same table', here, 'visits'],
    ['elsewhere, another table', elsewhere, 'others'],
    ['elsewhere, same table', elsewhere, 'visits'],
  ] as const
  for (const begins of [false, true])
    for (const [place, writer, table] of rows)
      await besideWrites(writer, table, (written) =>
        countTrips(
          `${name}, ${begins ? 'BEGIN' : 'plain'}, writes: ${place}`,
          { target: table === 'visits' ? 6 : 3 },
          () => page(reader, begins, writer === here && table === 'visits' ? written : undefined),
        ),
      )
  await countTrips(`${name}, a write`, WRITE, () => write(here))
}

const names = flags.only?.split(',') ?? Object.keys(LAYOUTS)
if (names.some((name) => !Object.hasOwn(LAYOUTS, name))) {
  console.error(`--only ${flags.only} names an unknown layout.\n\n${usage}`)
  process.exit(2)
}
for (const name of names) {
  try {
    await LAYOUTS[name]?.(name)
  } finally {
    for (const close of closers.splice(0).reverse()) await close()
  }
}
report({ text: `stale reads: ${staleReads}`, isLoss: staleReads > 0 }, flags)
