/** Lets the router of a checkout place the reads, and learn from them as `Placement` has it do. */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { LoadMonitor } from '../../../../src/mesh/load/core/load-monitor.ts'
import { FROM_CLIENT } from '../../../../src/queries/placement/routable.ts'
import { FeedbackBook } from '../../../../src/queries/routing/core/feedback/feedback.ts'
import { excessRatio } from '../../../../src/queries/routing/core/pressure.ts'
import type * as Options from '../../../../src/queries/routing/core/options.ts'
import { firstOf } from '../../../../src/queries/routing/core/plan-route.ts'
import type * as Strategies from '../../../../src/queries/routing/core/strategies/registry.ts'
import type { LocalView, PeerView } from '../../../../src/queries/routing/core/types.ts'
import type * as Balance from '../../../../src/queries/routing/read-balance.ts'
import type * as Times from '../../../../src/queries/routing/read-times.ts'
import type * as Routing from '../../../../src/queries/routing/router.ts'
import { NO_HINTS } from '../../../../src/sql/hints.ts'
import type { Entry, Host, Policy } from './run.ts'

type Build = typeof Balance & typeof Times & typeof Routing & typeof Options & typeof Strategies

/** A router goes by its estimates only with the default strategy of its own build. */
const MODULES = ['router', 'read-balance', 'read-times', 'core/options', 'core/strategies/registry']

const SITE = { datacenter: '', rack: '' }
const READ = { ...FROM_CLIENT, database: 'db', access: 'read', priority: 'normal' } as const

export async function routerOf(checkout: string): Promise<Policy> {
  const load = (file: string): Promise<object> =>
    import(pathToFileURL(join(checkout, 'src/queries/routing', file)).href) as Promise<object>
  const modules = await Promise.all(MODULES.map((name) => load(`${name}.ts`)))
  return (entry) => openRouter(Object.assign({}, ...modules) as Build, entry)
}

/** A copy's PeerId is its index. */
function openRouter(build: Build, entry: Entry): ReturnType<Policy> {
  const { hosts, home, random, time: clock } = entry
  const [owner, options] = [databaseOf(entry) as never, build.parseRoutingOptions()]
  const feedback = new FeedbackBook({}, random)
  const monitor = hosts[home ?? -1]?.monitor ?? new LoadMonitor({ peerId: 'entry' })
  const others = hosts.map((_, at) => at).filter((at) => at !== home)
  const views = {
    selfPeerId: String(home),
    databases: { get: () => owner, names: () => [] },
    localView: (): LocalView => ({ ...localView(entry), ...findingsAt(String(home)) }),
    peerViews: (): PeerView[] =>
      others.map((at) => ({
        ...peerView(entry, at, feedback.feedback(clock.nowMs(), String(at))),
        ...findingsAt(String(at)),
      })),
    clock,
  }
  const readTimes = new build.ReadTimes({ ...views, monitor, options })
  const findingsAt = (peerId: string): object => findingsOf(readTimes, owner, peerId, clock.nowMs())
  const balance = new build.ReadBalance({ ...views, coresFor: (name) => monitor.coresFor(name) })
  const byName = new build.StrategySet({ random })
  const router = new build.Router({
    ...views,
    self: views.localView(),
    balance,
    readTimes,
    random,
    routing: options,
    routeTo: () => null,
    requestProbes: () => undefined,
    sessions: { warmed: (peers) => peers },
    strategies: () => ({ standard: byName.get('nearest'), byName }),
  })
  return (sql) => {
    const [claim, startedMs] = [new build.Claim(), clock.nowMs()]
    const costMs = readTimes.costMsOf('db', () => [sql])
    const question = { request: { ...READ, sql }, hints: NO_HINTS, tables: [], costMs }
    const plan = router.plan(question, views.localView(), claim)
    const peerId = firstOf(plan, views.selfPeerId) as string
    const runningAtStart = balance.at(peerId).count
    feedback.handleDispatch(startedMs, peerId)
    const end = (durationMs: number): void => {
      const running = Math.max(runningAtStart, balance.at(peerId).count)
      readTimes.handleEnd({ database: 'db', peerId, sql, isRead: true, durationMs, running })
      feedback.handleOutcome(clock.nowMs(), peerId, { outcome: 'answered', durationMs })
      claim.end(clock.nowMs() - startedMs)
    }
    return { at: Number(peerId), end }
  }
}

/** The parts of a `Database` that routing reads. Distances and lags are known exactly. */
function databaseOf({ layout, hosts, home, distancesMs, waiting }: Entry): object {
  const copies = distancesMs.map((roundTripMs, at) => ({
    engineKind: 'postgres',
    isPrimary: at === 0,
    roundTripMs,
  }))
  return {
    name: 'db',
    cluster: null,
    local: copies[home ?? -1] ?? null,
    isReplicated: true,
    hasOtherCopies: true,
    roundTripMs: distancesMs[0],
    copyAt: (peerId: string) => copies[Number(peerId)] ?? null,
    consistencyOf: () => (layout.seesEveryCommit ? 'strong' : 'eventual'),
    reads: {
      isRuledOut: () => false,
      isBehind: () => false,
      lagWaitMs: (peerId: string) => (layout.seesEveryCommit ? hosts[Number(peerId)]?.lagMs : 0),
      positions: { waiting },
    },
  }
}

/** Returns the fields of a copy's view that say whether it is slow, as each build names them. */
function findingsOf(
  times: Times.ReadTimes | { slownessOf(owner: never, peerId: string): object | null },
  owner: never,
  peerId: string,
  nowMs: number,
): object {
  if ('troubleAt' in times) {
    const trouble = times.troubleAt(owner, peerId, nowMs)
    return { trouble, isSlowed: trouble?.code === 'slow' }
  }
  const slowness = times.slownessOf(owner, peerId)
  const comparison = slowness && { ...slowness, elsewhereName: null, forwardedRatio: 1 }
  return { comparison, isSlowed: slowness !== null, inFlightMax: Infinity }
}

function localView({ hosts, home }: Entry): LocalView {
  const host = hosts[home ?? -1]
  const strain = host?.monitor.strainFor('db') ?? null
  return {
    peerId: String(home),
    name: 'entry',
    site: SITE,
    role: home === null ? null : roleAt(home),
    ready: host !== undefined,
    draining: false,
    overloaded: host?.monitor.overloaded ?? false,
    overloadReason: null,
    strain:
      host === undefined || strain === null
        ? null
        : {
            reason: '',
            excessRatio: excessRatio(
              { cpuPercent: strain, memoryPercent: 0 },
              host.monitor.options,
            ),
          },
    cpuWaitMs: host?.monitor.strain.waitMs ?? 0,
    cpuPercent: host?.monitor.cpuPercent ?? 0,
    memoryPercent: 20,
    inFlight: host?.inFlight ?? 0,
    excessRatio:
      host === undefined
        ? 0
        : excessRatio(
            { cpuPercent: host.monitor.presentCpuPercent, memoryPercent: 0 },
            host.monitor.options,
          ),
    lagMs: host?.lagMs ?? null,
  }
}

function peerView(
  { layout: { hasReports }, hosts, distancesMs, inFlight }: Entry,
  at: number,
  feedback: PeerView['feedback'],
): PeerView {
  const { monitor, lagMs, reportedInFlight } = hosts[at] as Host
  const overloaded = hasReports && monitor.overloaded
  return {
    peerId: String(at),
    name: String(at),
    site: SITE,
    capacity: 1,
    feedback,
    lagMs,
    state: 'alive',
    status: overloaded ? 'degraded' : 'healthy',
    role: roleAt(at),
    ready: true,
    latencyMs: distancesMs[at] as number,
    overloaded,
    isCalm: hasReports && monitor.cpuPercent < monitor.options.cpuPercent / 2,
    cpuPercent: hasReports ? monitor.cpuPercent : null,
    memoryPercent: hasReports ? 20 : null,
    inFlightThere: hasReports ? reportedInFlight : 0,
    inFlightFromHere: inFlight[at] as number,
    loadAgeMs: 500,
  }
}

function roleAt(at: number): 'primary' | 'replica' {
  return at === 0 ? 'primary' : 'replica'
}
