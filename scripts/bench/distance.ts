/**
 * The time of a page of 20 reads with a near copy and a far primary. On PostgreSQL it is a multiple
 * of that on a direct connection to the primary, and on DuckDB a number of round trips.
 */
import { setTimeout as delay } from 'node:timers/promises'
import pg from 'pg'
import { connect } from '../../src/index.ts'
import { collect } from '../../test/support/collect.ts'
import { FarNodes, FarServers } from '../../test/support/processes/far-servers.ts'
import { until } from '../../test/support/processes/nodes.ts'
import { readFlags } from '../flags.ts'
import { median } from '../lab/figures.ts'

type Work = () => Promise<unknown>

/** The ports for clients at the application's node, and at the site of the primary. */
interface Ports {
  readonly here: number
  readonly elsewhere: number
  readonly dataDir: string
}

interface PostgresLayout {
  readonly roundTripMs: number
  readonly settings: string
  readonly ratioMax: number
  /** Each server has a node beside it. Otherwise one node lists both. */
  readonly hasTwoNodes?: boolean
}

const ROUNDS = 3
/** A round repeats its work for this long, so that short pages meet writes too. */
const ROUND_MS = 400
/** The first reads pay for starting the parser and compiling the node's code. */
const WARM_UP_MS = 3_000
const READS = 20
const REGIONS_MS = 70
const WRITE_EVERY_MS = 100
const WRITE_TRIPS_MAX = 1.5
const SCHEMA = 'CREATE TABLE visits AS SELECT 0 AS n; CREATE TABLE others AS SELECT 0 AS n'
const RECIPE: PostgresLayout = {
  roundTripMs: REGIONS_MS,
  settings: ',consistency=node,transactionReads=session',
  ratioMax: 0.1,
}
const LAYOUTS: Readonly<Record<string, (name: string) => Promise<void>>> = {
  zones: (name) => onPostgres(name, { roundTripMs: 2, settings: '', ratioMax: 1.2 }),
  regions: (name) => onPostgres(name, { roundTripMs: REGIONS_MS, settings: '', ratioMax: 1.1 }),
  recipe: (name) => onPostgres(name, RECIPE),
  beside: (name) => onPostgres(name, { ...RECIPE, hasTwoNodes: true }),
  follower: onDuckDb,
}
const usage = `npm run bench -- distance [flags]

Measures a page of ${READS} reads with a far primary and a near copy. Needs a quiet machine.

  --only LAYOUT,…    zones, regions: a node lists a PostgreSQL primary and its replica
                     recipe: regions with ${RECIPE.settings.slice(1)}
                     beside: the recipe with a node beside each server
                     follower: a DuckDB primary and its follower
  --checkout FOLDER  run the nodes of another built checkout, with default settings only
  --check            exit with 1 if a target is missed, or a read lacks a write that it must see`

const { values: flags } = readFlags(usage, {
  options: {
    only: { type: 'string' },
    checkout: { type: 'string' },
    check: { type: 'boolean', default: false },
  },
})
const missed: string[] = []
/** Ends what the running layout has started. */
const closers: Work[] = []

function report(row: string, figure: number, unit: string, most: number, ms: number): void {
  if (figure > most) missed.push(row)
  const target = `${figure.toFixed(2)} ${unit} (at most ${most})`
  console.log(`${row.padEnd(50)} ${target}, ${ms.toFixed(1)} ms`)
}

async function roundMs(work: Work, forMs = ROUND_MS): Promise<number> {
  const startedMs = performance.now()
  let times = 0
  for (; performance.now() - startedMs < forMs; times++) await work()
  return (performance.now() - startedMs) / times
}

/** Rounds on a direct connection and at the node alternate, because the machine's speed drifts. */
async function compare(row: string, most: number, direct: Work, atNode: Work): Promise<void> {
  const rounds: Array<{ directMs: number; ms: number }> = []
  while (rounds.length < ROUNDS) {
    // Where the node is many times faster, one direct round is exact enough.
    const knownMs = most < 1 ? rounds[0]?.directMs : undefined
    rounds.push({ directMs: knownMs ?? (await roundMs(direct)), ms: await roundMs(atNode) })
  }
  const ratio = median(rounds.map(({ ms, directMs }) => ms / directMs))
  report(row, ratio, '× direct', most, median(rounds.map(({ ms }) => ms)))
}

async function countTrips(row: string, most: number, work: Work): Promise<void> {
  const rounds: number[] = []
  while (rounds.length < ROUNDS) rounds.push(await roundMs(work))
  report(row, median(rounds) / REGIONS_MS, 'round trips', most, median(rounds))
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
    if (rowCount === 0) missed.push('a stale read')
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
  await roundMs(() => Promise.all([page(reader, false), write(writers.here)]), WARM_UP_MS)
  for (const begins of [false, true])
    for (const [place, writer] of Object.entries(writers))
      await besideWrites(writer, 'visits', (written) =>
        compare(
          `${name}, ${begins ? 'BEGIN' : 'plain'}, writes: ${place}`,
          layout.ratioMax,
          () => page(direct, begins),
          () => page(reader, begins, isDefault || place === 'here' ? written : undefined),
        ),
      )
  await compare(
    `${name}, a write`,
    WRITE_TRIPS_MAX,
    () => write(direct),
    () => write(writers.here),
  )
  if (layout.roundTripMs !== REGIONS_MS) return
  const library = await connect({ dataDir })
  closers.push(() => library.close())
  const update = async (): Promise<unknown> =>
    await collect(await library.query('UPDATE others SET n = n + 1', { database: 'postgres' }))
  await Promise.all([update(), update(), update()])
  await countTrips(`${name}, a write of the library`, WRITE_TRIPS_MAX, update)
}

async function onDuckDb(name: string): Promise<void> {
  const nodes = await FarNodes.create(REGIONS_MS)
  closers.push(() => nodes.remove())
  const far = await nodes.start([], flags.checkout)
  await far.node.json(['db:create', 'shop'])
  const elsewhere = await clientAt(far.port, 'shop')
  await elsewhere.query(SCHEMA)
  const { node, port } = await nodes.start(['--follow', 'shop'], flags.checkout)
  const localRead = ['db:query', 'shop', '/*+ rdb: local-only */ FROM others']
  await until('the copy', async () => (await node.rdb(localRead)).code === 0)
  const [reader, here] = [await clientAt(port, 'shop'), await clientAt(port, 'shop')]
  // The first pages pay for starting the engine and compiling the node's code.
  for (let pages = 0; pages < 10; pages++) await Promise.all([page(reader, false), write(here)])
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
          table === 'visits' ? 6 : 3,
          () => page(reader, begins, writer === here && table === 'visits' ? written : undefined),
        ),
      )
  await countTrips(`${name}, a write`, WRITE_TRIPS_MAX, () => write(here))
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
console.log(`Missed: ${[...new Set(missed)].join('; ') || 'nothing'}`)
process.exitCode = flags.check && missed.length > 0 ? 1 : 0
