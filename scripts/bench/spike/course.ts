/** Runs all ways, combinations, rounds and events of an engine. */
import { createRandom } from '../../../src/base/core/random.ts'
import { medianOf } from '../../sim/statistics.ts'
import { undoAll } from '../overload/cleanup.ts'
import {
  type Combination,
  type CombinationName,
  COMBINATIONS,
  describeCombination,
  drawRowCount,
  rowsOf,
} from './combinations.ts'
import { type EventName, EVENTS, floorOfSurge, type Outcome, type Stage } from './events.ts'
import { errorsOf, figuresOf, nameOf, type Row } from './figures.ts'
import { interrupt, pause } from './interrupt.ts'
import { tell } from './progress.ts'
import { type Engine, findOverloaded, resize, type Site, startFloor, startSite } from './site.ts'
import { drawSeconds, pair, show } from './tables.ts'
import {
  type Clients,
  CONNECTIONS,
  drawRange,
  openClients,
  type Read,
  startWrites,
  type Way,
} from './ways.ts'

/** Each connection of a client runs this many reads before any is timed. */
const WARM_UP = { mesh: 12, twin: 4, floor: 4 } as const
const TIMED_READS = 51
/** Reads that run back to back find the CPU's caches warm, and seem faster than they are. */
const TIMED_GAP_MS = 5
const CAPACITY_MS = 1_500
/** A node also counts the load of the whole machine, so other work there can keep it overloaded. */
const CALM_MS_MAX = 60_000
const POLL_MS = 250

export interface Plan {
  readonly checkout: string
  readonly ways: readonly Way[]
  readonly combinations: readonly CombinationName[]
  readonly events: readonly EventName[]
  readonly rounds: number
  readonly eventMs: number
  readonly hasBaselines: boolean
  readonly hasRecovery: boolean
  readonly showsSeconds: boolean
}

/** A surge at a whole core would need more than the two cores that the bench asks for. */
export function eventsOf(name: CombinationName, events: readonly EventName[]): EventName[] {
  return events.filter((event) => COMBINATIONS[name].quota !== null || event === 'neighbour')
}

export async function measureEngine(engine: Engine, plan: Plan): Promise<Row[]> {
  const rows: Row[] = []
  // A node counts its cores at its start, so pinned hosts need a site of their own.
  for (const isPinned of [false, true]) {
    const combinations = plan.combinations.filter(
      (name) =>
        (COMBINATIONS[name].quota === null) === isPinned && eventsOf(name, plan.events).length > 0,
    )
    if (combinations.length > 0)
      rows.push(...(await measureSite(engine, isPinned, { ...plan, combinations })))
  }
  return rows
}

async function measureSite(engine: Engine, isPinned: boolean, plan: Plan): Promise<Row[]> {
  try {
    tell(`${engine}: starting four hosts`)
    const site = await startSite(engine, plan.checkout, isPinned)
    const writeFailure = startWrites(site)
    const floorPort = plan.hasBaselines ? await startFloor(site) : null
    const opened = new Map<Way, Clients>()
    for (const way of plan.ways) opened.set(way, await openClients(site, way, floorPort))
    const rows: Row[] = []
    for (const combination of plan.combinations)
      for (const [way, clients] of opened)
        rows.push(...(await measureRounds(site, clients, { engine, way, combination }, plan)))
    if (writeFailure() !== undefined) tell(`warning: a write failed: ${String(writeFailure())}`)
    return rows
  } finally {
    await undoAll()
  }
}

async function measureRounds(
  site: Site,
  clients: Clients,
  names: Pick<Row, 'engine' | 'way' | 'combination'>,
  { events, rounds, eventMs, hasRecovery, showsSeconds }: Plan,
): Promise<Row[]> {
  const combination: Combination = COMBINATIONS[names.combination]
  const draw: Stage['drawRange'] = (random) =>
    drawRange(site.engine, drawRowCount(combination, random), random)
  tell(`${names.combination}: ${describeCombination(combination)}`)
  resize(site, 1)
  await warmUp(clients, draw)
  const readMs: number[] = []
  for (const rows of rowsOf(combination))
    readMs.push(await timeRead(clients.twin, (random) => drawRange(site.engine, rows, random)))
  resize(site, combination.quota ?? 1)
  const capacity = await measureCapacity(clients.twin, draw)
  const times = readMs.map((ms) => show(ms, 2)).join(' or ')
  tell(`a read takes ${times} ms, and a host answers ${show(capacity)} a second`)

  const stage = { site, clients, drawRange: draw, capacity, combination, eventMs, hasRecovery }
  // A surge needs over four fifths of all hosts, and the speed of a shared machine drifts by more
  // than the rest. So the rate of a surge follows the last three measurements of the capacity.
  const capacities = [capacity]
  const stageOf = async (event: EventName, seed: number): Promise<Stage> => {
    if (event !== 'surge') return { ...stage, seed }
    do capacities.push(await measureCapacity(clients.twin, draw))
    while (capacities.length < 3)
    return { ...stage, seed, capacity: medianOf(capacities.slice(-3)) }
  }
  const series = eventsOf(names.combination, events).map((event) => ({
    row: { ...names, event, capacity, readMs },
    outcomes: [] as Outcome[],
  }))
  for (let round = 1; round <= rounds; round++)
    for (const { row, outcomes } of series) {
      if (hasRecovery || row.event === 'peak') await waitUntilCalm(site)
      const outcome = await EVENTS[row.event](await stageOf(row.event, round))
      interrupt.throwIfAborted()
      outcomes.push(outcome)
      const { medianMs, p95Ms, awayPercent } = figuresOf(outcome)
      tell(
        `${nameOf(row)}, round ${round}: ${pair(medianMs, p95Ms)} ms, ${show(awayPercent)} % away`,
      )
      if (showsSeconds) process.stderr.write(drawSeconds(outcome))
    }
  const surges = series.find(({ row }) => row.event === 'surge')?.outcomes ?? []
  if (clients.floor !== null)
    for (const [at, outcome] of surges.entries())
      surges[at] = {
        ...outcome,
        floor: await floorOfSurge(await stageOf('surge', at + 1), clients.floor),
      }
  interrupt.throwIfAborted()
  for (const error of new Set(series.flatMap(({ outcomes }) => outcomes.flatMap(errorsOf))))
    tell(`warning: a read failed: ${error}`)
  return series.map(({ row, outcomes }) => ({ ...row, rounds: outcomes.map(figuresOf) }))
}

/** Opens the connections, and lets the nodes compile their code and learn the statements. */
async function warmUp(clients: Clients, draw: Stage['drawRange']): Promise<void> {
  const random = createRandom(0)
  for (const name of Object.keys(WARM_UP) as Array<keyof Clients>) {
    const connection = async (): Promise<void> => {
      for (let reads = 0; reads < WARM_UP[name]; reads++) await clients[name]?.(draw(random))
    }
    await Promise.all(Array.from({ length: CONNECTIONS }, connection))
  }
}

/** Returns the median time of single reads at a calm host. */
async function timeRead(read: Read, draw: Stage['drawRange']): Promise<number> {
  const random = createRandom(0)
  const times: number[] = []
  while (times.length < TIMED_READS) {
    await pause(TIMED_GAP_MS)
    const fromMs = performance.now()
    await read(draw(random))
    times.push(performance.now() - fromMs)
  }
  return medianOf(times)
}

/** Returns the reads a second of one client that sends them back to back. */
async function measureCapacity(read: Read, draw: Stage['drawRange']): Promise<number> {
  const random = createRandom(0)
  const fromMs = performance.now()
  let reads = 0
  for (; performance.now() - fromMs < CAPACITY_MS; reads++) await read(draw(random))
  return (1000 * reads) / (performance.now() - fromMs)
}

async function waitUntilCalm(site: Site): Promise<void> {
  const endMs = performance.now() + CALM_MS_MAX
  for (let name = await findOverloaded(site); name; name = await findOverloaded(site)) {
    if (performance.now() > endMs)
      return tell(
        `warning: ${name} stays overloaded, so the next event says little. Is the machine busy?`,
      )
    await pause(POLL_MS)
  }
}
