/** A node as the relay sees it, around given servers. Only its placement is made up. */
import type { ReadLevel } from '../../src/base/core/consistency.ts'
import type { Clock } from '../../src/base/time/clock.ts'
import type { Copy } from '../../src/databases/copies/copy.ts'
import { FreshReads } from '../../src/databases/copies/fresh-reads.ts'
import type { PostgresEngine } from '../../src/engines/postgres/engine-options.ts'
import type { RelayInspection } from '../../src/postgres-relay/inspection.ts'
import { ServerTargets } from '../../src/postgres-relay/links/server-targets.ts'
import type { StatementRun } from '../../src/queries/log/relayed-queries.ts'
import type { ConnectRequest } from '../../src/queries/placement/types.ts'
import type { RouteHints } from '../../src/sql/hints.ts'
import { NO_OUTAGE } from './databases.ts'

export interface RelayedServers extends Pick<PostgresEngine, 'kindsOf'> {
  /** Absent: the stored code never changes. */
  readonly code?: PostgresEngine['code']
  readonly clock: Clock
  readonly primary: Partial<Copy>
  /** Takes each read for which it is fresh enough. Absent: reads and writes are not split. */
  readonly replica?: Partial<Copy> | undefined
  /** Gets each statement that has ended, as the query log does. */
  readonly onRun?: (run: StatementRun) => void
  readonly publish?: RelayInspection['publish']
}

const ignore = () => undefined

export function relayInspection(servers: RelayedServers): RelayInspection {
  const { clock, publish = ignore, onRun = ignore } = servers
  const isSplit = servers.replica !== undefined
  const primary = { peerId: 'primary', system: '1', timeline: 1 }
  const copyAt = (peerId: string) =>
    (peerId === 'primary' ? servers.primary : servers.replica) as Copy
  const reads = new FreshReads({
    clock,
    self: { peerId: 'self' },
    local: () => null,
    primary: () => primary as never,
    isPrimaryUp: () => true,
    outage: NO_OUTAGE,
    askCommitted: (finish) =>
      void (servers.primary.committed?.() ?? Promise.resolve(null)).then(finish),
    copies: { isReplicated: isSplit, listed: [], copyAt },
  })
  const consistencyOf = (hints: Partial<RouteHints>): ReadLevel => hints.consistency ?? 'latest'
  const owner = {
    ...{ local: null, cluster: null, postgresEngines: [], epoch: 0, settings: {}, primary, reads },
    copyAt,
    consistencyOf,
    candidates: () => [],
    hasWriter: () => true,
    isPrimaryAt: (peerId: string) => peerId === 'primary',
    handleWritten: () => reads.positions.handleWritten(),
    handleReadAt: () => reads.positions.handleReadAtPrimary(),
  }
  const permitFor = async ({ access, hints, after = '' }: ConnectRequest<unknown>) => {
    if (!isSplit || access === 'write' || reads.silence.isSilent('replica')) return null
    const demand = { peerId: 'replica', level: consistencyOf(hints), maxStalenessMs: null, after }
    const permit = await reads.gate.toCarry(demand, false)
    if (typeof permit === 'string') return null
    return (await reads.reaches('replica', permit.position)) ? permit : null
  }
  const connect = async (request: ConnectRequest<unknown>) => {
    const permit = await permitFor(request)
    const peerId = permit === null ? 'primary' : 'replica'
    const executedBy = { peerId, name: peerId }
    return {
      connection: await request.connectAt(peerId, request.signal),
      route: { decision: 'local', executedBy, reason: '', failedAttempts: [] },
      stay: null,
      isDetour: false,
      permit,
    }
  }
  const openSessions = {
    splitOf: () => ({ isSplit, stay: null }),
    hasQueue: () => false,
    isBusy: () => false,
    leavesQueue: () => false,
    review: () => ({ outcome: 'stay', stay: null }),
  }
  const postgresServers = new ServerTargets({
    clock,
    selfPeerId: 'primary',
    databases: { get: () => owner },
    placement: { connect, openSessions },
    readTimes: { costMsOf: () => 1, isPrimaryFar: () => false, troubleAt: () => undefined },
    partitions: { allows: () => true, refusalOf: () => null },
  } as never)
  const { code = { epoch: 0, holds: () => true, map: null } } = servers
  postgresServers.classifierOf = () => () => ({ kindsOf: (sql) => servers.kindsOf(sql), code })
  return {
    ...{ peerId: 'self', name: 'self', clock, postgresServers, publish },
    pauses: { has: () => false, versionOf: () => 0 },
    engineOf: ignore,
    followRelayed: () => ({ handleBusy: ignore, handleEnd: onRun, handleQuiet: ignore }),
  } as unknown as RelayInspection
}
