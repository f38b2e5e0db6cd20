/** Runs a mesh through steps of load, with or without routing by forecasts. */
import { createRandom } from '../../../../src/base/core/random.ts'
import type { ExpectedLoad } from '../../../../src/mesh/load/core/types.ts'
import { Clients } from '../clients.ts'
import { CpuBoundEngine, lognormal } from '../engines.ts'
import { SimulatedMesh } from '../simulated-mesh.ts'

const CORES = 4
export const QUERY_MS = 200
const SIGMA = 0.4
export const LATE_MS = 3 * QUERY_MS
/** Each step of five minutes is simulated for this long. */
export const SIMULATED_STEP_MS = 30_000
const SETTLED_MS = 40_000
const CARRY_CPU_MS = 1

/** The load that arrives at one node, in percent of its cores. */
export interface Demand {
  readonly reads: number
  /** Work that cannot move, such as writes or another program. */
  readonly other: number
}

export interface Plan {
  /** The demand at each node, for each step. */
  readonly steps: ReadonlyArray<readonly Demand[]>
  /** The last node has no copy. */
  readonly hasGateway?: boolean
  readonly forecast: 'show' | 'on'
  readonly seed: number
  /** Returns a node's forecast before a step. `measured` has its mean CPU in the earlier steps. */
  readonly expect?: (node: number, measured: readonly number[]) => ExpectedLoad | null
}

export interface Outcome {
  readonly queries: number
  /** Queries that failed or took longer than `LATE_MS`, by step. */
  readonly late: readonly number[]
  /** Steps in which some node expected an overload. */
  readonly foreseen: number
  /** The mean CPU of the first node in each step. */
  readonly measured: readonly number[]
}

export async function run({ steps, hasGateway, forecast, seed, expect }: Plan): Promise<Outcome> {
  const first = steps[0] ?? []
  const mesh = new SimulatedMesh({
    seed,
    forecast,
    carryCpuMs: CARRY_CPU_MS,
    // Compressed like the steps, so that a forecast reaches peers as early in its step.
    loadIntervalMs: 3_000,
    nodes: first.map((_, index) => ({
      createEngine:
        hasGateway === true && index === first.length - 1
          ? null
          : (time, random) => {
              const medianMs = QUERY_MS / Math.exp(SIGMA ** 2 / 2)
              return new CpuBoundEngine(time, () => lognormal(random, medianMs, SIGMA), CORES)
            },
    })),
  })
  const { time, nodes } = mesh
  const clients = new Clients(mesh)
  const perSecondAt = (percent: number): number => (10 * percent * CORES) / QUERY_MS
  const measured = nodes.map((): number[] => [])
  let foreseen = 0
  // Peers know the first forecast when the load begins.
  nodes.forEach(({ monitor }, index) => monitor.setExpected(expect?.(index, []) ?? null))
  await time.runUntil(SETTLED_MS)
  for (const [step, demands] of steps.entries()) {
    const fromMs = SETTLED_MS + step * SIMULATED_STEP_MS
    const untilMs = fromMs + SIMULATED_STEP_MS
    for (const [index, node] of nodes.entries()) {
      node.monitor.setExpected(expect?.(index, measured[index] ?? []) ?? null)
      const { reads = 0, other = 0 } = demands[index] ?? {}
      // The same arrivals with and without the forecast.
      const random = createRandom(seed * 100_003 + step * 101 + index)
      const gapMs = (): number => (-1000 / perSecondAt(other)) * Math.log(1 - random())
      for (let atMs = gapMs(); atMs < SIMULATED_STEP_MS; atMs += gapMs())
        time.setTimer(atMs, () => {
          if (node.engine instanceof CpuBoundEngine) node.engine.spend(QUERY_MS)
        })
      if (reads > 0)
        clients.open({ entries: [node], perSecond: perSecondAt(reads), fromMs, untilMs, random })
    }
    if (nodes.some(({ monitor }) => monitor.reportedForecast?.overloaded === true)) foreseen++
    let sums = nodes.map(() => 0)
    for (let atMs = fromMs + 1000; atMs <= untilMs; atMs += 1000) {
      await time.runUntil(atMs)
      const before = sums
      sums = nodes.map(({ monitor }, index) => (before[index] ?? 0) + monitor.cpuPercent)
    }
    sums.forEach((sum, index) => measured[index]?.push((1000 * sum) / SIMULATED_STEP_MS))
  }
  await time.runUntil(time.nowMs() + 31_000)
  const lateSteps = clients.samples
    .filter(({ tookMs }) => tookMs > LATE_MS)
    .map(({ startedMs }) => Math.floor((startedMs - SETTLED_MS) / SIMULATED_STEP_MS))
  return {
    queries: clients.samples.length,
    late: steps.map((_, step) => lateSteps.filter((one) => one === step).length),
    foreseen,
    measured: measured[0] ?? [],
  }
}
