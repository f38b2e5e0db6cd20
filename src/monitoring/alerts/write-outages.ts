/**
 * Lists the databases that take no writes now, for `rdb status`. It reads the present state, so it
 * does not wait for an alert to fire, and ignores whether a rule is switched off.
 */
import type { MonitoredStatus } from '../status-view.ts'
import { lacksAgreement } from './agreement-signals.ts'
import { conditionOf } from './core/alert-text.ts'
import type { AlertRuleName } from './core/rules.ts'
import type { MeshFacts } from './mesh-signals.ts'
import { outageSignals } from './outage-signals.ts'

/** A database with several of these conditions is listed with the first. */
const STOP_WRITES: readonly AlertRuleName[] = ['writesRefused', 'noPrimary', 'noReadyCopy']

type Facts = Pick<MeshFacts, 'members' | 'databases'> & { readonly status: MonitoredStatus }

/** Returns sentences without their full stops. */
export function writeOutages(node: string, facts: Facts): string[] {
  const { status } = facts
  const signals = outageSignals(node, {
    ...facts,
    events: [],
    partition: null,
    monotonicOf: (wallMs) => wallMs,
  })
  const found = STOP_WRITES.flatMap((wanted) =>
    signals
      .filter(({ rule, value }) => rule === wanted && value === 1)
      .map(({ rule, subject = '', node: at = null, detail = '' }) => ({
        database: subject,
        text: conditionOf({ rule, subject, node: at, detail, value: 1, threshold: 0 }),
      })),
  )
  const all = [...found, ...seenByFollowers(status), ...pauses(status)]
  const byDatabase = Map.groupBy(all, ({ database }) => database)
  return [...policyOutage(status), ...[...byDatabase.values()].flatMap(([one]) => one?.text ?? [])]
}

interface Outage {
  readonly database: string
  readonly text: string
}

/** A primary at a peer does not announce that it refuses writes, but its followers can tell. */
function seenByFollowers(status: MonitoredStatus): Outage[] {
  return status.databases.flatMap(({ name: database, replication }) => {
    const takeover = replication?.part === 'follower' ? replication.takeover : undefined
    if (takeover === undefined) return []
    if (lacksAgreement(status))
      return { database, text: `${database} takes no writes: no quorum of voters answers` }
    return takeover.withoutFollower === 'block' && takeover.synchronousFollower === null
      ? { database, text: `${database} takes no writes: it has no synchronous follower` }
      : []
  })
}

function pauses(status: MonitoredStatus): Outage[] {
  return status.pauses.map(({ database }) => ({ database, text: `${database} is paused` }))
}

function policyOutage({ quorum: { hasQuorum, policy } }: MonitoredStatus): string[] {
  return hasQuorum || policy === 'serve'
    ? []
    : [`This node refuses writes: it has no quorum, and its minority policy is ${policy}`]
}
