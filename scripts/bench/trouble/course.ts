/** Plays one round of events. Each round has a new site, whose nodes remember no trouble. */
import { createRandom, type Random, randomInteger } from '../../../src/base/core/random.ts'
import { defer, undoAll } from '../overload/cleanup.ts'
import { offerDuring } from '../spike/arrivals.ts'
import { interrupt, pause } from '../spike/interrupt.ts'
import { tell } from '../spike/progress.ts'
import { HOLD_MS, secondsUntil, type Span } from '../spike/samples.ts'
import type { Engine } from '../spike/site.ts'
import { CONNECTIONS, DUCKDB_ROWS_RATIO, type Range } from '../spike/ways.ts'
import { Clients, isThroughNode, type Way } from './clients.ts'
import {
  type Crowd,
  type EventName,
  EVENTS,
  happensOn,
  isCrowd,
  type Scene,
  type Trouble,
} from './events.ts'
import { figuresOf, NOTICE_MS, type Row, type Trace } from './figures.ts'
import { linesSince, type LogLine } from './logs.ts'
import { COPIES, type CopyName, SALES, startSite } from './site.ts'
import { drawSeconds } from './tables.ts'

/** Each way's calm rate, as a multiple of what one copy can answer. DuckDB has no quota. */
const CALM_LOAD = { postgres: 1 / 7, duckdb: 1 / 14 } as const
const CALM_MS = 10_000
const LEAD_MS = 1_500
/** The start of the nodes counts as an overload for a while. */
const FIRST_REST_MS_MAX = 30_000
/** The reads of a way are back when the sick copy answers this share of them. */
const [BESIDE_SHARE, APP_SHARE] = [0.8, 0.2]
const WARM_UP_READS = 4
const CAPACITY_MS = 2_000
const CAPACITY_CLIENTS = 3
const WRITE_EVERY_MS = 500
const POLL_MS = 250

export interface Plan {
  readonly ways: readonly Way[]
  readonly events: readonly EventName[]
  readonly eventMs: number
  readonly restMsMax: number
  /** The rows that a read sums on PostgreSQL. */
  readonly rows: number
  readonly cores: number
  readonly showsSeconds: boolean
}

/** The results of one build. */
export interface Results {
  readonly checkout: string
  readonly rows: Row[]
  readonly logs: Array<{ readonly title: string; readonly lines: readonly LogLine[] }>
}

interface Stage extends Scene, Plan {
  /** The reads a second of each way, outside a crowd. */
  readonly calmRate: number
  readonly seed: number
}

/** Reads that one way offers. */
interface Offer {
  readonly way: Way
  readonly perSecond: number
  readonly rows: number
  readonly read: (range: Range) => Promise<CopyName>
}

type Traces = ReadonlyMap<Way, Trace>
type Outcome = Span & { readonly traces: Traces }

/** Adds to `results` as it goes, so that the figures outlast a failure. */
export async function playRound(
  engine: Engine,
  round: number,
  plan: Plan,
  results: Results,
): Promise<void> {
  const events = plan.events.filter((event) => happensOn(engine, event))
  if (events.length === 0) return
  try {
    const stage = { ...(await prepare(engine, results.checkout, plan)), seed: round }
    const calm = await offer(stage, calmOffers(stage), () => timed(CALM_MS))
    addFigures(results.rows, stage, 'calm', calm)
    for (const name of events) {
      const [event, title] = [EVENTS[name], `${engine} ${name}, round ${round}`]
      tell(title)
      await stage.clients.leaveHaproxy()
      const outcomes = isCrowd(event)
        ? await playCrowd(stage, event)
        : [await playTrouble(stage, event)]
      for (const outcome of outcomes) addFigures(results.rows, stage, name, outcome)
      const lines = await linesSince(stage.site, (outcomes[0] as Outcome).fromMs)
      results.logs.push({ title, lines })
    }
  } finally {
    await undoAll()
  }
}

async function prepare(engine: Engine, checkout: string, plan: Plan): Promise<Stage> {
  tell(`${engine}: starting three copies and four nodes of ${checkout}`)
  const ways = plan.ways.filter((way) => engine === 'postgres' || way !== 'haproxy')
  const site = await startSite(engine, checkout, ways.includes('haproxy'))
  const clients = new Clients(site)
  defer(() => clients.close())
  const writes = setInterval(() => {
    clients
      .admin('primary')
      .query('INSERT INTO events VALUES (1)')
      .catch((error: unknown) => tell(`warning: a write failed: ${String(error)}`))
  }, WRITE_EVERY_MS)
  defer(() => Promise.resolve(clearInterval(writes)))
  const cold: Stage = { ...plan, ways, site, clients, calmRate: 0, seed: 0 }
  await warmUp(cold)
  for (const { host } of Object.values(site.servers ?? {})) host.limit(plan.cores)
  const capacity = await measureCapacity(cold, plan.rows)
  tell(`${engine}: a copy answers ${capacity.toFixed(0)} reads a second`)
  const stage = { ...cold, calmRate: CALM_LOAD[engine] * capacity }
  await rest({ ...stage, restMsMax: FIRST_REST_MS_MAX })
  return stage
}

async function playTrouble(stage: Stage, trouble: Trouble): Promise<Outcome> {
  return await offer(stage, calmOffers(stage), async (traces) => {
    await pause(LEAD_MS)
    await using undo = new AsyncDisposableStack()
    await trouble[stage.site.engine]?.(stage, undo)
    const span = await timed(stage.eventMs)
    await undo.disposeAsync()
    await untilBack(stage, traces)
    return span
  })
}

async function playCrowd(stage: Stage, { load, size }: Crowd): Promise<Outcome[]> {
  const { clients, eventMs } = stage
  const rows = Math.ceil(size * stage.rows)
  const perSecond = load * (await measureCapacity(stage, rows))
  const isFlood = load > COPIES.length
  let turn = 0
  const evenly: Offer['read'] = (range) =>
    clients.readAt(COPIES[turn++ % COPIES.length] as CopyName, range)
  const outcomes: Outcome[] = []
  for (const calm of calmOffers(stage)) {
    const read = isFlood && calm.way === 'direct' ? evenly : calm.read
    // A way that is neither judged nor the flood's baseline gets half of the time.
    const isBrief = !isThroughNode(calm.way) && read !== evenly
    const forMs = isBrief ? (NOTICE_MS + eventMs) / 2 : eventMs
    outcomes.push(await offer(stage, [{ ...calm, perSecond, rows, read }], () => timed(forMs)))
  }
  await rest(stage)
  return outcomes
}

async function rest(stage: Stage): Promise<void> {
  await offer(stage, calmOffers(stage), async (traces) => {
    await untilBack(stage, traces)
    return await timed(0)
  })
}

/** Waits until the nodes use the sick copy again, so that the next event can harm them. */
async function untilBack({ restMsMax }: Stage, traces: Traces): Promise<void> {
  const fromMs = performance.now()
  const away = new Map([...traces].filter(([way]) => isThroughNode(way)))
  while (away.size > 0 && performance.now() - fromMs < restMsMax) {
    await pause(POLL_MS)
    const span = { fromMs, toMs: performance.now() - HOLD_MS }
    for (const [way, { samples }] of away) {
      const seconds = secondsUntil(samples, span, 'home', way === 'app' ? APP_SHARE : BESIDE_SHARE)
      if (seconds === Infinity) continue
      tell(`  ${way}: reads are back after ${seconds.toFixed(1)} s`)
      away.delete(way)
    }
  }
  for (const way of away.keys()) tell(`  ${way}: reads are not back after ${restMsMax / 1000} s`)
}

/** Offers reads while `work` runs, and waits for their answers. */
async function offer(
  stage: Stage,
  offers: readonly Offer[],
  work: (traces: Traces) => Promise<Span>,
  traces = new Map<Way, Trace>(),
): Promise<Outcome> {
  const [first, ...others] = offers
  if (first === undefined) return { ...(await work(traces)), traces }
  const trace: Trace = { samples: [], answers: [] }
  traces.set(first.way, trace)
  const stream = {
    perSecond: first.perSecond,
    // With one seed, the reads of all ways would arrive at the same moments.
    seed: 10 * stage.seed + others.length,
    drawRange: (random: Random) => drawRange(stage, first.rows, random),
    read: async (range: Range): Promise<boolean> => {
      const sentMs = performance.now()
      const copy = await first.read(range)
      trace.answers.push({ sentMs, copy })
      return copy !== 'sick'
    },
  }
  const { result, answered } = await offerDuring(stream, trace.samples, () =>
    offer(stage, others, work, traces),
  )
  await answered
  interrupt.throwIfAborted()
  return result
}

function calmOffers({ ways, clients, calmRate, rows }: Stage): Offer[] {
  return ways.map((way) => ({
    way,
    perSecond: calmRate,
    rows,
    read: (range) => clients.read(way, range),
  }))
}

function addFigures(rows: Row[], stage: Stage, event: Row['event'], outcome: Outcome): void {
  const { engine } = stage.site
  for (const [way, trace] of outcome.traces) {
    let row = rows.find((one) => one.engine === engine && one.event === event && one.way === way)
    if (row === undefined) rows.push((row = { engine, event, way, rounds: [] }))
    row.rounds.push(figuresOf(trace, outcome))
    const errors = trace.samples.flatMap(({ error }) => error ?? [])
    if (errors.length > 0) tell(`  ${way}: ${errors.length} reads failed, first with ${errors[0]}`)
    if (stage.showsSeconds && isThroughNode(way))
      process.stderr.write(`${way}\n${drawSeconds(trace, outcome)}`)
  }
}

/** Opens the connections, and lets the nodes compile their code. */
async function warmUp(stage: Stage): Promise<void> {
  const random = createRandom(0)
  const straight = COPIES.map((copy) => (range: Range) => stage.clients.readAt(copy, range))
  for (const read of [...straight, ...calmOffers(stage).map((one) => one.read)]) {
    interrupt.throwIfAborted()
    const connection = async (): Promise<void> => {
      for (let reads = 0; reads < WARM_UP_READS; reads++)
        await read(drawRange(stage, stage.rows, random))
    }
    await Promise.all(Array.from({ length: CONNECTIONS }, connection))
  }
}

/** Returns the reads a second of the spare copy, for clients that send them back to back. */
async function measureCapacity(stage: Stage, rows: number): Promise<number> {
  const random = createRandom(0)
  const fromMs = performance.now()
  let reads = 0
  const client = async (): Promise<void> => {
    while (performance.now() - fromMs < CAPACITY_MS) {
      await stage.clients.readAt('spare', drawRange(stage, rows, random))
      reads++
    }
  }
  await Promise.all(Array.from({ length: CAPACITY_CLIENTS }, client))
  return (1000 * reads) / (performance.now() - fromMs)
}

function drawRange({ site: { engine } }: Stage, postgresRows: number, random: Random): Range {
  const rows = postgresRows * (engine === 'duckdb' ? DUCKDB_ROWS_RATIO : 1)
  const first = randomInteger(random, SALES[engine] - rows)
  return [first, first + rows]
}

async function timed(ms: number): Promise<Span> {
  const fromMs = performance.now()
  await pause(ms)
  return { fromMs, toMs: performance.now() }
}
