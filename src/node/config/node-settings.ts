/**
 * The options of `createNode`: the configuration file as an object. Values carry their unit
 * (`'30s'`, `'512MB'`). docs/OPTIONS.md has their ranges, defaults and meanings. The types are
 * written out, so that editors and docs/api show them plainly; a test checks them against the
 * options that the features declare.
 */
import type { AlertRuleName } from '../../monitoring/alerts/core/rules.ts'
import type { AdmissionOptions } from '../../queries/admission/core/options.ts'
import type { TwoHopOptions } from '../../mesh/latency/core/two-hop-options.ts'
import type { HotspotOptions } from '../../queries/routing/core/hotspots.ts'
import type { MembershipOptions, MembershipPreset } from '../../mesh/membership/core/options.ts'
import type { MinorityPolicy } from '../../mesh/membership/partitions/core/quorum.ts'
import type { Allowed } from '../../base/core/allowed.ts'
import type { MessageRules, PeerAction } from '../../mesh/membership/access/core/peer-rules.ts'
import type { AffinityOptions } from '../../queries/routing/core/affinity.ts'
import type { FeedbackOptions } from '../../queries/routing/core/feedback/options.ts'
import type { HedgingOptions } from '../../queries/routing/core/hedging.ts'
import type { RoutingOptions } from '../../queries/routing/core/options.ts'
import type { OutlierOptions } from '../../queries/routing/core/feedback/outliers.ts'
import type { RetryBudgetOptions } from '../../queries/routing/core/retry-budget.ts'
import type { StrategyName } from '../../query-protocol/core/strategy-names.ts'
import type { TableSettings } from '../../engines/file-tables.ts'
import type { DatabaseRole, QueryEngine } from '../../engines/engine.ts'

/** A duration with its unit, such as `500ms`, `30s`, `5m` or `1h`. */
export type Duration = string

/** The name of a built-in or custom strategy. */
export type StrategyChoice = StrategyName | (string & Record<never, never>)

export interface DatabaseSettings {
  /**
   * A .duckdb file, a folder of data files (CSV, JSON, Excel, Parquet), one such file, or a
   * postgres:// URL. A relative path starts from the working directory.
   */
  readonly path: string
  readonly role?: DatabaseRole
  /** `auto`: when this primary dies, a follower takes its writes. That needs three voters. */
  readonly failover?: 'auto' | 'manual'
  /** 1: a write is acknowledged only when the synchronous follower has it on disk. */
  readonly sync?: 0 | 1
  /** Whether writes go on or wait while `sync: 1` has no follower. Default `continue`. */
  readonly withoutFollower?: 'continue' | 'block'
  /** How long earlier states stay for `rdb db:recover`. By default none do. */
  readonly keep?: Duration
  /** Disk space for them. Default: three times the database, and at least 1 GB. */
  readonly keepSize?: string
  /** A folder, or `s3://bucket/prefix`, to which the primary sends its changes every 10 s. */
  readonly archive?: string
  /** How long archived states stay. Default `168h`. */
  readonly archiveKeep?: string
  readonly threads?: number
  /** Memory of its engine, such as `1GB`. */
  readonly memory?: string
  readonly strategy?: StrategyChoice
  /**
   * The writes that reads through this node must see, unless they ask for something else. Default:
   * all commits, and while the primary is down all that a failover would keep.
   */
  readonly consistency?: 'strong' | 'node' | 'eventual'
  /**
   * What a PostgreSQL client reads after a plain BEGIN, until it writes: every commit, or what the
   * consistency of its session demands. Default `strong`.
   */
  readonly transactionReads?: 'strong' | 'session'
  /** `all`: every PostgreSQL server takes writes, and passes them to the others. Default `one`. */
  readonly writers?: 'one' | 'all'
  /** How much further than the nearest copy a cheaper one may be. Default: the node's value. */
  readonly within?: Duration
  /** Sends reads to the cheapest copy within that bound, even while this node is healthy. */
  readonly cheapest?: boolean
  /** Settings for the tables of data files, by table name. */
  readonly tables?: Readonly<Record<string, TableSettings>>
  /**
   * Maximum age of the last state of a table that queries get while its changed files are being
   * read. Without this option, queries wait.
   */
  readonly serveStale?: Duration
  /** Whether assumptions about data files, such as a title that is left out, fail queries too. */
  readonly strict?: boolean
  /**
   * With false, texts of data files such as `Sep 28, 2019` or `12 %` stay text. With true, codes
   * such as `2019-Q3` are converted too.
   */
  readonly convertText?: boolean
  /** Encoding of text files without a byte order mark, such as `windows-1252`. Default: UTF-8. */
  readonly encoding?: string
  /** Duration from which a query counts as slow. */
  readonly slowAfter?: Duration
  readonly slowRows?: number
  /**
   * CPU threshold in percent. It replaces the node's value for this database, as do
   * `memoryThreshold`, `overloadLeaveMargin` and `overloadDwell`.
   */
  readonly cpuThreshold?: number
  readonly memoryThreshold?: number
  readonly overloadLeaveMargin?: number
  readonly overloadDwell?: Duration
}

/** A DuckDB file or data files of another node, of which this node keeps an equal copy. */
export interface FollowedDatabaseSettings extends Omit<
  DatabaseSettings,
  | 'path'
  | 'role'
  | 'tables'
  | 'strict'
  | 'convertText'
  | 'encoding'
  | 'failover'
  | 'sync'
  | 'withoutFollower'
> {
  readonly follow: true
  /** Limit for fetching, in bytes a second, such as `10MB`. */
  readonly bandwidth?: string
}

/** A database with a custom engine. */
export interface EngineDatabaseSettings {
  /** An engine, or the name of one in the `engines` passed to `createNode`. */
  readonly engine: QueryEngine | string
  readonly strategy?: StrategyChoice
  readonly cpuThreshold?: number
  readonly memoryThreshold?: number
  readonly overloadLeaveMargin?: number
  readonly overloadDwell?: Duration
  /** Passed unchanged to the factory of a named engine. */
  readonly settings?: unknown
}

/** Drops the unit from a name, since the value carries it. */
type WithoutUnit<Name extends string> = Name extends `${infer Base}Ms`
  ? Base
  : Name extends `${infer Base}MsMax`
    ? `${Base}Max`
    : Name extends `${infer Base}MsMin`
      ? `${Base}Min`
      : Name
type Group<Options, Elsewhere extends string = never> = {
  readonly [Name in Exclude<keyof Options & string, Elsewhere> as WithoutUnit<Name>]?:
    number | Duration
}
type WeightName = keyof RoutingOptions & `adaptive${string}`

/** Options that steer the choice among copies, by group. docs/ROUTING-OPTIONS.md explains each. */
export interface RoutingSettings {
  readonly adaptive?: {
    readonly [
      Name in WeightName as Name extends `adaptive${infer Rest}` ? Uncapitalize<Rest> : never
    ]?: number
  }
  readonly choice?: Group<RoutingOptions, WeightName | 'failoverMax' | 'staleAfterMs'>
  readonly feedback?: Group<FeedbackOptions>
  readonly outliers?: Group<OutlierOptions>
  readonly gate?: Group<AdmissionOptions, 'limitMax'>
  readonly twoHop?: Group<TwoHopOptions>
  readonly affinity?: Group<AffinityOptions>
  readonly hedging?: Group<HedgingOptions, 'afterMs'>
  readonly retries?: Group<RetryBudgetOptions>
  readonly hotspots?: Group<HotspotOptions, 'queriesPerSecond'>
}

export interface NodeSettings {
  readonly name?: string
  readonly dataDir?: string
  readonly listen?: string
  readonly advertise?: string
  readonly seeds?: readonly string[]
  readonly join?: string
  readonly discover?: boolean
  readonly cluster?: string
  readonly allowPeers?: readonly string[]
  readonly denyPeers?: readonly string[]
  /** Rights of other nodes here: `all`, `none` or the PeerIds of those that have them. */
  readonly peers?: { readonly [Action in PeerAction]?: Allowed } & {
    /** Peers that may send messages, or a mapping by type, such as `{ 'jobs.*': 'none' }`. */
    readonly messages?: MessageRules
  }
  /** `on`, or the URL of etcd, such as `etcd://etcd1:2379`. */
  readonly coordination?: string
  readonly coordinationPace?: 'default' | 'fast'
  readonly insecure?: boolean
  readonly datacenter?: string
  readonly rack?: string
  readonly role?: 'auto' | 'data' | 'witness' | 'application'
  /** Values by key; an empty text for a label without value. */
  readonly labels?: Readonly<Record<string, string | number | boolean>> | readonly string[]
  readonly capacity?: number
  /** Prices of this node, as plain numbers in the one currency of the mesh. */
  readonly price?: {
    /** A GB that this node sends to another datacenter. */
    readonly gb?: number
    /** Replaces `gb` for single destinations, by datacenter. */
    readonly gbTo?: Readonly<Record<string, number>> | readonly string[]
    /** A second of query time at this node. */
    readonly second?: number
  }
  readonly connectionsMax?: number
  readonly seedRetryMax?: Duration
  /** Databases by name; a text is a path. `*` stands for all databases of a PostgreSQL server. */
  readonly databases?: Readonly<
    Record<string, string | DatabaseSettings | FollowedDatabaseSettings | EngineDatabaseSettings>
  >
  /** Disk space for the tables made of data files, such as `20GB`. */
  readonly tableCacheSize?: string
  readonly pingInterval?: Duration
  readonly pingTimeout?: Duration
  readonly latencyThreshold?: Duration
  readonly unhealthyAfterFailures?: number
  readonly loadInterval?: Duration
  /** Percent. */
  readonly cpuThreshold?: number
  /** Percent. */
  readonly memoryThreshold?: number
  /** Percent. */
  readonly overloadLeaveMargin?: number
  readonly overloadDwell?: Duration
  readonly failoverMax?: number
  readonly strategy?: StrategyChoice
  readonly within?: Duration
  readonly hedgeAfter?: Duration
  readonly readYourWrites?: Duration
  readonly forecast?: 'show' | 'on'
  readonly hotspotRate?: number
  readonly tableAffinity?: boolean
  /** Memory for cached results, such as `256MB`. */
  readonly cacheSize?: string
  readonly cacheAge?: Duration
  readonly coalesce?: boolean
  readonly compression?: 'auto' | 'always' | 'never'
  readonly queryTransport?: 'auto' | 'libp2p'
  readonly inFlightMax?: number
  readonly transactionsMax?: number
  readonly transactionIdle?: Duration
  readonly transactionLimit?: Duration
  readonly quorumMin?: number
  readonly minorityPolicy?: MinorityPolicy
  readonly drain?: Duration
  /**
   * Command that upgrades the program. Only `rdb start` uses it: a program restarts its own node.
   */
  readonly upgradeCommand?: string
  /** Only `rdb start` uses it: a node never changes the priority of a program. */
  readonly normalPriority?: boolean
  readonly routing?: RoutingSettings
  readonly membership?: { readonly preset?: MembershipPreset } & {
    readonly [Name in keyof MembershipOptions as WithoutUnit<Name>]?: number | Duration
  }
  /** HTTP is off unless `listen` is set. */
  readonly http?: {
    readonly listen?: string
    readonly tokenFile?: string
    readonly requireToken?: boolean
    readonly tlsCert?: string
    readonly tlsKey?: string
    readonly requestsMax?: number
    /** Such as `1MB`. */
    readonly bodyMax?: string
    readonly rowsMax?: number
    readonly timeoutMax?: Duration
  }
  /** Serves PostgreSQL clients if `listen` or `socketDir` is set. */
  readonly postgres?: {
    readonly listen?: string
    readonly sharePort?: boolean
    readonly socketDir?: string
    readonly tlsCert?: string
    readonly tlsKey?: string
    readonly connectionsMax?: number
  }
  readonly tables?: {
    readonly write?: 'on' | 'off'
    readonly rawRetention?: Duration
    readonly aggregateRetention?: Duration
    /** Such as `1GB`. */
    readonly sizeMax?: string
    readonly metricsInterval?: Duration
  }
  readonly queryLog?: 'full' | 'redacted' | 'off'
  readonly slowQueries?: { readonly after?: Duration; readonly rows?: number }
  /** Rules by name: `off`, a threshold, or the settings to change. */
  readonly alerts?: {
    readonly webhook?: string
    /** Such as `slack=https://hooks.slack.com/services/…`. */
    readonly receivers?: readonly string[]
    readonly rules?: {
      readonly [Rule in AlertRuleName]?:
        | 'off'
        | number
        | {
            readonly above?: number
            readonly for?: Duration
            readonly severity?: 'warning' | 'critical'
          }
    }
  }
  readonly traces?: { readonly endpoint?: string; readonly sampleRatio?: number }
  /** Used by `rdb start` only; a program passes its own log to `createNode`. */
  readonly logLevel?: 'debug' | 'info' | 'warn' | 'error'
  readonly logFormat?: 'auto' | 'pretty' | 'json'
}
