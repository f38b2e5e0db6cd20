/**
 * Collects the options that the features declare into one table, in the groups and the order of the
 * help text and docs/OPTIONS.md.
 */
import type { OptionSpec, OptionSpecs } from '../../base/options/specs.ts'
import { COORDINATION_OPTION_SPECS } from '../../coordination/options.ts'
import { DATABASES_OPTION_SPECS } from '../../databases/options.ts'
import { PING_OPTION_SPECS } from '../../mesh/latency/options.ts'
import { OVERLOAD_OPTION_SPECS } from '../../mesh/load/options.ts'
import { ACCESS_OPTION_SPECS } from '../../mesh/membership/access/options.ts'
import { JOINING_OPTION_SPECS } from '../../mesh/membership/joining/options.ts'
import {
  FAILURE_DETECTION_OPTION_SPECS,
  MEMBER_OPTION_SPECS,
  QUORUM_OPTION_SPECS,
} from '../../mesh/membership/options.ts'
import { PRICE_OPTION_SPECS } from '../../mesh/membership/price-options.ts'
import { TRANSPORT_OPTION_SPECS } from '../../mesh/transport/options.ts'
import { MONITORING_OPTION_SPECS } from '../../monitoring/options.ts'
import {
  DATA_DIR_OPTION_SPECS,
  LOG_OPTION_SPECS,
  PRIORITY_OPTION_SPECS,
  RESTART_OPTION_SPECS,
  SHUTDOWN_OPTION_SPECS,
} from '../options.ts'
import { QUERIES_OPTION_SPECS } from '../../queries/options.ts'
import { HTTP_OPTION_SPECS } from '../../servers/http/options.ts'
import { POSTGRES_OPTION_SPECS } from '../../servers/postgres/options.ts'

export const CONFIG_ENV = 'REEDBASE_CONFIG'
/** The configuration file in the data folder, read unless `--config` names another. */
export const DATA_DIR_CONFIG = 'reedbase.yaml'
/** Adds stack traces to error messages. */
export const DEBUG_ENV = 'REEDBASE_DEBUG'
/**
 * Variables that `rdb lease:run` and `rdb message:listen` set for their commands. They are not
 * options.
 */
export const COMMAND_ENV: readonly string[] = [
  'REEDBASE_LEASE',
  'REEDBASE_LEASE_TOKEN',
  'REEDBASE_MESSAGE_TYPE',
  'REEDBASE_MESSAGE_FROM',
]

export interface Option extends OptionSpec {
  /** The key in the configuration file; a dot stands for nesting. */
  readonly key: string
  readonly group: string
  /** The flag, with its two hyphens. */
  readonly flag: string
  readonly env: string
}

/** The declarations of each group. A key that appears twice keeps its first position. */
const groups = {
  'Identity and network': [
    only(MEMBER_OPTION_SPECS, 'name'),
    DATA_DIR_OPTION_SPECS,
    only(TRANSPORT_OPTION_SPECS, 'listen', 'advertise'),
    only(JOINING_OPTION_SPECS, 'seeds', 'join', 'discover'),
    only(TRANSPORT_OPTION_SPECS, 'cluster'),
    ACCESS_OPTION_SPECS,
    COORDINATION_OPTION_SPECS,
    only(TRANSPORT_OPTION_SPECS, 'insecure'),
    MEMBER_OPTION_SPECS,
    TRANSPORT_OPTION_SPECS,
    JOINING_OPTION_SPECS,
  ],
  Databases: [DATABASES_OPTION_SPECS],
  'Health and load': [OVERLOAD_OPTION_SPECS, PRIORITY_OPTION_SPECS, PING_OPTION_SPECS],
  'Routing and queries': [QUERIES_OPTION_SPECS, QUORUM_OPTION_SPECS, SHUTDOWN_OPTION_SPECS],
  Prices: [PRICE_OPTION_SPECS],
  Membership: [FAILURE_DETECTION_OPTION_SPECS],
  HTTP: [HTTP_OPTION_SPECS],
  'PostgreSQL clients': [POSTGRES_OPTION_SPECS],
  'Tables, alerts and traces': [MONITORING_OPTION_SPECS],
  Restarts: [RESTART_OPTION_SPECS],
  Log: [LOG_OPTION_SPECS],
} as const satisfies Readonly<Record<string, readonly OptionSpecs[]>>

/** The key of every declared option, except those that derive from the ranges of a machine. */
export type OptionKey = KeysOf<(typeof groups)[keyof typeof groups][number]>
type KeysOf<Specs> = Specs extends unknown
  ? string extends keyof Specs
    ? never
    : keyof Specs
  : never

export const OPTION_TABLE: readonly Option[] = Object.entries<readonly OptionSpecs[]>(
  groups,
).flatMap(([group, declarations]) =>
  Array.from(new Map(declarations.flatMap((specs) => Object.entries(specs))), ([key, spec]) =>
    optionOf(group, key, spec),
  ),
)

/** The options that most operators set, in the order of the help text and docs/OPTIONS.md. */
const basicKeys: readonly OptionKey[] = [
  'databases',
  'follow',
  'name',
  'listen',
  'advertise',
  'seeds',
  'join',
  'datacenter',
  'membership.preset',
  'dataDir',
  'cpuThreshold',
  'memoryThreshold',
  'strategy',
  'cacheSize',
  'drain',
  'http.listen',
  'http.tokenFile',
  'http.tlsCert',
  'http.tlsKey',
  'postgres.listen',
  'alerts.webhook',
  'logLevel',
]

export const BASIC_OPTIONS = basicKeys.map((key) =>
  OPTION_TABLE.find((option) => option.key === key)!,
)

/** Picks options of a declaration, to list them earlier than the rest of it. */
function only<Specs extends OptionSpecs>(
  specs: Specs,
  ...keys: ReadonlyArray<keyof Specs>
): OptionSpecs {
  return Object.fromEntries(Object.entries(specs).filter(([key]) => keys.includes(key)))
}

function optionOf(group: string, key: string, spec: OptionSpec): Option {
  const kebab = key
    .replaceAll('.', '-')
    .replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)
  return {
    ...spec,
    key,
    group,
    flag: `--${spec.flag ?? kebab}`,
    env: `REEDBASE_${kebab.replaceAll('-', '_').toUpperCase()}`,
  }
}
