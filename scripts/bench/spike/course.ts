/** Runs all ways, combinations, rounds and events of an engine on one site. */
import { createRandom } from '../../../src/base/core/random.ts'
import { undoAll } from '../overload/cleanup.ts'
import { type CombinationName, COMBINATIONS, describeCombination } from './combinations.ts'
import { type EventName, EVENTS, type Stage } from './events.ts'
import { errorsOf, figuresOf, nameOf, type Row } from './figures.ts'
import { interrupt, pause } from './interrupt.ts'
import { tell } from './progress.ts'
import { type Engine, findOverloaded, resize, type Site, startSite } from './site.ts'
import { drawSeconds } from './tables.ts'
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
const WARM_UP = { mesh: 12, balanced: 9, idle: 1, twin: 4 } as const
const CAPACITY_MS = 2_000
/** A node also counts the load of the whole machine, so other work there can keep it overloaded. */
const CALM_MS_MAX = 60_000
const POLL_MS = 500

export interface Plan {
  readonly checkout: string
  readonly ways: readonly Way[]
  readonly combinations: readonly CombinationName[]
  readonly events: readonly EventName[]
  readonly rounds: number
  readonly eventMs: number
  readonly showsSeconds: boolean
}

export async function measureEngine(engine: Engine, plan: Plan): Promise<Row[]> {
  try {
    tell(`${engine}: starting four hosts`)
    const site = await startSite(engine, plan.checkout)
    const writeFailure = startWrites(site)
    const opened = new Map<Way, Clients>()
    for (const way of plan.ways) opened.set(way, await openClients(site, way))
    tell(`${engine}: warming up`)
    for (const clients of opened.values()) await warmUp(site, clients)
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
  { events, rounds, eventMs, showsSeconds }: Plan,
): Promise<Row[]> {
  const combination = COMBINATIONS[names.combination]
  const draw: Stage['drawRange'] = (random) => drawRange(site.engine, combination.rows, random)
  resize(site, combination.cores)
  const capacity = await measureCapacity(clients.twin, draw)
  tell(`${describeCombination(combination)}: a host answers ${capacity.toFixed(0)} reads a second`)
  const stage = { site, clients, drawRange: draw, capacity, busy: combination.busy, eventMs }
  const rows = events.map((event): Row => ({ ...names, event, capacity, rounds: [] }))
  for (let round = 1; round <= rounds; round++)
    for (const row of rows) {
      await waitUntilCalm(site)
      tell(`${nameOf(row)}, round ${round}`)
      const outcome = await EVENTS[row.event]({ ...stage, seed: round })
      interrupt.throwIfAborted()
      row.rounds.push(figuresOf(outcome))
      for (const error of new Set(errorsOf(outcome))) tell(`warning: a read failed: ${error}`)
      if (showsSeconds) process.stderr.write(drawSeconds(outcome))
    }
  return rows
}

/** Opens the connections, and lets the nodes compile their code. */
async function warmUp({ engine }: Site, clients: Clients): Promise<void> {
  const random = createRandom(0)
  for (const name of Object.keys(WARM_UP) as Array<keyof Clients>) {
    const connection = async (): Promise<void> => {
      for (let reads = 0; reads < WARM_UP[name]; reads++)
        await clients[name](drawRange(engine, COMBINATIONS.usual.rows, random))
    }
    await Promise.all(Array.from({ length: CONNECTIONS }, connection))
  }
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
