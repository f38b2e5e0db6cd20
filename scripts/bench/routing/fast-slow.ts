/**
 * Fourteen fast servers and two that take sixteen times as long for everything, always: 500 queries
 * a second from one node without a copy, or at all nodes.
 */
import { createRandom } from '../../../src/base/core/random.ts'
import { quantileOf } from '../../sim/statistics.ts'
import { type Figures, isPlain, type Routing } from './bench.ts'
import { Clients } from './clients.ts'
import { lognormal, SleepingEngine } from './engines.ts'
import { SimulatedMesh } from './simulated-mesh.ts'

const FAST = 14
const SLOW = 2
const FACTOR = 16
const MEDIAN_MS = 50
const SIGMA = 0.4
const PER_SECOND = 500
const SETTLED_MS = 40_000
const WARM_UP_MS = 15_000

export interface FastSlowPlan extends Routing {
  readonly measuredMs: number
}

export async function runFastSlow(
  { strategy, shape, isRemotePreferred = false, hedgeAfterMs = 0, measuredMs }: FastSlowPlan,
  seed: number,
): Promise<Figures> {
  const fromMs = SETTLED_MS + WARM_UP_MS
  const servers = Array.from({ length: FAST + SLOW }, (_, index) => ({
    createEngine: (time: SimulatedMesh['time'], random: SimulatedMesh['random']) =>
      new SleepingEngine(
        time,
        () => lognormal(random, MEDIAN_MS, SIGMA) * (index < SLOW ? FACTOR : 1),
      ),
  }))
  const mesh = new SimulatedMesh({
    seed,
    nodes: shape === 'mesh' ? servers : [...servers, { createEngine: null }],
    ...(isPlain(strategy) ? {} : { strategy }),
    hedgeAfterMs,
  })
  const clients = new Clients(mesh, {
    hints: { preferRemote: isRemotePreferred },
    plain: isPlain(strategy) ? strategy : null,
  })
  clients.open({
    entries: shape === 'mesh' ? mesh.nodes : mesh.nodes.slice(FAST + SLOW),
    perSecond: PER_SECOND,
    fromMs: SETTLED_MS,
    untilMs: fromMs + measuredMs,
    random: createRandom(seed + 1_000),
  })
  await mesh.time.runUntil(fromMs + measuredMs + 31_000)
  const samples = clients.samples.filter(({ startedMs }) => startedMs >= fromMs)
  const tookMs = samples.map((sample) => sample.tookMs)
  const slowIds = new Set(mesh.nodes.slice(0, SLOW).map(({ peerId }) => peerId))
  return {
    p50Ms: quantileOf(tookMs, 0.5),
    p99Ms: quantileOf(tookMs, 0.99),
    p999Ms: quantileOf(tookMs, 0.999),
    queries: samples.length,
    errors: tookMs.filter((ms) => ms === Infinity).length,
    slowShare:
      samples.filter(({ peerId }) => peerId !== null && slowIds.has(peerId)).length /
      samples.length,
    ejected: mesh.nodes.reduce(
      (sum, { experience }) => sum + (experience.counters['ejected'] ?? 0),
      0,
    ),
  }
}
