/** Plans and routers with defaults for all that a test does not name. */
import { createRandom } from '../../src/base/core/random.ts'
import { FROM_CLIENT, type Routable } from '../../src/queries/placement/routable.ts'
import { parseRoutingOptions, type RoutingOptions } from '../../src/queries/routing/core/options.ts'
import { type Plan, type PlanInput, planRoute } from '../../src/queries/routing/core/plan-route.ts'
import { nearest } from '../../src/queries/routing/core/strategies/nearest.ts'
import { StrategySet } from '../../src/queries/routing/core/strategies/registry.ts'
import type { LocalView, PeerView } from '../../src/queries/routing/core/types.ts'
import { ReadBalance } from '../../src/queries/routing/read-balance.ts'
import { ReadTimes } from '../../src/queries/routing/read-times.ts'
import { Router, type RouterDeps } from '../../src/queries/routing/router.ts'
import type { RouteHints } from '../../src/sql/hints.ts'
import { VirtualClock } from './clock.ts'

export type DecideInput = Omit<PlanInput, 'options' | 'strategy'> &
  Partial<Pick<PlanInput, 'strategy'>> & { readonly options: Partial<RoutingOptions> }

const DEFAULTS = parseRoutingOptions()

const completed = new WeakMap<object, RoutingOptions>()

function parsed(options: Partial<RoutingOptions>): RoutingOptions {
  const all = completed.get(options) ?? parseRoutingOptions(options)
  completed.set(options, all)
  return all
}

export function decide({ options, strategy = nearest, ...input }: DecideInput): Plan {
  return planRoute({ ...input, strategy, options: parsed(options) })
}

export const GATEWAY: LocalView = {
  peerId: 'self',
  name: 'self',
  role: null,
  ready: false,
  draining: false,
  overloaded: false,
  overloadReason: null,
  site: { datacenter: '', rack: '' },
  cpuPercent: 10,
  memoryPercent: 20,
  inFlight: 0,
  excessRatio: 0,
  lagMs: 0,
}
export const CONNECTION: Routable = {
  ...FROM_CLIENT,
  database: 'db',
  access: 'read',
  priority: 'normal',
}
export const READ: Routable = { ...CONNECTION, sql: 'SELECT 1' }

export interface Surroundings extends Partial<Pick<RouterDeps, 'pricing' | 'strategies'>> {
  readonly local: LocalView
  readonly peers: readonly PeerView[]
  readonly strategy?: string
  readonly cores?: number
  /** Reads that wait for the primary's position. */
  readonly waiting?: number
  /** Whether the peers check the freshness of forwarded reads. */
  readonly isDelegating?: boolean
}

/** Routes the database `db`, whose copies are PostgreSQL servers. */
export function testRouter({
  local,
  peers,
  strategy = 'nearest',
  waiting = 0,
  isDelegating = false,
  ...given
}: Surroundings) {
  const copyAt = (peerId?: string) => {
    const peer = peers.find((one) => one.peerId === peerId)
    const roundTripMs = peer?.latencyMs ?? null
    return { engineKind: 'postgres', isPrimary: peer?.role === 'primary', roundTripMs }
  }
  const owner = {
    name: 'db',
    cluster: null,
    local: local.role && { engineKind: 'postgres' },
    isReplicated: true,
    hasOtherCopies: true,
    roundTripMs: copyAt(peers.find(({ role }) => role === 'primary')?.peerId).roundTripMs ?? 0,
    copyAt,
    consistencyOf: (hints: RouteHints) => hints.consistency ?? (local.role ? 'node' : 'latest'),
    reads: {
      isRuledOut: () => false,
      isBehind: () => false,
      mayDelegate: () => isDelegating,
      lagWaitMs: (peerId: string) => peers.find((one) => one.peerId === peerId)?.lagMs ?? 0,
      positions: { waiting: { now: waiting, mean: waiting } },
    },
  }
  const views = {
    selfPeerId: local.peerId,
    databases: { get: () => owner as never, names: () => [] },
    localView: () => local,
    peerViews: () => [...peers],
    clock: new VirtualClock(),
  }
  const monitor = {
    ...{ cores: 1, memoryPercent: 0, thresholdsFor: () => ({ memoryPercent: 90 }) },
    ...{ drill: local.isInDrill, strain: { waitMs: local.cpuWaitMs ?? 0 } },
    ...{
      cpuPercent: local.cpuPercent,
      mayStallItself: false,
      needsRelief: () => local.overloaded,
    },
  }
  const byName = new StrategySet({ random: createRandom(1) })
  const deps = {
    ...views,
    self: local,
    balance: new ReadBalance({ ...views, coresFor: () => given.cores ?? 32 }),
    readTimes: new ReadTimes({ ...views, monitor: monitor as never, options: DEFAULTS }),
    routing: DEFAULTS,
    routeTo: () => null,
    requestProbes: () => undefined,
    sessions: { warmed: (all: readonly PeerView[]) => all },
    strategies: () => ({ standard: byName.get(strategy), byName }),
    random: () => 0,
    ...given,
  }
  return { ...deps, monitor, router: new Router(deps) }
}
