/**
 * A node's options from all their sources, checked once and frozen. Flags win over environment
 * variables, those over the configuration file, and that over the defaults; a list replaces the
 * whole list of a lower source.
 */
import { existsSync } from 'node:fs'
import { hostname } from 'node:os'
import { dirname, resolve } from 'node:path'
import type { AlertRuleOverrides } from '../../monitoring/alerts/core/rules.ts'
import { parseLatencyOptions } from '../../mesh/latency/core/options.ts'
import { parseLoadOptions } from '../../mesh/load/core/options.ts'
import type { LoadThresholds } from '../../mesh/load/core/types.ts'
import {
  type MembershipOptions,
  parseMembershipOptions,
} from '../../mesh/membership/core/options.ts'
import { MeshError } from '../../base/errors.ts'
import { checkDatabases } from '../../databases/options.ts'
import { type Form, path, problemWith } from '../../base/options/forms.ts'
import { labelsOf } from '../../mesh/membership/label-option.ts'
import { OPTION_SPECS } from './option-specs.ts'
import { ROUTING_OPTION_TABLE, routingOptionsOf } from '../../queries/routing/options.ts'
import {
  type FlagValues,
  fromConfigFile,
  fromEnvironment,
  fromFlags,
  fromTree,
  type SourcedOptions,
  type SourcedValue,
} from './sources.ts'
import {
  CONFIG_ENV,
  DATA_DIR_CONFIG,
  MEMBERSHIP_KEYS,
  OPTION_TABLE,
  type OptionValues,
} from './table.ts'
import { maskPasswords } from '../../base/options/values.ts'
import { writeDuration } from '../../base/options/core/quantity.ts'

/** Checked and frozen; paths are absolute. */
export type NodeOptions = Readonly<ReturnType<typeof nodeOptionsOf>>
export type HttpOptions = NodeOptions['http']
export type PostgresOptions = NodeOptions['postgres']

export interface OptionSources {
  /** Values by option key; `config` names the configuration file. */
  readonly flags: FlagValues
  readonly env: Readonly<Record<string, string | undefined>>
  readonly cwd: string
  /** The name of the node where no source gives one. Default: the host's. */
  readonly defaultName?: string
}

/** The checked value of every option, by its key. */
export type ValuesByKey = Readonly<Record<string, unknown>>

/** The node's own options, without the settings of the whole mesh. */
export interface OwnOptions {
  readonly options: NodeOptions
  readonly values: ValuesByKey
  /** Options from flags, variables, the configuration file or the program. */
  readonly given: SourcedOptions
  /**
   * Returns the options that result from other given values.
   * @throws MeshError ERR_OPTION_INVALID
   */
  readonly withGiven: (given: SourcedOptions) => Pick<OwnOptions, 'options' | 'values'>
}

export interface NodeConfiguration extends OwnOptions {
  /** The absolute path of the configuration file, which need not exist. */
  readonly file: string
  /** The flag or variable that wins over the file, by option key. */
  readonly overriddenBy: ReadonlyMap<string, string>
  /**
   * Returns the options that the file would give with this text.
   * @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID, ERR_CONFIG_FILE
   */
  readonly withText: (text: string) => NodeOptions
  /** Parses the text of a configuration file into options with their sources. */
  readonly ownWithText: (text: string) => OwnOptions
  /** Reads the file again. @throws MeshError as `withText` */
  readonly reread: () => NodeConfiguration
}

/** @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID, ERR_CONFIG_FILE */
export function loadNodeOptions(sources: OptionSources): NodeOptions {
  return loadNodeConfiguration(sources).options
}

/** @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID, ERR_CONFIG_FILE */
export function loadNodeConfiguration(sources: OptionSources): NodeConfiguration {
  const { flags, env, cwd, defaultName } = sources
  const named = flags['config'] ?? env[CONFIG_ENV]
  if (named !== undefined && (typeof named !== 'string' || named === ''))
    throw new MeshError('ERR_OPTION_INVALID', '--config needs the path of a file')
  const higher = [fromFlags(flags, cwd), fromEnvironment(env, cwd)]
  const file = resolve(cwd, named ?? resolve(cwd, dataDirOf(higher, cwd), DATA_DIR_CONFIG))
  const defaults: SourcedOptions =
    defaultName === undefined
      ? new Map()
      : new Map([['name', { value: defaultName, source: 'the default name', folder: cwd }]])
  const load = (lower: readonly SourcedOptions[]): OwnOptions => {
    const built = build([...higher, ...lower, defaults], cwd)
    const { options } = built
    if (named === undefined && options.dataDir !== dirname(file)) {
      throw new MeshError(
        'ERR_OPTION_INVALID',
        `${file} sets dataDir to ${options.dataDir}, but was found in another data folder`,
        { nextStep: 'Remove dataDir from the file, or name the file with --config.' },
      )
    }
    return built
  }
  return {
    ...load(named !== undefined || existsSync(file) ? [fromConfigFile(file, cwd)] : []),
    file,
    overriddenBy: new Map(
      higher
        .toReversed()
        .flatMap((source) => [...source].map(([key, { source: by }]) => [key, by] as const)),
    ),
    withText: (text) => load([fromConfigFile(file, cwd, text)]).options,
    ownWithText: (text) => load([fromConfigFile(file, cwd, text)]),
    reread: () => loadNodeConfiguration(sources),
  }
}

/** The data folder decides which file is read, before any option is checked. */
function dataDirOf(sources: readonly SourcedOptions[], cwd: string): string {
  const given = sources.find((source) => source.has('dataDir'))?.get('dataDir')?.value
  return path.read(given, cwd) ?? OPTION_SPECS['Identity and network'].dataDir.default
}

/**
 * Reads the options of a program: an object in the form of the configuration file.
 * @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID
 */
export function parseNodeOptions(tree: object, cwd: string): NodeOptions {
  return parseOwnOptions(tree, cwd).options
}

/**
 * Parses options together with their sources.
 * @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID
 */
export function parseOwnOptions(tree: object, cwd: string): OwnOptions {
  const source = fromTree(tree, { at: (keys) => `the option ${keys.join('.')}`, folder: cwd })
  return build([source], cwd)
}

function build(sources: readonly SourcedOptions[], cwd: string): OwnOptions {
  const given = new Map(sources.toReversed().flatMap((source) => [...source]))
  const withGiven: OwnOptions['withGiven'] = (other) => complete(other, cwd)
  return { ...complete(given, cwd), given, withGiven }
}

/** Reads the given values and adds the defaults. */
function complete(given: SourcedOptions, cwd: string): Pick<OwnOptions, 'options' | 'values'> {
  const values: Record<string, unknown> = {}
  const problems: string[] = []
  for (const { key, form, default: standard, listMax } of [
    ...OPTION_TABLE,
    ...ROUTING_OPTION_TABLE.map((option) => ({ ...option, default: null, listMax: undefined })),
  ]) {
    const entry = given.get(key)
    if (entry === undefined)
      values[key] = listMax !== undefined ? [] : standard === null ? null : form.read(standard, cwd)
    else if (listMax === undefined) values[key] = readValue(form, entry, problems)
    else if (!Array.isArray(entry.value) || entry.value.length > listMax)
      problems.push(`${entry.source} must be a list of at most ${listMax} items`)
    else
      values[key] = (entry.value as unknown[]).map((value) =>
        readValue(form, { ...entry, value }, problems),
      )
  }
  if (problems.length > 0)
    throw new MeshError('ERR_OPTION_INVALID', maskPasswords(problems.join('. ')))
  const options = checked(values, given)
  checkDatabases(
    options.databases,
    thresholdsOf(options),
    given.get('databases')?.source ?? 'databases',
  )
  return { options: freeze(options), values }
}

/** Applies the rules between options. */
function checked(values: Readonly<Record<string, unknown>>, given: SourcedOptions): NodeOptions {
  try {
    const options = nodeOptionsOf(values as unknown as OptionValues, values, given)
    const { pingIntervalMs, pingTimeoutMs, tables } = options
    parseLatencyOptions({ pingIntervalMs, pingTimeoutMs })
    parseLoadOptions(thresholdsOf(options))
    if (tables.aggregateRetentionMs < tables.rawRetentionMs) {
      throw new MeshError(
        'ERR_OPTION_INVALID',
        `tables.aggregateRetention (${writeDuration(tables.aggregateRetentionMs)}) must not be below tables.rawRetention (${writeDuration(tables.rawRetentionMs)})`,
        { nextStep: 'Keep averages at least as long as the samples.' },
      )
    }
    return options
  } catch (error) {
    throw error instanceof MeshError ? withSources(error, given) : error
  }
}

export function thresholdsOf(
  options: Pick<
    NodeOptions,
    | 'cpuThresholdPercent'
    | 'memoryThresholdPercent'
    | 'overloadLeaveMarginPercent'
    | 'overloadDwellMs'
  >,
): LoadThresholds {
  return {
    cpuPercent: options.cpuThresholdPercent,
    memoryPercent: options.memoryThresholdPercent,
    leaveMarginPercent: options.overloadLeaveMarginPercent,
    dwellMs: options.overloadDwellMs,
  }
}

function readValue(
  form: Form<unknown>,
  { value, source, folder }: SourcedValue,
  problems: string[],
): unknown {
  const read = form.read(value, folder)
  if (read === null) problems.push(`${source} ${problemWith(form, value)}`)
  return read
}

/** Rules name options as `key (value)`: puts the source of each value in place of its key. */
function withSources(error: MeshError, given: SourcedOptions): MeshError {
  const message = error.message.replaceAll(/\b[a-z]\w*(?:\.\w+)*(?= \()/g, (key) =>
    OPTION_TABLE.some((option) => option.key === key)
      ? (given.get(key)?.source ?? `the default of ${key}`)
      : (given.get(key)?.source ?? key),
  )
  const { code, nextStep, details } = error
  return new MeshError(code, message, { nextStep, details, cause: error })
}

/** One line for each option, with the unit in the name of the field. */
function nodeOptionsOf(
  values: OptionValues,
  all: Readonly<Record<string, unknown>>,
  given: SourcedOptions,
) {
  const overrides = Object.entries(MEMBERSHIP_KEYS).flatMap(([key, name]) =>
    all[key] === null ? [] : [[name, all[key]]],
  )
  return {
    name: values.name ?? hostName(),
    dataDir: values.dataDir,
    listen: values.listen,
    /** Without a port from the user, a taken default port is replaced by a free one. */
    isListenGiven: given.has('listen'),
    advertise: values.advertise,
    seeds: values.seeds,
    join: values.join,
    discover: values.discover,
    cluster: values.cluster,
    allowPeers: values.allowPeers,
    denyPeers: values.denyPeers,
    peers: {
      queries: values['peers.queries'],
      writes: values['peers.writes'],
      keys: values['peers.keys'],
      settings: values['peers.settings'],
      messages: values['peers.messages'],
    },
    coordination: values.coordination,
    coordinationPace: values.coordinationPace,
    insecure: values.insecure,
    datacenter: values.datacenter,
    rack: values.rack,
    labels: labelsOf(values.labels),
    capacity: values.capacity,
    connectionsMax: values.connectionsMax,
    seedRetryMaxMs: values.seedRetryMax,
    databases: values.databases,
    tableCacheBytes: values.tableCacheSize,
    pingIntervalMs: values.pingInterval,
    pingTimeoutMs: values.pingTimeout,
    latencyThresholdMs: values.latencyThreshold,
    unhealthyAfterFailures: values.unhealthyAfterFailures,
    loadIntervalMs: values.loadInterval,
    cpuThresholdPercent: values.cpuThreshold,
    memoryThresholdPercent: values.memoryThreshold,
    overloadLeaveMarginPercent: values.overloadLeaveMargin,
    overloadDwellMs: values.overloadDwell,
    strategy: values.strategy,
    failoverMax: values.failoverMax,
    hedgeAfterMs: values.hedgeAfter,
    readYourWritesMs: values.readYourWrites,
    tableAffinity: values.tableAffinity,
    hotspotPerSecond: values.hotspotRate,
    cacheBytes: values.cacheSize,
    cacheAgeMs: values.cacheAge,
    coalesce: values.coalesce,
    compression: values.compression,
    inFlightMax: values.inFlightMax,
    transactionsMax: values.transactionsMax,
    transactionIdleMs: values.transactionIdle,
    transactionLimitMs: values.transactionLimit,
    quorumMin: values.quorumMin,
    minorityPolicy: values.minorityPolicy,
    drainMs: values.drain,
    upgradeCommand: values.upgradeCommand,
    routing: routingOptionsOf(all, values),
    membershipPreset: values['membership.preset'],
    membership: parseMembershipOptions(
      Object.fromEntries(overrides) as Partial<MembershipOptions>,
      values['membership.preset'],
    ),
    http: {
      listen: values['http.listen'],
      tokenFile: values['http.tokenFile'],
      tlsCert: values['http.tlsCert'],
      tlsKey: values['http.tlsKey'],
      requestsMax: values['http.requestsMax'],
      bodyBytesMax: values['http.bodyMax'],
      rowsMax: values['http.rowsMax'],
      timeoutMsMax: values['http.timeoutMax'],
    },
    postgres: {
      listen: values['postgres.listen'],
      tlsCert: values['postgres.tlsCert'],
      tlsKey: values['postgres.tlsKey'],
      connectionsMax: values['postgres.connectionsMax'],
    },
    tables: {
      isWritten: values['tables.write'] === 'on',
      rawRetentionMs: values['tables.rawRetention'],
      aggregateRetentionMs: values['tables.aggregateRetention'],
      bytesMax: values['tables.sizeMax'],
      metricsIntervalMs: values['tables.metricsInterval'],
    },
    queryLog: values.queryLog,
    slowQueries: { afterMs: values['slowQueries.after'], rows: values['slowQueries.rows'] },
    alerts: {
      webhook: values['alerts.webhook'],
      receivers: [
        ...(values['alerts.webhook'] === null
          ? []
          : [{ format: 'json' as const, url: values['alerts.webhook'] }]),
        ...values['alerts.receivers'],
      ],
      rules: Object.fromEntries(
        values['alerts.rules'].map(({ rule, ...settings }) => [rule, settings]),
      ) as AlertRuleOverrides,
    },
    traces: { endpoint: values['traces.endpoint'], sampleRatio: values['traces.sampleRatio'] },
    logLevel: values.logLevel,
    logFormat: values.logFormat,
  }
}

/** The host's name in the form of a node's: other characters are replaced. */
export function hostName(): string {
  const name = hostname()
    .replaceAll(/[^A-Za-z0-9._-]/g, '-')
    .replace(/^[^A-Za-z0-9]+/, '')
    .slice(0, 63)
  return name === '' ? 'node' : name
}

function freeze<T extends object>(value: T): T {
  for (const inner of Object.values(value))
    if (typeof inner === 'object' && inner !== null) freeze(inner as object)
  return Object.freeze(value)
}
