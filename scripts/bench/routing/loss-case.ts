/**
 * Measures what routing costs when it cannot help: four equal nodes are all out of CPU. Each has
 * as many clients in a closed loop, so a slow node gets fewer queries. The figure is the total
 * throughput, compared with that of round robin.
 */
import { type Figures, isPlain, type Routing } from './bench.ts'
import { quantileOf } from '../../sim/statistics.ts'
import { Clients } from './clients.ts'
import { CpuBoundEngine, lognormal } from './engines.ts'
import { SimulatedMesh } from './simulated-mesh.ts'

const NODES = 4
const CORES = 2
const MEDIAN_MS = 50
const SIGMA = 0.4
const CLIENTS = 128
/** CPU time of a hop at each end, as bench hop measures it per request. */
const CARRY_CPU_MS = 0.1
const SETTLED_MS = 40_000
const WARM_UP_MS = 15_000

export interface LossCasePlan extends Routing {
  /** All clients are at the first node. */
  readonly isOneSided?: boolean
  readonly measuredMs: number
}

export async function runLossCase(
  { strategy, shape, isRemotePreferred = false, isOneSided = false, measuredMs }: LossCasePlan,
  seed: number,
): Promise<Figures> {
  const fromMs = SETTLED_MS + WARM_UP_MS
  const nodes = Array.from({ length: NODES }, () => ({
    createEngine: (time: SimulatedMesh['time'], random: SimulatedMesh['random']) =>
      new CpuBoundEngine(time, () => lognormal(random, MEDIAN_MS, SIGMA), CORES),
  }))
  const mesh = new SimulatedMesh({
    seed,
    nodes: shape === 'mesh' ? nodes : [...nodes, { createEngine: null }],
    ...(isPlain(strategy) ? {} : { strategy }),
    carryCpuMs: CARRY_CPU_MS,
  })
  const clients = new Clients(mesh, {
    hints: { preferRemote: isRemotePreferred },
    plain: isPlain(strategy) ? strategy : null,
  })
  clients.closed({
    entries:
      shape === 'gateway'
        ? mesh.nodes.slice(NODES)
        : isOneSided
          ? mesh.nodes.slice(0, 1)
          : mesh.nodes,
    clients: CLIENTS,
    fromMs: SETTLED_MS,
    untilMs: fromMs + measuredMs,
  })
  await mesh.time.runUntil(fromMs + measuredMs)
  const samples = clients.samples.filter(
    ({ startedMs, tookMs }) => (tookMs < Infinity ? startedMs + tookMs : startedMs) >= fromMs,
  )
  const answered = samples.filter(({ tookMs }) => tookMs < Infinity)
  const tookMs = answered.map((sample) => sample.tookMs)
  const counters = mesh.nodes.map(({ service }) => service.counters)
  return {
    perSecond: (1000 * answered.length) / measuredMs,
    errors: samples.length - answered.length,
    p50Ms: quantileOf(tookMs, 0.5),
    p99Ms: quantileOf(tookMs, 0.99),
    forwarded: counters.reduce((sum, { forwarded }) => sum + forwarded, 0),
    failovers: counters.reduce((sum, { failovers }) => sum + failovers, 0),
    limit: mesh.nodes.slice(0, NODES).reduce((sum, { limit }) => sum + limit, 0) / NODES,
  }
}
