/**
 * Every option of a node by group, with its form, default and help text. Defaults and ranges of
 * machines stand with the machines in core.
 */
import { ALERT_RULE_NAMES } from '../../monitoring/alerts/core/rules.ts'
import { ADMISSION_OPTIONS } from '../../queries/admission/core/options.ts'
import { CACHE_OPTIONS } from '../../queries/cache/core/options.ts'
import { COMPRESSION_MODES } from '../../query-protocol/core/compression-choice.ts'
import { LATENCY_OPTIONS } from '../../mesh/latency/core/options.ts'
import { HOTSPOT_OPTIONS } from '../../queries/routing/core/hotspots.ts'
import { LOAD_OPTIONS } from '../../mesh/load/core/options.ts'
import { LABELS_MAX } from '../../mesh/membership/core/labels.ts'
import { MEMBERSHIP_PRESETS, type MembershipPreset } from '../../mesh/membership/core/options.ts'
import type { OptionRange } from '../../base/options/core/ranges.ts'
import { HEDGING_OPTIONS } from '../../queries/routing/core/hedging.ts'
import { ROUTING_OPTIONS } from '../../queries/routing/core/options.ts'
import { STRATEGY_NAMES } from '../../queries/routing/core/strategies/registry.ts'
import { TRANSACTION_OPTIONS } from '../../queries/transactions/core/options.ts'
import { labelForm } from '../../base/name-forms.ts'
import { ALERT_RECEIVERS_MAX, alertReceiver } from '../../monitoring/alerts/receiver-option.ts'
import { alertRule } from '../../monitoring/alerts/rule-option.ts'
import { database } from '../../databases/options.ts'
import { COORDINATION_OPTION_SPECS } from '../../coordination/options.ts'
import { memberLabel } from '../../mesh/membership/label-option.ts'
import { HTTP_OPTION_SPECS } from '../../servers/http/options.ts'
import { PEER_OPTION_SPECS } from '../../mesh/membership/access/options.ts'
import { POSTGRES_OPTION_SPECS } from '../../servers/postgres/options.ts'
import {
  choice,
  type Form,
  host,
  inRange,
  joinTarget,
  listen,
  onOff,
  path,
  peerId,
  seed,
  text,
  url,
  writeNumber,
} from '../../base/options/forms.ts'

export interface OptionSpec {
  readonly form: Form<unknown>
  /** The default in the user's notation; null: none, or computed as `help` says. */
  readonly default: string | boolean | null
  /** Says first what the option is, then when to set it. */
  readonly help: string
  /** The flag, where it is not the key in kebab case. */
  readonly flag?: string
  /** Given for a list: the maximum number of its items. */
  readonly listMax?: number
}

const HOUR_MS = 3_600_000
const label = text(
  'name',
  labelForm,
  'up to 63 letters, digits, dots, hyphens and underscores, a letter or digit first',
)
const count = (min: number, max: number): Form<number> => inRange({ unit: 'count', min, max })
const decimal = (min: number, max: number): Form<number> => inRange({ unit: 'ratio', min, max })
const duration = (min: number, max: number): Form<number> => inRange({ unit: 'ms', min, max })
const size = (min: number, max: number): Form<number> => inRange({ unit: 'bytes', min, max })

/** Takes over the option of a machine in core. */
function ofMachine(range: OptionRange): {
  readonly form: Form<number>
  readonly default: string
  readonly help: string
} {
  return {
    form: inRange(range),
    default: writeNumber(range.default, range.unit),
    help: range.description,
  }
}

export const OPTION_SPECS = {
  'Identity and network': {
    name: {
      form: label,
      default: null,
      help: 'Name of this node in the mesh; the default is the host name. Set it if two hosts share a name, or to show a friendlier one.',
    },
    dataDir: {
      form: path,
      default: '.reedbase',
      help: "Folder for the node's key, keyring and local socket. Set it to run several nodes on one host, each with its own folder.",
    },
    listen: {
      form: listen,
      default: '127.0.0.1:7400',
      help: 'IP address and port for other nodes, TCP and UDP. Set it to 0.0.0.0:7400 to let nodes on other hosts connect; port 0 picks a free port.',
    },
    advertise: {
      form: host,
      default: null,
      help: 'Host or host:port at which other nodes reach this one; the default is the address it listens on. Set it behind NAT or in a container.',
    },
    seeds: {
      form: seed,
      default: null,
      flag: 'seed',
      listMax: 64,
      help: 'Address of a node to join through. Set it on every node but the first; repeat it so that a join survives the loss of one. dns:host:port uses all addresses of a name, such as a headless service.',
    },
    join: {
      form: joinTarget,
      default: null,
      help: 'Mesh to join at the start: an invitation that rdb invite printed, the address of a node, or local for the node that you run on this host. An invitation also brings the cluster key. Unless listen is set, the node listens where the other one reaches it.',
    },
    discover: {
      form: onOff,
      default: false,
      help: 'Find nodes of the same cluster on the local network by multicast DNS, and join them. Set it on every node of an office or home network, together with a cluster key and listen beyond loopback. Anyone on that network sees that the node is there.',
    },
    cluster: {
      form: label,
      default: 'reedbase',
      help: 'Name of the cluster. Set it to keep clusters apart: nodes with different names never join, even with the same key.',
    },
    allowPeers: {
      form: peerId,
      default: null,
      flag: 'allow-peer',
      listMax: 512,
      help: 'PeerId of a node that may connect. Set it to refuse all others; repeat it for each node. rdb peers:allow adds to the list while the node runs.',
    },
    denyPeers: {
      form: peerId,
      default: null,
      flag: 'deny-peer',
      listMax: 512,
      help: 'PeerId of a node that must not connect; repeat it for each node. rdb peers:deny adds to the list while the node runs.',
    },
    ...PEER_OPTION_SPECS,
    ...COORDINATION_OPTION_SPECS,
    insecure: {
      form: onOff,
      default: false,
      help: 'Listen beyond loopback without a cluster key. Set it only on a trusted network: anyone who reaches the port can join.',
    },
    datacenter: {
      form: label,
      default: 'default',
      help: 'Location of this node. Set it if the mesh spans several sites, so that zone hints and the strategy locality keep queries near.',
    },
    rack: {
      form: label,
      default: 'default',
      help: 'Location within the datacenter. Set it to keep queries within a rack.',
    },
    labels: {
      form: memberLabel,
      default: null,
      flag: 'label',
      listMax: LABELS_MAX,
      help: 'Label of this node, as key=value or key; repeat it for each. Set it to choose nodes by what they have: label=gpu in a hint, or rdb members --label gpu.',
    },
    capacity: {
      form: decimal(0.01, 1000),
      default: '1',
      help: 'Weight of this node relative to the others. Raise it on faster hosts to give them more of the shared load.',
    },
    connectionsMax: {
      form: count(4, 4096),
      default: '64',
      help: 'Maximum number of nodes that this one stays connected to. Raise it in large meshes to avoid new connections; each takes memory and a file descriptor.',
    },
    seedRetryMax: {
      form: duration(1_000, HOUR_MS),
      default: '30s',
      help: 'Longest pause between attempts to reach the seeds while this node is alone; the first is 500 ms and each one doubles. Lower it to join sooner after an outage.',
    },
  },

  Databases: {
    databases: {
      form: database,
      default: null,
      flag: 'db',
      listMax: 256,
      help: 'Database to serve, as name=path: a .duckdb file, a folder of data files (CSV, JSON, Excel, Parquet), one such file, or a postgres:// URL. Repeat it for each database. Settings follow after commas, such as role=primary to accept writes, threads=2 or memory=1GB; cpuThreshold and strategy replace those of the node.',
    },
    tableCacheSize: {
      form: size(10_000_000, 1_000_000_000_000_000),
      default: null,
      help: 'Disk space for the tables that the node makes of data files; the default is half of what is free. The tables unused for longest make room for others. Lower it if other programs need the disk.',
    },
  },

  'Health and load': {
    cpuThreshold: ofMachine(LOAD_OPTIONS.cpuPercent),
    memoryThreshold: ofMachine(LOAD_OPTIONS.memoryPercent),
    overloadLeaveMargin: ofMachine(LOAD_OPTIONS.leaveMarginPercent),
    overloadDwell: ofMachine(LOAD_OPTIONS.dwellMs),
    loadInterval: ofMachine(LOAD_OPTIONS.intervalMs),
    pingInterval: ofMachine(LATENCY_OPTIONS.pingIntervalMs),
    pingTimeout: ofMachine(LATENCY_OPTIONS.pingTimeoutMs),
    latencyThreshold: {
      form: duration(1, 60_000),
      default: '200ms',
      help: 'Round trip at which a peer counts as degraded. Raise it if all your sites are further apart than this.',
    },
    unhealthyAfterFailures: {
      form: count(1, 100),
      default: '3',
      help: 'Consecutive failed pings after which a peer counts as unhealthy. Raise it on lossy networks.',
    },
  },

  'Routing and queries': {
    strategy: {
      form: choice(STRATEGY_NAMES),
      default: 'nearest',
      help: 'How to choose the node for a query that leaves this one. Set round-robin or least-connections to spread load evenly, locality to keep it within a site. A database or a query can name its own.',
    },
    failoverMax: ofMachine(ROUTING_OPTIONS.failoverMax),
    hedgeAfter: ofMachine(HEDGING_OPTIONS.afterMs),
    readYourWrites: {
      form: duration(0, HOUR_MS),
      default: '5s',
      help: 'After a write, send the reads of the same session to the node that took it for this long. Raise it above the replication lag of your copies. PostgreSQL needs it only where a server does not tell its position.',
    },
    tableAffinity: {
      form: onOff,
      default: false,
      help: 'Send reads of one table to the same peer while it is healthy. Set it if nodes answer faster from memory.',
    },
    hotspotRate: ofMachine(HOTSPOT_OPTIONS.queriesPerSecond),
    cacheSize: ofMachine(CACHE_OPTIONS.bytesMax),
    cacheAge: ofMachine(CACHE_OPTIONS.ageMsMax),
    coalesce: {
      form: onOff,
      default: false,
      help: 'Run identical concurrent reads once and share the result. Set it if many clients send the same query at the same time.',
    },
    compression: {
      form: choice(COMPRESSION_MODES),
      default: 'auto',
      help: 'When to compress results between nodes. auto: on links slower than 256 Mbit/s, if the data shrinks. always: whenever the data shrinks, if both nodes are set so. never: in neither direction.',
    },
    inFlightMax: ofMachine(ADMISSION_OPTIONS.limitMax),
    transactionsMax: ofMachine(TRANSACTION_OPTIONS.openMax),
    transactionIdle: ofMachine(TRANSACTION_OPTIONS.idleMs),
    transactionLimit: ofMachine(TRANSACTION_OPTIONS.lifetimeMs),
    quorumMin: {
      form: count(1, 100_000),
      default: null,
      help: 'Reachable nodes needed for a quorum, this one included; the default is more than half of the expected nodes. Set it if minorityPolicy must act on a fixed number.',
    },
    minorityPolicy: {
      form: choice(['serve', 'read-only', 'refuse']),
      default: 'serve',
      help: 'What this node does without a quorum: serve all queries, refuse writes (read-only) or refuse all. Set it if a cut-off site must not write or answer.',
    },
    drain: {
      form: duration(0, HOUR_MS),
      default: '10s',
      help: 'How long a stopping node lets queries finish before it cancels them. Raise it if your queries run longer.',
    },
  },

  Membership: {
    'membership.preset': {
      form: choice(Object.keys(MEMBERSHIP_PRESETS) as MembershipPreset[]),
      default: 'lan',
      help: 'Timing of failure detection. Set wan if the nodes are in several sites, local if they share one host.',
    },
  },

  HTTP: HTTP_OPTION_SPECS,
  'PostgreSQL clients': POSTGRES_OPTION_SPECS,

  'Tables, alerts and traces': {
    'tables.write': {
      form: choice(['on', 'off']),
      default: 'on',
      help: 'Whether to record latency.csv, load.csv and metrics/p2p.csv in the data folder. Set off to save disk writes.',
    },
    'tables.rawRetention': {
      form: duration(HOUR_MS, 8_760 * HOUR_MS),
      default: '168h',
      help: 'How long single samples are kept. Raise it to look further back in detail.',
    },
    'tables.aggregateRetention': {
      form: duration(HOUR_MS, 87_600 * HOUR_MS),
      default: '2160h',
      help: 'How long averages per minute are kept; not shorter than tables.rawRetention. Raise it for a longer history.',
    },
    'tables.sizeMax': {
      form: size(1_000_000, 1e12),
      default: '1GB',
      help: 'Maximum disk space of these tables; the oldest rows go first. Raise it in large meshes.',
    },
    'tables.metricsInterval': {
      form: duration(1_000, HOUR_MS),
      default: '60s',
      help: 'Time between two samples in metrics/p2p.csv. Lower it to see short peaks.',
    },
    queryLog: {
      form: choice(['full', 'redacted', 'off']),
      default: 'full',
      help: 'What the node remembers of the last 1,000 queries for the dashboard. Set redacted to leave out the SQL text, or off to keep nothing.',
    },
    'slowQueries.after': {
      form: duration(1, 24 * HOUR_MS),
      default: '1s',
      help: 'Time that a client waits for a query, from which the query is slow and is kept with its plan. Set it to what your users accept.',
    },
    'slowQueries.rows': {
      form: count(1, 1e12),
      default: '100000',
      help: 'Returned rows from which a query is slow. Raise it where large results are normal.',
    },
    'alerts.webhook': {
      form: url,
      default: null,
      help: 'URL that receives a JSON POST when an alert starts or ends. Set it to get alerts in your chat or pager.',
    },
    'alerts.receivers': {
      form: alertReceiver,
      default: null,
      flag: 'alert-receiver',
      listMax: ALERT_RECEIVERS_MAX,
      help: 'Post alerts in the format of Slack, Alertmanager or PagerDuty; repeat it for each receiver. Set it on several nodes, so that one can tell of the failure of another.',
    },
    'alerts.rules': {
      form: alertRule,
      default: null,
      flag: 'alert',
      listMax: ALERT_RULE_NAMES.length,
      help: 'Change an alert rule, such as cpu=95,for=2m,severity=warning or disk=off; repeat it for each rule. Set it if an alert fires too early or too often.',
    },
    'traces.endpoint': {
      form: url,
      default: null,
      help: 'OTLP/HTTP address for traces, such as http://127.0.0.1:4318/v1/traces. Set it to see queries in your tracing system.',
    },
    'traces.sampleRatio': {
      form: decimal(0, 1),
      default: '1',
      help: 'Share of queries that are traced, unless the caller decides. Lower it under heavy load.',
    },
  },

  Restarts: {
    upgradeCommand: {
      form: text('command', /^[^\0]{1,4000}$/, 'a shell command of up to 4,000 characters'),
      default: null,
      help: 'Shell command that installs the new version of this software, for rdb restart --upgrade. It runs as the user of the node, in the data folder. Set it on every node that you upgrade from another one.',
    },
  },

  Log: {
    logLevel: {
      form: choice(['debug', 'info', 'warn', 'error']),
      default: 'info',
      help: 'Lowest severity that is logged. Set debug to find a problem.',
    },
    logFormat: {
      form: choice(['auto', 'pretty', 'json']),
      default: 'auto',
      help: 'Format of the log on stdout. auto: pretty on a terminal, JSON lines otherwise.',
    },
  },
} as const satisfies Readonly<Record<string, Readonly<Record<string, OptionSpec>>>>
