/**
 * Loads a node's options from all sources, checks them once and freezes them. The precedence is
 * flags, environment variables, the configuration file, defaults. A list replaces the whole list of
 * a lower source, except for the databases that commands have registered.
 */
import { existsSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { MeshError } from '../../base/errors.ts'
import type { Fields } from '../../base/json-fields.ts'
import { followGiven } from '../../base/options/core/following-defaults.ts'
import { type Form, path, problemWith } from '../../base/options/forms.ts'
import { fieldsOf, type ValuesByKey } from '../../base/options/specs.ts'
import { maskPasswords } from '../../base/options/values.ts'
import { COORDINATION_OPTION_SPECS } from '../../coordination/options.ts'
import { checkDatabases, databasesOptionsOf, entriesOf } from '../../databases/options.ts'
import { pingOptionsOf } from '../../mesh/latency/options.ts'
import { overloadOptionsOf, thresholdsOf } from '../../mesh/load/options.ts'
import { ACCESS_OPTION_SPECS } from '../../mesh/membership/access/options.ts'
import { JOINING_OPTION_SPECS } from '../../mesh/membership/joining/options.ts'
import { memberOptionsOf } from '../../mesh/membership/options.ts'
import { TRANSPORT_OPTION_SPECS } from '../../mesh/transport/options.ts'
import { monitoringOptionsOf } from '../../monitoring/options.ts'
import {
  fromConfigFile,
  type OptionSources,
  fromEnvironment,
  fromFlags,
  fromTree,
  type SourcedOptions,
  type SourcedValue,
} from './sources.ts'
import { hiddenDatabases, readRegistered, withRegistered } from './registered-file.ts'
import { withoutRetiredFlags } from './retired/in-start.ts'
import type { RetiredOption } from './retired/options.ts'
import { CONFIG_ENV, DATA_DIR_CONFIG, OPTION_TABLE } from './table.ts'
import { DATA_DIR_OPTION_SPECS, PROCESS_OPTION_SPECS } from '../options.ts'
import { queriesOptionsOf } from '../../queries/options.ts'
import { ROUTING_OPTION_TABLE } from '../../queries/routing/options.ts'
import { HTTP_OPTION_SPECS } from '../../servers/http/options.ts'
import { POSTGRES_OPTION_SPECS } from '../../servers/postgres/options.ts'
import { checkMayFollow } from '../../mesh/membership/options.ts'

/** A node's options, checked and frozen. Paths are absolute. */
export type NodeOptions = Readonly<ReturnType<typeof nodeOptionsOf>>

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
  /** The flags and variables in force. */
  readonly sources: OptionSources
  /** The retired options that were given, and are left out. */
  readonly retired: Readonly<Record<'inStart' | 'inFile', readonly RetiredOption[]>>
  /** The flag or variable that wins over the file, by option key. */
  readonly overriddenBy: ReadonlyMap<string, string>
  /** Lists the file's values that lose to a flag or variable, such as `rack (by --rack)`. */
  readonly overridden: () => string[]
  /**
   * Returns the options that the file would give with this text.
   * @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID, ERR_CONFIG_FILE
   */
  readonly withText: (text: string) => NodeOptions
  /** Parses the text of a configuration file into options with their sources. */
  readonly ownWithText: (text: string) => OwnOptions
  /** Reads the file again. @throws MeshError with the codes of `withText` */
  readonly reread: () => NodeConfiguration
}

/** @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID, ERR_CONFIG_FILE */
export function loadNodeConfiguration(given: OptionSources): NodeConfiguration {
  const { kept: sources, removed: inStart } = withoutRetiredFlags(given)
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
    const built = build([keptDatabases(higher, lower, cwd), ...higher, ...lower, defaults], cwd)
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
  const isStored = named === undefined
  const read = !isStored || existsSync(file) ? fromConfigFile(file, cwd, { isStored }) : null
  const inFile = read === null ? [] : [read.kept]
  const own = load(inFile)
  return {
    ...own,
    file,
    sources,
    retired: { inStart, inFile: read?.removed ?? [] },
    overridden: () => overriddenValues(higher, inFile, own.given),
    overriddenBy: new Map(
      higher
        .toReversed()
        .flatMap((source) => [...source].map(([key, { source: by }]) => [key, by] as const)),
    ),
    withText: (text) => load([fromConfigFile(file, cwd, { text }).kept]).options,
    ownWithText: (text) => load([fromConfigFile(file, cwd, { text }).kept]),
    reread: () => loadNodeConfiguration(sources),
  }
}

/**
 * Returns the databases of a flag or variable with those that commands have saved in the file.
 * `--follow` replaces only the databases that it names.
 */
function keptDatabases(
  higher: readonly SourcedOptions[],
  lower: readonly SourcedOptions[],
  cwd: string,
): SourcedOptions {
  const [flagged, inFile] = [firstValue(higher, 'databases'), firstValue(lower, 'databases')]
  const followed = firstValue(higher, 'follow')
  if ((flagged ?? followed) === undefined || inFile === undefined) return new Map()
  const registered = readRegistered(resolve(cwd, dataDirOf([...higher, ...lower], cwd)))
  const names = ((followed?.value ?? []) as readonly Fields[]).map(({ name }) => name)
  const value = (inFile.value as readonly Fields[]).filter(({ name }) => !names.includes(name))
  const rest = { ...inFile, value }
  const kept = new Map<string, SourcedValue>()
  kept.set('databases', flagged === undefined ? rest : withRegistered(flagged, rest, registered))
  if (followed !== undefined)
    kept.set('follow', withRegistered(followed, inFile, { ...registered, databases: [] }))
  return kept
}

function overriddenValues(
  higher: readonly SourcedOptions[],
  [inFile]: readonly SourcedOptions[],
  inUse: SourcedOptions,
): string[] {
  return [...(inFile ?? [])].flatMap(([key, saved]) => {
    const flagged = firstValue(higher, key)
    // A start in the background passes the file's own data folder on as a flag.
    if (flagged === undefined || key === 'dataDir') return []
    const by = `(by ${flagged.source})`
    if (key === 'databases')
      return hiddenDatabases(inUse.get(key) ?? flagged, saved).map((name) => `${key}.${name} ${by}`)
    const [one, other] = [flagged, saved].map(({ value }) =>
      JSON.stringify([value].flat()).replaceAll('"', ''),
    )
    return one === other ? [] : `${key} ${by}`
  })
}

function firstValue(sources: readonly SourcedOptions[], key: string): SourcedValue | undefined {
  return sources.find((source) => source.has(key))?.get(key)
}

/** Reads the data folder ahead of the other options, because it decides which file is read. */
function dataDirOf(sources: readonly SourcedOptions[], cwd: string): string {
  const given = firstValue(sources, 'dataDir')
  return path.read(given?.value, given?.folder ?? cwd) ?? DATA_DIR_OPTION_SPECS.dataDir.default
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

/** Pairs of a lower and an upper option, of which at least one has a default in the table. */
const ORDERS = [
  ['tables.rawRetention', 'tables.aggregateRetention'],
  ['routing.gate.limitInitial', 'inFlightMax'],
  ['routing.gate.limitMin', 'inFlightMax'],
] as const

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
  const numbers = values as Readonly<Record<string, number>>
  const moved = followGiven(numbers, (key) => given.has(key), ORDERS)
  for (const key of ORDERS.flat()) if (values[key] !== null) values[key] = moved[key]
  const options = nodeOptionsOf(values, given)
  checkDatabases(
    entriesOf(options),
    thresholdsOf(options),
    ['databases', 'follow'].flatMap((key) => given.get(key)?.source ?? []).join(' or '),
  )
  for (const { name, follow } of options.databases)
    if (follow !== undefined) checkMayFollow(options.role, name)
  return { options: freeze(options), values }
}

/** Builds the options of every feature, which applies the rules between them. */
function nodeOptionsOf(values: ValuesByKey, given: SourcedOptions) {
  try {
    const overload = overloadOptionsOf(values)
    return {
      ...memberOptionsOf(values),
      ...fieldsOf(TRANSPORT_OPTION_SPECS, values),
      isListenGiven: given.has('listen'),
      ...fieldsOf(JOINING_OPTION_SPECS, values),
      ...fieldsOf(ACCESS_OPTION_SPECS, values),
      ...overload,
      ...pingOptionsOf(values, (key) => given.has(key)),
      ...fieldsOf(COORDINATION_OPTION_SPECS, values),
      ...databasesOptionsOf(values),
      ...queriesOptionsOf(values, overload.loadIntervalMs),
      ...monitoringOptionsOf(values),
      ...fieldsOf(HTTP_OPTION_SPECS, values),
      ...fieldsOf(POSTGRES_OPTION_SPECS, values),
      ...fieldsOf(PROCESS_OPTION_SPECS, values),
    }
  } catch (error) {
    throw error instanceof MeshError ? withSources(error, given) : error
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

/** Replaces each option key in an error, written `key (value)`, with the source of its value. */
function withSources(error: MeshError, given: SourcedOptions): MeshError {
  const message = error.message.replaceAll(/\b[a-z]\w*(?:\.\w+)*(?= \()/g, (key) =>
    OPTION_TABLE.some((option) => option.key === key)
      ? (given.get(key)?.source ?? `the default of ${key}`)
      : (given.get(key)?.source ?? key),
  )
  const { code, nextStep, details } = error
  return new MeshError(code, message, { nextStep, details, cause: error })
}

function freeze<T extends object>(value: T): T {
  for (const inner of Object.values(value))
    if (typeof inner === 'object' && inner !== null) freeze(inner as object)
  return Object.freeze(value)
}
