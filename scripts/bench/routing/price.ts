/**
 * How much of the possible saving does routing by price find? Each seed draws its own distances,
 * prices and kinds of statements. The same queries run twice, without and with prices. Learning is
 * part of the run: nodes start without any history.
 *
 * A planner knows all prices and distances and the true mean time and size of every statement, and
 * sends each to the cheapest copy within the bound. A clairvoyant also knows the chance by which
 * each single run differs from that mean, which no history can tell.
 */
import { createRandom, type Random } from '../../../src/base/core/random.ts'
import { GB_BYTES, pricePerGb, type Prices } from '../../../src/queries/routing/core/prices.ts'
import { quantileOf } from '../../sim/statistics.ts'
import { type Figures, milliseconds, percent, plain, type RoutingBench } from './bench.ts'
import { Clients, type Sample } from './clients.ts'
import { CpuBoundEngine, lognormal } from './engines.ts'
import { SimulatedMesh } from './simulated-mesh.ts'

export interface PricePlan {
  /** Why queries leave the nodes of the first datacenter, where the clients are. */
  readonly entry: 'no copy' | 'overloaded' | 'cheapest'
  readonly withinMs: number
  /** Median size of the results. */
  readonly bytes: number
  /** Scatter of time and size between runs of one statement. */
  readonly sigma: number
  /** The cheapest machines take this many times as long as the dearest. */
  readonly slowdown: number
  /** Demand as a part of the CPU of one datacenter. */
  readonly load: number
  readonly measuredMs: number
}

interface Datacenter {
  readonly datacenter: string
  readonly prices: Prices & { readonly perSecond: number }
  /** Round trip from the first datacenter. */
  readonly rttMs: number
  readonly slowdown: number
}

interface Query {
  readonly kind: number
  readonly sql: string
  readonly ms: number
  readonly bytes: number
}

const NODES_EACH = 2
const CORES = 4
const KINDS = 24
const MEAN_MS = 40
/** Slow start has ended by then. */
const SETTLED_MS = 70_000
const CPU_THRESHOLD = 0.8
const HOME = 'dc0'
const RESULTS = new Uint8Array(256 << 20)

function drawDatacenters(random: Random, { slowdown }: PricePlan): Datacenter[] {
  const between = (low: number, high: number): number => low + random() * (high - low)
  return [0, 3, 9, 15, 18, 42].map((rttMs, index) => {
    // The clients' datacenter and its neighbour are dear, or there would be little to save.
    const dearness = index < 2 ? between(0.6, 1) : random()
    const perGb = between(0.01, 0.09)
    return {
      datacenter: `dc${index}`,
      rttMs,
      slowdown: 1 + (slowdown - 1) * (1 - dearness),
      prices: {
        perSecond: 0.0001 + 0.0004 * dearness,
        perGb,
        perGbTo: random() < 0.3 ? [{ datacenter: HOME, perGb: perGb / 4 }] : [],
      },
    }
  })
}

/** A few kinds are frequent, and times and sizes span orders of magnitude. */
function drawQueries(random: Random, { bytes, sigma }: PricePlan, count: number): Query[] {
  const kinds = Array.from({ length: KINDS }, () => ({
    ms: lognormal(random, 1, 1),
    bytes: lognormal(random, bytes, 2),
  }))
  const drawn = Array.from({ length: count }, (_, id) => {
    const kind = Math.floor(KINDS * random() ** 2)
    const median = kinds[kind] as (typeof kinds)[number]
    return {
      kind,
      sql: `SELECT * FROM table${kind} WHERE id = ${id}`,
      ms: lognormal(random, median.ms, sigma),
      bytes: Math.min(RESULTS.length, Math.ceil(lognormal(random, median.bytes, sigma))),
    }
  })
  const scale = (MEAN_MS * count) / sum(drawn.map(({ ms }) => ms))
  return drawn.map((query) => ({ ...query, ms: query.ms * scale }))
}

function costOf({ ms, bytes }: Query, at: Datacenter): number {
  const perGb = pricePerGb(at, HOME) ?? 0
  return (at.prices.perSecond * ms * at.slowdown) / 1000 + (perGb * bytes) / GB_BYTES
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}

async function runMesh(plan: PricePlan, seed: number, hasPrices: boolean) {
  const random = createRandom(seed + 3_000)
  const datacenters = drawDatacenters(random, plan)
  const perSecond = (plan.load * NODES_EACH * CORES * 1000) / MEAN_MS
  const queries = drawQueries(random, plan, Math.ceil((perSecond * plan.measuredMs) / 500))
  const queryOf = (sql: string): Query => queries[Number(/\d+$/.exec(sql))] as Query
  const sites = datacenters.flatMap((site) => Array.from({ length: NODES_EACH }, () => site))
  const rttOf = new Map(datacenters.map(({ datacenter, rttMs }) => [datacenter, rttMs]))
  const mesh = new SimulatedMesh({
    seed,
    distanceMs: (a, b) =>
      Math.abs((rttOf.get(a.datacenter) ?? 0) - (rttOf.get(b.datacenter) ?? 0)) / 2,
    nodes: sites.map(({ datacenter, prices, slowdown }) => ({
      site: { datacenter, rack: 'default' },
      ...(hasPrices && { prices }),
      createEngine:
        datacenter === HOME && plan.entry === 'no copy'
          ? null
          : (time) => {
              const engine = new CpuBoundEngine(time, (_, sql) => queryOf(sql).ms * slowdown, CORES)
              engine.resultOf = (sql) => RESULTS.subarray(0, queryOf(sql).bytes)
              return engine
            },
    })),
  })
  const entries = mesh.nodes.slice(0, NODES_EACH)
  if (plan.entry === 'overloaded')
    mesh.time.setTimer(SETTLED_MS - 10_000, () => {
      for (const entry of entries) entry.drill(95, 10_000_000)
    })
  const clients = new Clients(mesh, {
    hints: { withinMs: plan.withinMs, cheapest: plan.entry === 'cheapest' },
    sqlOf: (id) => (queries[id] as Query).sql,
  })
  const untilMs = SETTLED_MS + plan.measuredMs
  clients.open({ entries, perSecond, fromMs: SETTLED_MS, untilMs, random })
  let overloaded = 0
  for (let atMs = SETTLED_MS; atMs <= untilMs + 10_000; atMs += 1_000) {
    await mesh.time.runUntil(atMs)
    overloaded += mesh.nodes.slice(NODES_EACH).filter(({ monitor }) => monitor.overloaded).length
  }
  const siteOf = new Map(mesh.nodes.map(({ peerId }, index) => [peerId, sites[index]]))
  const runs = clients.samples.flatMap((sample): Array<Run & Sample> => {
    const at = siteOf.get(sample.peerId ?? '')
    return at === undefined ? [] : [{ ...sample, query: queries[sample.id] as Query, at }]
  })
  return { datacenters, runs, overloaded, errors: clients.samples.length - runs.length }
}

interface Run {
  readonly query: Query
  readonly at: Datacenter
}

/**
 * Returns what the planner saves. It fills no datacenter beyond the CPU threshold, and gives its
 * time to the moves that save most per millisecond.
 */
function plannedSaving(runs: readonly Run[], near: readonly Datacenter[], plan: PricePlan): number {
  const roomMs = new Map(
    near.map((at) => [at, CPU_THRESHOLD * NODES_EACH * CORES * plan.measuredMs]),
  )
  const moves = runs.flatMap((run) =>
    near.map((to) => ({ run, to, saving: costOf(run.query, run.at) - costOf(run.query, to) })),
  )
  moves.sort((a, b) => b.saving / b.run.query.ms - a.saving / a.run.query.ms)
  const placed = new Set<Run>()
  let saved = 0
  for (const { run, to, saving } of moves) {
    const leftMs = (roomMs.get(to) ?? 0) - run.query.ms * to.slowdown
    if (saving < 0 || placed.has(run) || leftMs < 0) continue
    placed.add(run)
    roomMs.set(to, leftMs)
    saved += saving
  }
  return saved
}

/** Gives each run the mean time and size of its kind. */
function withMeans(runs: readonly Run[]): Run[] {
  return Array.from({ length: KINDS }).flatMap((_, kind) => {
    const alike = runs.filter(({ query }) => query.kind === kind)
    const ms = sum(alike.map(({ query }) => query.ms)) / alike.length
    const bytes = sum(alike.map(({ query }) => query.bytes)) / alike.length
    return alike.map(({ query, at }) => ({ at, query: { ...query, ms, bytes } }))
  })
}

export async function runPrice(plan: PricePlan, seed: number): Promise<Figures> {
  const [without, priced] = [await runMesh(plan, seed, false), await runMesh(plan, seed, true)]
  const healthy = without.datacenters.slice(plan.entry === 'cheapest' ? 0 : 1)
  const farthestMs = (healthy[0]?.rttMs ?? 0) + plan.withinMs
  const near = healthy.filter(({ rttMs }) => rttMs <= farthestMs)
  const [before = 0, after = 0] = [without, priced].map(({ runs }) =>
    sum(runs.map(({ query, at }) => costOf(query, at))),
  )
  const possible = plannedSaving(withMeans(without.runs), near, plan)
  // Less than 1 % of the bill is nothing to find: the run then must only not lose as much.
  const foundOf = (saving: number): number =>
    saving > 0.01 * before ? (before - after) / saving : Number(after < 1.01 * before)
  const [p99BeforeMs = 0, p99Ms = 0] = [without, priced].map(({ runs }) =>
    quantileOf(
      runs.map(({ tookMs }) => tookMs),
      0.99,
    ),
  )
  return {
    possible: possible / before,
    saved: (before - after) / before,
    found: foundOf(possible),
    foundOfClairvoyant: foundOf(plannedSaving(without.runs, near, plan)),
    claimed: sum(priced.runs.map(({ expectedSaving }) => expectedSaving)) / before,
    beyond: priced.runs.filter(({ at }) => at.rttMs > farthestMs).length,
    overloaded: priced.overloaded - without.overloaded,
    p99BeforeMs,
    p99Ms,
    errors: priced.errors,
  }
}

export const USUAL_PLAN: PricePlan = {
  entry: 'cheapest',
  withinMs: 20,
  bytes: 100_000,
  sigma: 0.5,
  slowdown: 1,
  load: 0.3,
  measuredMs: 60_000,
}

const PLANS: Readonly<Record<string, Partial<PricePlan>>> = {
  'entry without a copy': { entry: 'no copy' },
  'overloaded entry': { entry: 'overloaded' },
  'cheapest, within 20 ms': {},
  'cheapest, within 12 ms': { withinMs: 12 },
  'cheapest, within 50 ms': { withinMs: 50 },
  'cheapest, small results': { bytes: 2_000 },
  'no copy, large results': { entry: 'no copy', bytes: 2_000_000 },
  'no copy, runs scatter widely': { entry: 'no copy', sigma: 1 },
}

/** Nodes measure only the machines that they use, and keep a margin to the CPU threshold. */
const HARD_PLANS: typeof PLANS = {
  'cheapest, cheap machines slower': { slowdown: 2 },
  'cheapest, more than the cheapest can take': { load: 1.3, bytes: 2_000 },
}

const TARGET = 0.9

export const price: RoutingBench = {
  summary: `Six datacenters of ${NODES_EACH} nodes, up to 42 ms away, with prices drawn for each seed; ${KINDS} kinds of statements for a minute.\nSavings are parts of the bill without prices. "claimed" sums the savings in the route reports.`,
  columns: [
    { figure: 'possible', title: 'planner saves', show: percent(1) },
    { figure: 'saved', title: 'saved', show: percent(1) },
    { figure: 'foundOfClairvoyant', title: 'of clairvoyant', show: percent(1) },
    { figure: 'claimed', title: 'claimed', show: percent(1) },
    { figure: 'beyond', title: 'beyond bound', show: plain(0) },
    { figure: 'overloaded', title: 'more overload, s', show: plain(0) },
    { figure: 'p99BeforeMs', title: 'p99 without', show: milliseconds },
    { figure: 'p99Ms', title: 'p99', show: milliseconds },
    { figure: 'errors', title: 'errors', show: plain(0) },
  ],
  configurations: (isShort) =>
    Object.entries({ ...PLANS, ...HARD_PLANS }).map(([name, plan]) => ({
      name,
      run: (seed) =>
        runPrice({ ...USUAL_PLAN, ...plan, ...(isShort && { measuredMs: 30_000 }) }, seed),
    })),
  verdicts: (figures) =>
    [...figures].flatMap(([configuration, { found = NaN, errors = 0, overloaded = NaN }]) => [
      {
        configuration,
        target: `at least ${100 * TARGET} % of the planner's saving`,
        measured: found,
        bound: { atLeast: TARGET },
        show: percent(1),
        isRequired: configuration in PLANS,
      },
      {
        configuration,
        target: 'no errors, no more overload',
        measured: errors + Math.max(0, overloaded),
        bound: { atMost: 0 },
        show: plain(0),
        isRequired: true,
      },
    ]),
}
