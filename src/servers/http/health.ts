/**
 * Judges the health of the local node. `fail` tells load balancers to send clients elsewhere;
 * `warn` tells operators to look while the node keeps serving. Overload is a warning: the node
 * forwards what it cannot run, and without it the other nodes would have even more work.
 */
import { lostQuorumText } from '../../mesh/membership/partitions/count-text.ts'
import { cheapOverloadText, SERVERS_ALL_ADVICE } from '../../queries/routing/cheap-reads-text.ts'
import { overloadConsequence } from '../../queries/routing/overload-consequence.ts'
import type { MonitoredStatus } from '../../monitoring/status-view.ts'
import type { MemberView } from '../../mesh/membership/views.ts'
import type { AlertView } from '../../monitoring/alerts/views.ts'
import { describeTrouble } from '../../databases/copies/core/trouble.ts'
import type { DatabaseView } from '../../databases/views.ts'
import type { RecordingState } from '../../monitoring/history/recording/disk-health.ts'
import { recoveryNote } from '../../mesh/load/core/overload-text.ts'

export type HealthStatus = 'pass' | 'warn' | 'fail'

export interface HealthReason {
  readonly check:
    'state' | 'quorum' | 'partition' | 'databases' | 'load' | 'local-health' | 'tables' | 'alerts'
  readonly status: 'warn' | 'fail'
  readonly reason: string
}

export interface HealthVerdict {
  /** Worst status among the reasons; `pass` if there are none. */
  readonly status: HealthStatus
  /** Failures come before warnings. */
  readonly reasons: readonly HealthReason[]
}

export interface HealthFacts {
  readonly status: Pick<
    MonitoredStatus,
    | 'state'
    | 'databases'
    | 'listedServers'
    | 'avoidedCopies'
    | 'cheapReads'
    | 'load'
    | 'localHealth'
    | 'partition'
    | 'quorum'
  >
  readonly isDraining: boolean
  readonly databases: readonly DatabaseView[]
  readonly alerts: readonly AlertView[]
  readonly recordingProblem: ReturnType<RecordingState['problem']>
  /** Returns all members, including the local node. Called only when the node is overloaded. */
  readonly members: () => readonly MemberView[]
}

type StateFacts = Pick<HealthFacts, 'status' | 'isDraining'>

export function overallHealth(facts: HealthFacts): HealthVerdict {
  return verdictOf([
    ...stateReasons(facts),
    ...quorumReasons(facts),
    ...databaseReasons(facts, null),
    ...avoidedReasons(facts),
    ...partitionReasons(facts),
    ...resourceReasons(facts),
  ])
}

/**
 * Decides whether clients should send queries here: for one database, or for any if `database` is
 * null. Queries that the node forwards to a peer count as served.
 */
export function readiness(
  facts: StateFacts & Pick<HealthFacts, 'databases'>,
  database: string | null = null,
): HealthVerdict {
  return verdictOf([
    ...stateReasons(facts),
    ...quorumReasons(facts).filter(({ status }) => status === 'fail'),
    ...databaseReasons(facts, database),
  ])
}

/** Fails without a quorum, whatever the minority policy. */
export function membershipHealth(facts: StateFacts): HealthVerdict {
  return verdictOf([
    ...stateReasons(facts),
    ...quorumReasons(facts).map(({ check, reason }) => fail(check, reason)),
    ...partitionReasons(facts),
  ])
}

function stateReasons({ isDraining, status: { state } }: StateFacts): HealthReason[] {
  if (isDraining) return [fail('state', 'the node is shutting down and accepts no new queries')]
  if (state === 'alive') return []
  return state === 'suspect'
    ? [warn('state', 'other nodes suspect that this node has failed')]
    : [fail('state', `the node is ${state} and not part of the mesh`)]
}

function quorumReasons({ status: { quorum } }: StateFacts): HealthReason[] {
  const { hasQuorum, policy } = quorum
  if (hasQuorum) return []
  const reason = `${lostQuorumText(quorum)}; the minority policy`
  return policy === 'refuse'
    ? [fail('quorum', `${reason} refuses queries`)]
    : [warn('quorum', `${reason} is ${policy}`)]
}

function databaseReasons(
  {
    status: { databases: own, listedServers },
    databases,
  }: Pick<HealthFacts, 'status' | 'databases'>,
  database: string | null,
): HealthReason[] {
  const listed = new Set(listedServers.map((server) => server.database))
  const names = database === null ? [...own.map(({ name }) => name), ...listed] : [database]
  const isReady = (name: string): boolean =>
    databases.some((view) => view.name === name && view.copies.some(({ ready }) => ready))
  const unready = names.filter((name) => !isReady(name))
  // The node stays useful while one of its databases can be queried.
  const judge = unready.length === names.length ? fail : warn
  return [
    ...unready.map((name) => judge('databases', `no node has a ready copy of ${name}`)),
    ...own
      .filter(({ name, ready }) => !ready && names.includes(name) && isReady(name))
      .map(({ name }) =>
        warn('databases', `the local copy of ${name} is not ready, so its queries go to peers`),
      ),
    ...listedServers
      .filter(({ database: name, ready }) => !ready && names.includes(name) && isReady(name))
      .map((server) => warn('databases', `a listed server of ${server.database} does not answer`)),
  ]
}

/** An avoided copy never fails a check, because the node answers its reads through other copies. */
function avoidedReasons({ status: { avoidedCopies = [] } }: StateFacts): HealthReason[] {
  // Health checks need no token, so they name no server.
  const reasons = avoidedCopies.map(
    ({ database, code }) => `reads avoid a copy of ${database} that ${describeTrouble({ code })}`,
  )
  return [...new Set(reasons)].map((reason) => warn('databases', reason))
}

function partitionReasons({ status: { partition } }: StateFacts): HealthReason[] {
  return partition === null
    ? []
    : [
        warn(
          'partition',
          `${partition.away} members became unreachable at once, probably by a network partition`,
        ),
      ]
}

function resourceReasons({
  status: { load, localHealth, cheapReads },
  alerts,
  recordingProblem,
  members,
}: HealthFacts): HealthReason[] {
  const reasons: HealthReason[] = []
  if (load.overloaded) {
    const usage = `overloaded: CPU ${Math.round(load.cpuPercent)} %, memory ${Math.round(load.memoryPercent)} %${recoveryNote(load)}`
    const consequence = overloadConsequence(members(), cheapReads)
    reasons.push(warn('load', consequence === null ? usage : `${usage}; ${consequence}`))
  }
  if (cheapReads?.overload?.endedAgoMs === null)
    reasons.push(warn('load', `${cheapOverloadText(cheapReads.overload)}. ${SERVERS_ALL_ADVICE}`))
  if (localHealth.score > 0 && localHealth.score * 2 >= localHealth.max)
    reasons.push(
      warn(
        'local-health',
        `this node responds slowly: its local health score is ${localHealth.score} of ${localHealth.max}, where 0 is healthy`,
      ),
    )
  if (recordingProblem !== null)
    reasons.push(warn('tables', `cannot write the history: ${recordingProblem.code}`))
  for (const { severity, rule, state, isDrill } of alerts)
    if (state === 'firing' && !isDrill)
      reasons.push(warn('alerts', `the ${severity} alert ${rule} is firing`))
  return reasons
}

function verdictOf(reasons: readonly HealthReason[]): HealthVerdict {
  const failures = reasons.filter(({ status }) => status === 'fail')
  const warnings = reasons.filter(({ status }) => status === 'warn')
  return {
    status: failures.length > 0 ? 'fail' : warnings.length > 0 ? 'warn' : 'pass',
    reasons: [...failures, ...warnings],
  }
}

function warn(check: HealthReason['check'], reason: string): HealthReason {
  return { check, status: 'warn', reason }
}

function fail(check: HealthReason['check'], reason: string): HealthReason {
  return { check, status: 'fail', reason }
}
