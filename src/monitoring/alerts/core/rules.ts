/** The alert rules with their defaults and remedies. */
import type { OptionRange } from '../../../base/options/core/ranges.ts'

export type AlertSeverity = 'warning' | 'critical'

interface RuleSettings {
  /**
   * `node`: each node checks itself and its own network paths. `mesh`: every member sees the same,
   * so one of them pages for all.
   */
  readonly scope: 'node' | 'mesh'
  readonly severity: AlertSeverity
  /** Threshold; values above it start the condition. */
  readonly above: number
  /** Share of the threshold by which a value must fall below it to end the condition. */
  readonly marginRatio: number
  /** Minimum duration before the alert fires. */
  readonly forMs: number
  readonly remedy: string
}

/** Words for a summary, without a full stop, from the watched object and the name of its node. */
type Wording = (subject: string, node: string) => string

/** A rule that compares a figure with its threshold. */
interface MeasureRule extends RuleSettings {
  readonly unit: 'percent' | 'ms'
  /** Names the figure, so that "is 97 %" can follow. */
  readonly measure: Wording
}

/** A rule about a condition that is true or false. */
interface StateRule extends RuleSettings {
  readonly unit: 'state'
  readonly fired: Wording
  readonly resolved: Wording
}

type RuleSpec = MeasureRule | StateRule

const minuteMs = 60_000

/** Defaults for outages that concern the whole mesh and need an operator. */
const OUTAGE = {
  scope: 'mesh',
  severity: 'critical',
  unit: 'state',
  above: 0,
  marginRatio: 0,
  /** Lets a service manager restart a crashed process before anybody is paged. */
  forMs: 10_000,
} as const

/** Defaults for conditions of one node that put a database at risk, but stop no query. */
const RISK = { ...OUTAGE, scope: 'node', severity: 'warning', forMs: minuteMs } as const

const SPECS = {
  cpu: {
    scope: 'node',
    severity: 'critical',
    unit: 'percent',
    above: 90,
    marginRatio: 0.05,
    forMs: 5 * minuteMs,
    measure: (_, node) => `The CPU usage of node ${node}`,
    remedy:
      'Look at the busiest queries (SELECT * FROM queries in the database reedbase), lower the CPU threshold so that more reads run on other nodes, or add a copy.',
  },
  memory: {
    scope: 'node',
    severity: 'critical',
    unit: 'percent',
    above: 95,
    marginRatio: 0.02,
    forMs: minuteMs,
    measure: (_, node) => `The memory usage of node ${node}`,
    remedy:
      'Lower the memory limits of the databases on that node, or move one of them: the host is about to kill processes.',
  },
  forwardRate: {
    scope: 'node',
    severity: 'critical',
    unit: 'percent',
    above: 50,
    marginRatio: 0.1,
    forMs: 10 * minuteMs,
    measure: (_, node) => `The share of forwarded queries on node ${node}`,
    remedy:
      'The node is overloaded, or its copy cannot answer them. See why on that node: rdb status.',
  },
  peerLatency: {
    scope: 'node',
    severity: 'warning',
    unit: 'ms',
    above: 200,
    marginRatio: 0.1,
    forMs: 10 * minuteMs,
    measure: (peer) => `The round trip (p99) to node ${peer}`,
    remedy: 'Check the network to that node: rdb reachability --mesh.',
  },
  decisionTime: {
    scope: 'node',
    severity: 'warning',
    unit: 'ms',
    above: 1,
    marginRatio: 0.1,
    forMs: 5 * minuteMs,
    measure: (_, node) => `The time (p99) that node ${node} needs to route a query`,
    remedy: 'The process lacks CPU, or chooses among very many copies. Check its host: rdb doctor.',
  },
  measurementErrors: {
    scope: 'node',
    severity: 'warning',
    unit: 'percent',
    above: 20,
    marginRatio: 0.1,
    forMs: 5 * minuteMs,
    measure: (_, node) => `The share of unanswered pings to or from node ${node}`,
    remedy: 'See which nodes do not answer: rdb reachability. Check the host: rdb doctor.',
  },
  quorum: {
    scope: 'mesh',
    severity: 'critical',
    unit: 'state',
    above: 0,
    marginRatio: 0,
    forMs: 0,
    fired: () => 'The mesh has lost its quorum',
    resolved: () => 'The mesh has a quorum again',
    remedy: 'Too few members are reachable. See which are missing: rdb members.',
  },
  partition: {
    scope: 'mesh',
    severity: 'critical',
    unit: 'state',
    above: 0,
    marginRatio: 0,
    forMs: 0,
    fired: () => 'The mesh is partitioned',
    resolved: () => 'The mesh is no longer partitioned',
    remedy:
      'Many members were lost at once. Check the network between the sites; the mesh then heals by itself.',
  },
  disk: {
    scope: 'node',
    severity: 'critical',
    unit: 'state',
    above: 0,
    marginRatio: 0,
    forMs: 0,
    fired: (database, node) =>
      database === ''
        ? `Node ${node} cannot write its history`
        : `The disk of ${database} on node ${node} is full`,
    resolved: (database, node) =>
      database === ''
        ? `Node ${node} writes its history again`
        : `The disk of ${database} on node ${node} has room again`,
    remedy:
      'Free disk space, or make the data folder writable. The node keeps running without a history.',
  },
  clock: {
    scope: 'node',
    severity: 'warning',
    unit: 'ms',
    above: 2_000,
    marginRatio: 0.25,
    forMs: minuteMs,
    measure: (_, node) => `The clock skew of node ${node}`,
    remedy: 'Check the time service of that host.',
  },
  primaries: {
    scope: 'mesh',
    severity: 'critical',
    unit: 'state',
    above: 0,
    marginRatio: 0,
    forMs: 0,
    fired: (database) => `${database} has more than one primary or source`,
    resolved: (database) => `${database} no longer has more than one primary or source`,
    remedy: 'Programs may write to the wrong one. See what to do: rdb doctor.',
  },
  copies: {
    scope: 'mesh',
    severity: 'warning',
    unit: 'state',
    above: 0,
    marginRatio: 0,
    forMs: 10 * minuteMs,
    fired: (database) => `The copies of ${database} differ`,
    resolved: (database) => `The copies of ${database} no longer differ`,
    remedy: 'Copy the right data to the other nodes.',
  },
  memberFailed: {
    ...OUTAGE,
    fired: (node) => `${node} has failed`,
    resolved: (node) => `${node} is back, or was removed`,
    remedy: 'It answers again, and is readmitted when its probation ends.',
  },
  noReadyCopy: {
    ...OUTAGE,
    fired: (database) => `No node can answer queries on ${database}`,
    resolved: (database) => `Queries on ${database} are answered again`,
    remedy: 'Start one of its nodes again, or serve a copy on another one.',
  },
  noPrimary: {
    ...OUTAGE,
    fired: (database) => `${database} has no primary and takes no writes`,
    resolved: (database) => `${database} has a primary again`,
    remedy: 'Start the primary again, or promote a replica. Reads go on.',
  },
  lastCopy: {
    ...OUTAGE,
    severity: 'warning',
    fired: (database) => `${database} has one copy left`,
    resolved: (database) => `${database} no longer depends on one copy`,
    remedy: 'Bring the other copies back before the last one fails, too.',
  },
  noLeader: {
    ...OUTAGE,
    fired: () => 'The nodes cannot agree',
    resolved: () => 'The nodes can agree again',
    remedy: 'See which voters or etcd servers are down: rdb coordination:status.',
  },
  leasesRefused: {
    ...OUTAGE,
    scope: 'node',
    fired: () => 'Leases are refused',
    resolved: () => 'Leases are given again',
    remedy: 'Raise the fencing tokens, which is safe at any time: rdb coordination:raise-tokens.',
  },
  writesRefused: {
    ...OUTAGE,
    scope: 'node',
    fired: (database) => `The primary of ${database} takes no writes`,
    resolved: (database) => `The primary of ${database} no longer refuses writes`,
    remedy: 'See why on its node: rdb doctor.',
  },
  voterDown: {
    ...RISK,
    scope: 'mesh',
    /** Longer than a reboot, and than the replacement by another member. */
    forMs: 5 * minuteMs,
    fired: (node) => `The coordination group lacks the vote of ${node}`,
    resolved: (node) => `${node} votes again, or is no longer a voter`,
    remedy: 'Free or repair its disk. It then votes again by itself.',
  },
  memberStopped: {
    ...RISK,
    scope: 'mesh',
    /** Longer than a reboot that installs updates. */
    forMs: 15 * minuteMs,
    fired: (node) => `${node} was stopped and has not returned`,
    resolved: (node) => `${node} is back, or was removed`,
    remedy: 'Start it again, or remove it if it is gone for good.',
  },
  coordinationGroups: {
    ...OUTAGE,
    fired: () => 'The nodes of this mesh agree through different groups',
    resolved: () => 'All nodes of this mesh agree through the same group again',
    remedy:
      'Each group gives out its own leases, so a job may run twice. Keep one of them, as the guide to coordination says under "When voters fail".',
  },
  sharedIdentity: {
    ...OUTAGE,
    forMs: 0,
    fired: (node) => `Two processes use the identity of ${node}`,
    resolved: (node) => `Only one process uses the identity of ${node}`,
    remedy:
      'One data folder is a copy of the other, as after cloning a machine. Stop the one that was copied later, and delete identity.key from its data folder. If it has a primary, keep its file: it may have writes that the other lacks.',
  },
  certificate: {
    scope: 'node',
    severity: 'warning',
    unit: 'state',
    above: 0,
    marginRatio: 0,
    forMs: 0,
    fired: (path, node) => `The certificate ${path} on node ${node} must be renewed`,
    resolved: (path, node) => `The certificate ${path} on node ${node} was renewed`,
    remedy: 'Renew it, then let the node load it: clients refuse an expired one.',
  },
  followerStuck: {
    scope: 'node',
    severity: 'critical',
    unit: 'state',
    above: 0,
    marginRatio: 0,
    forMs: minuteMs,
    fired: (database, node) => `The follower of ${database} on node ${node} is stuck`,
    resolved: (database, node) => `The follower of ${database} on node ${node} is no longer stuck`,
    remedy: 'See why on its node: rdb doctor.',
  },
  followerLag: {
    scope: 'node',
    severity: 'warning',
    unit: 'ms',
    above: minuteMs,
    marginRatio: 0.25,
    forMs: 5 * minuteMs,
    measure: (database, node) => `The lag of the follower of ${database} on node ${node}`,
    remedy:
      'The source changes faster than the follower can fetch. Raise the bandwidth of the follower, or check its disk and the network to its source.',
  },
  serverDown: {
    ...OUTAGE,
    scope: 'node',
    fired: (server) => `The server of ${server} is down`,
    resolved: (server) => `The server of ${server} is back, or is no longer listed`,
    remedy: 'Start the server, or take it out of the URL.',
  },
  serverLag: {
    scope: 'node',
    severity: 'warning',
    unit: 'ms',
    above: minuteMs,
    marginRatio: 0.25,
    forMs: 5 * minuteMs,
    measure: (server) => `The lag of the replica of ${server}`,
    remedy:
      'Other servers carry its reads. Check pg_stat_replication at the primary, and the disk and the long queries of the replica.',
  },
  copyAvoided: {
    ...RISK,
    fired: (copy) => `Reads avoid the copy of ${copy}`,
    resolved: (copy) => `Reads no longer avoid the copy of ${copy}`,
    remedy: 'See why: rdb status.',
  },
  transactionInDoubt: {
    ...OUTAGE,
    scope: 'node',
    forMs: minuteMs,
    fired: (database) => `${database} holds a transaction in doubt`,
    resolved: (database) => `${database} no longer holds a transaction in doubt`,
    remedy: 'It keeps its locks. See what it waits for: rdb transactions.',
  },
  noSuccessor: {
    ...RISK,
    fired: (database) => `Nobody would take over the writes of ${database} now`,
    resolved: (database) => `The writes of ${database} no longer lack a successor`,
    remedy:
      'A takeover needs a follower and three voters. See which nodes to start or add: rdb members.',
  },
  takeoverRefused: {
    ...RISK,
    fired: (database) => `The settings failover and sync of ${database} are refused`,
    resolved: (database) => `The settings failover and sync of ${database} are no longer refused`,
    remedy:
      'A takeover needs three voters. See which nodes to start or add: rdb coordination:status.',
  },
  unmerged: {
    ...RISK,
    forMs: 0,
    fired: (database) => `A takeover of ${database} has left commits behind`,
    resolved: (database) => `The unmerged files of ${database} are gone`,
    remedy: 'Compare each file with the database, and delete it when you are done.',
  },
  archiveBehind: {
    ...RISK,
    fired: (database) => `The archive of ${database} is behind or fails`,
    resolved: (database) => `The archive of ${database} is current again`,
    remedy: 'Check the bucket or folder, and the AWS_* variables of the primary.',
  },
  longLog: {
    ...RISK,
    fired: (database) => `No checkpoint shortens the write-ahead log of ${database}`,
    resolved: (database) => `The write-ahead log of ${database} is short again`,
    remedy:
      'End its long transactions and queries. If there are none, look at the log of the node.',
  },
  clientWait: {
    ...RISK,
    unit: 'ms',
    above: 1_000,
    marginRatio: 0.5,
    /** Shorter than the 30 s after which a client's wait fails. */
    forMs: 15_000,
    measure: (database, node) => `The longest wait for a connection to ${database} on node ${node}`,
    remedy:
      'See who holds the connections in the tables clients and pools of the database reedbase. End long transactions, or allow more connections.',
  },
  databasePaused: {
    ...RISK,
    scope: 'mesh',
    forMs: 5 * minuteMs,
    fired: (database) => `${database} is paused, and its clients wait`,
    resolved: (database) => `${database} is resumed`,
    remedy: 'Resume it if the maintenance is over.',
  },
} as const satisfies Readonly<Record<string, RuleSpec>>

export type AlertRuleName = keyof typeof SPECS
export const ALERT_RULES: Readonly<Record<AlertRuleName, RuleSpec>> = SPECS
export const ALERT_RULE_NAMES = Object.keys(SPECS) as AlertRuleName[]

/** Settings of a rule that users can change. */
export interface AlertRuleSettings {
  readonly enabled: boolean
  /** Threshold in the rule's unit; 0 for a `state`. */
  readonly above: number
  readonly forMs: number
  readonly severity: AlertSeverity
}

export const ALERT_RANGES: Readonly<
  Record<'percent' | 'ms' | 'for', Pick<OptionRange, 'min' | 'max'>>
> = {
  percent: { min: 0, max: 100 },
  ms: { min: 0.001, max: 86_400_000 },
  for: { min: 0, max: 86_400_000 },
}

export type AlertRuleOverrides = Readonly<
  Partial<Record<AlertRuleName, Readonly<Partial<AlertRuleSettings>>>>
>

/** All rules, with defaults for missing settings. */
export function alertRulesOf(
  overrides: AlertRuleOverrides,
): Readonly<Record<AlertRuleName, AlertRuleSettings>> {
  return Object.fromEntries(
    ALERT_RULE_NAMES.map((name) => {
      const { above, forMs, severity } = ALERT_RULES[name]
      return [name, { enabled: true, above, forMs, severity, ...overrides[name] }]
    }),
  ) as Record<AlertRuleName, AlertRuleSettings>
}
