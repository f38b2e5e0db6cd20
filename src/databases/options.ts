/**
 * Databases as options: `users=./users,threads=2` in a flag, a mapping in the configuration file.
 */
import { CONSISTENCIES, type Consistency } from '../base/core/consistency.ts'
import { MeshError } from '../base/errors.ts'
import { isMapping } from '../base/json-fields.ts'
import { databaseNameForm, MESH_DATABASE } from '../base/name-forms.ts'
import { writeDuration } from '../base/options/core/quantity.ts'
import { choice, inRange, onOff, path, readSettings, type Form } from '../base/options/forms.ts'
import {
  fieldsOf,
  type Fields,
  type MappingContext,
  type OptionSpecs,
  type ValuesByKey,
} from '../base/options/specs.ts'
import { didYouMean } from '../base/options/suggestion.ts'
import { maskPasswords, writeSize } from '../base/options/values.ts'
import type { TableSettings } from '../engines/file-tables.ts'
import { encoding, tables, unknownTableSettings } from '../engines/files/table-options.ts'
import { isUrl, parseConnectionTarget } from '../engines/postgres/connections/connection-target.ts'
import { LOAD_OPTIONS, parseLoadOptions } from '../mesh/load/core/options.ts'
import type { LoadThresholds } from '../mesh/load/core/types.ts'
import { STRATEGY_NAMES, type StrategyName } from '../query-protocol/core/strategy-names.ts'
import type { Policy } from './replication/takeover/core/record.ts'
import { policyOf, TAKEOVER_FORMS, takeoverProblem } from './replication/takeover/options.ts'
import type { FollowSettings, KeepSettings } from './replication/types.ts'
import { ARCHIVE_FORMS, archiveOf, archiveProblem } from './archive/options.ts'
import type { ArchiveSettings } from './replication/core/state.ts'

/** The name of the entry that stands for all databases of a PostgreSQL server. */
export const ALL_DATABASES = '*'

export interface DatabaseOptions {
  readonly name: string
  /** An absolute path, or the URL of a PostgreSQL database without a password. */
  readonly path: string
  /** Present if the node keeps a copy of another's files. `path` is then empty. */
  readonly follow?: FollowSettings
  /** Present if the node keeps earlier states, as a follower and as the primary. */
  readonly keep?: KeepSettings
  /** Present if a follower takes over from this primary, or has its writes before they count. */
  readonly takeover?: Policy
  /**
   * The archive that this node writes while it is the primary. Without this setting, a follower
   * that becomes the primary continues the archive of the former primary.
   */
  readonly archive?: ArchiveSettings
  /** Always `replica` for PostgreSQL, whose server knows its role. */
  readonly role: 'primary' | 'replica'
  /** Null leaves the number of threads to the engine. */
  readonly threads: number | null
  readonly memoryBytes: number | null
  /** Null: the node's strategy. */
  readonly strategy: StrategyName | null
  /**
   * The writes that reads through this node must see, unless they ask for something else. Absent:
   * all commits, and while the primary is down all that a failover would keep.
   */
  readonly consistency?: Consistency
  /** Present if reads after a plain BEGIN have the consistency of their session. */
  readonly transactionReads?: 'session'
  /** Present if every PostgreSQL server of the database takes writes. */
  readonly writers?: 'all'
  /** Present if the database has its own settings for routing by price. */
  readonly price?: { readonly withinMs?: number; readonly cheapest?: boolean }
  /** Settings for the tables of data files, by table name. */
  readonly tables: Readonly<Record<string, TableSettings>>
  /** Null: queries wait until changed files are read. */
  readonly serveStaleMs: number | null
  /** This and the next two are the defaults of the tables' settings with the same names. */
  readonly strict?: boolean
  readonly convertText?: boolean
  readonly encoding?: string
  /** The database's own thresholds; the node's apply for the others. */
  readonly thresholds: Readonly<Partial<LoadThresholds>>
  /** The database's own limits of slow queries; the node's apply for the others. */
  readonly slowQueries: { readonly afterMs?: number; readonly rows?: number }
}

/** Thresholds that a database may set for itself, by the names that LoadThresholds gives them. */
export const DATABASE_THRESHOLDS = {
  cpuThreshold: 'cpuPercent',
  memoryThreshold: 'memoryPercent',
  overloadLeaveMargin: 'leaveMarginPercent',
  overloadDwell: 'dwellMs',
} as const satisfies Readonly<Record<string, keyof LoadThresholds>>

type ThresholdKey = keyof typeof DATABASE_THRESHOLDS

const thresholdForms: Readonly<Record<ThresholdKey, Form<number>>> = {
  cpuThreshold: inRange(LOAD_OPTIONS.cpuPercent),
  memoryThreshold: inRange(LOAD_OPTIONS.memoryPercent),
  overloadLeaveMargin: inRange(LOAD_OPTIONS.leaveMarginPercent),
  overloadDwell: inRange(LOAD_OPTIONS.dwellMs),
}
const settingForms = {
  path: {
    placeholder: 'path',
    allowed: 'the path of a .duckdb file, a data file or a folder',
    read: (value, folder) =>
      typeof value === 'string' && isUrl(value) ? value : path.read(value, folder),
  } as Form<string>,
  role: choice(['primary', 'replica']),
  follow: onOff,
  bandwidth: inRange({ unit: 'bytes', min: 10_000, max: 1e12 }),
  keep: inRange({ unit: 'ms', min: 1000, max: 366 * 86_400_000 }),
  keepSize: inRange({ unit: 'bytes', min: 1_000_000, max: 1e15 }),
  ...TAKEOVER_FORMS,
  ...ARCHIVE_FORMS,
  threads: inRange({ unit: 'count', min: 1, max: 256 }),
  memory: inRange({ unit: 'bytes', min: 16_000_000, max: 16_000_000_000_000 }),
  strategy: choice(STRATEGY_NAMES),
  consistency: choice(CONSISTENCIES),
  transactionReads: choice(['strong', 'session']),
  writers: choice(['one', 'all']),
  within: inRange({ unit: 'ms', min: 0, max: 60_000 }),
  cheapest: onOff,
  serveStale: inRange({ unit: 'ms', min: 1000, max: 30 * 86_400_000 }),
  strict: onOff,
  convertText: onOff,
  encoding,
  tables,
  slowAfter: inRange({ unit: 'ms', min: 1, max: 86_400_000 }),
  slowRows: inRange({ unit: 'count', min: 1, max: 1e12 }),
  ...thresholdForms,
}
export const DATABASE_SETTINGS = Object.keys(settingForms)

const oneLine =
  'name=path[,role=primary|replica][,failover=auto][,sync=1][,withoutFollower=continue|block][,keep=24h][,archive=s3://bucket/prefix][,archiveKeep=168h][,threads=2][,memory=1GB][,strategy=nearest][,consistency=strong|node|eventual][,transactionReads=session][,writers=all][,within=20ms][,cheapest=true][,serveStale=10m][,strict=true][,convertText=false][,encoding=windows-1252][,cpuThreshold=70][,memoryThreshold=85][,overloadLeaveMargin=5][,overloadDwell=10s][,slowAfter=5s][,slowRows=1000000]'

const database: Form<DatabaseOptions> = {
  placeholder: 'name=path',
  allowed: oneLine,
  read: (value, folder) => {
    const { options, problem } = readDatabase(value as Mapping, folder)
    return problem === null ? options : null
  },
  problemOf: (value) => readDatabase(value as Mapping, '.').problem,
}

/** Settings that only a followed database takes, and those that its source decides. */
const FOLLOWER_SETTINGS: readonly string[] = ['bandwidth']
const SOURCE_SETTINGS: readonly string[] = [
  'path',
  'role',
  'tables',
  'strict',
  'convertText',
  'encoding',
]

const followLine =
  'name[,bandwidth=10MB][,keep=24h][,threads=2][,memory=1GB], or other settings of --db'

export const DATABASES_OPTION_SPECS = {
  databases: {
    form: database,
    default: null,
    flag: 'db',
    listMax: 256,
    fromText: databaseOfText,
    fromMapping: databasesOfMapping,
    help: 'Database to serve, as name=path: a .duckdb file, a folder of data files (CSV, JSON, Excel, Parquet), one such file, or a postgres:// URL, which with ?servers=all lists a primary and its replicas. Repeat it for each database; the name * with a URL serves all databases of that server. Settings follow after commas, such as role=primary to accept writes, writers=all for PostgreSQL servers that all take writes, threads=2 or memory=1GB; cpuThreshold and strategy replace those of the node.',
  },
  follow: {
    form: { ...database, placeholder: 'name', allowed: followLine },
    default: null,
    listMax: 256,
    fromText: followedOfText,
    fromMapping: (_value, { at }) => {
      throw new MeshError('ERR_OPTION_INVALID', `${at(['follow'])} is only a flag or a variable`, {
        nextStep: 'Set it for the database: databases: {sales: {follow: true}}',
      })
    },
    help: 'Database of another node to fetch into the data folder, serve, and keep equal: a DuckDB file or data files. Repeat it for each database. Settings follow after commas, such as bandwidth=10MB (a second), keep=24h (earlier states) or threads=2. In the configuration file, give the database follow: true in place of a path.',
  },
  tableCacheSize: {
    field: 'tableCacheBytes',
    form: inRange({ unit: 'bytes', min: 10_000_000, max: 1_000_000_000_000_000 }),
    default: null,
    help: 'Disk space for the tables that the node makes of data files; the default is half of what is free. The tables unused for longest make room for others. Lower it if other programs need the disk.',
  },
} as const satisfies OptionSpecs

export type DatabasesOptions = Omit<Fields<typeof DATABASES_OPTION_SPECS>, 'follow'> & {
  /** The entry `*`, which is not among `databases`. */
  readonly allDatabases?: DatabaseOptions
}

/** Adds the databases of `--follow` to the others. @throws MeshError ERR_OPTION_INVALID */
export function databasesOptionsOf(values: ValuesByKey): DatabasesOptions {
  const { follow, databases, ...others } = fieldsOf(DATABASES_OPTION_SPECS, values)
  const twice = follow.find(({ name }) => databases.some((own) => own.name === name))
  if (twice !== undefined)
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `follow (${twice.name}) and databases (${twice.name}) name the same database`,
      { nextStep: 'Leave one out: a node either follows a database or has files of its own.' },
    )
  const allDatabases = databases.find(({ name }) => name === ALL_DATABASES)
  const named = databases.filter((one) => one !== allDatabases)
  return { ...others, databases: [...named, ...follow], ...(allDatabases && { allDatabases }) }
}

/** The configured databases, with the entry `*`. */
export function entriesOf({
  databases,
  allDatabases,
}: DatabasesOptions): readonly DatabaseOptions[] {
  return allDatabases === undefined ? databases : [...databases, allDatabases]
}

/** Writes the settings of a follower as the configuration file has them; null for a default. */
export function followFieldsOf({ bandwidthBytes }: FollowSettings): Mapping {
  return { follow: true, bandwidth: bandwidthBytes === null ? null : writeSize(bandwidthBytes) }
}

/** Writes `keep` and `keepSize` as the configuration file has them; null for a default. */
export function keepFieldsOf({ forMs, bytesMax }: KeepSettings): Mapping {
  return { keep: writeDuration(forMs), keepSize: bytesMax === null ? null : writeSize(bytesMax) }
}

type Mapping = Readonly<Record<string, unknown>>

/**
 * Resolves the paths among a database's settings, so that they mean the same beside the settings
 * of another source. A wrong value stays, and is reported when the settings are read.
 */
export function withAbsolutePaths(settings: Mapping, folder: string): Mapping {
  const resolved = Object.entries(settings).map(([key, value]): [string, unknown] => {
    const form = (settingForms as Readonly<Record<string, Form<unknown>>>)[key]
    const [here, elsewhere] = [form?.read(value, folder), form?.read(value, `${folder}/other`)]
    // A path is a setting that depends on its folder, so a new one needs no entry in a list.
    return [key, typeof here === 'string' && here !== elsewhere ? here : value]
  })
  return Object.fromEntries(resolved)
}

function readDatabase(
  { name, ...given }: Mapping,
  folder: string,
): { readonly options: DatabaseOptions; readonly problem: string | null } {
  const { values, problems } = readSettings(settingForms, given, folder)
  const {
    path: location = '',
    role,
    threads,
    memory,
    strategy,
    consistency,
    within,
    cheapest,
    serveStale,
    strict,
    slowAfter,
    slowRows,
  } = values
  const takeover = policyOf(values)
  const archive = archiveOf(values)
  const options: DatabaseOptions = {
    name: String(name),
    path: location,
    ...(values.follow === true && { follow: { bandwidthBytes: values.bandwidth ?? null } }),
    ...(values.keep !== undefined && {
      keep: { forMs: values.keep, bytesMax: values.keepSize ?? null },
    }),
    ...(takeover !== null && { takeover }),
    ...(archive && { archive }),
    role: role ?? 'replica',
    threads: threads ?? null,
    memoryBytes: memory ?? null,
    strategy: strategy ?? null,
    ...(consistency === undefined ? {} : { consistency }),
    ...(values.transactionReads === 'session' && { transactionReads: values.transactionReads }),
    ...(values.writers === 'all' && { writers: values.writers }),
    ...((within ?? cheapest) !== undefined && {
      price: {
        ...(within !== undefined && { withinMs: within }),
        ...(cheapest !== undefined && { cheapest }),
      },
    }),
    tables: values.tables ?? {},
    serveStaleMs: serveStale ?? null,
    ...(strict === undefined ? {} : { strict }),
    ...(values.convertText !== undefined && { convertText: values.convertText }),
    ...(values.encoding !== undefined && { encoding: values.encoding }),
    thresholds: thresholdsOf(values),
    slowQueries: {
      ...(slowAfter === undefined ? {} : { afterMs: slowAfter }),
      ...(slowRows === undefined ? {} : { rows: slowRows }),
    },
  }
  const serverOwned = [
    'role',
    'threads',
    'memory',
    'serveStale',
    'strict',
    'convertText',
    'encoding',
    'tables',
  ].filter((key) => key in values)
  const misplaced =
    followProblem(values) ??
    keepProblem(values) ??
    takeoverProblem(values, isUrl(location)) ??
    archiveProblem(values) ??
    writersProblem(options)
  const isAll = name === ALL_DATABASES
  if (isAll && !isUrl(location))
    return {
      options,
      problem: 'gives * no PostgreSQL server; add a URL such as postgres://user@host/postgres',
    }
  const problem =
    !isAll && !databaseNameForm.test(options.name)
      ? `is ${JSON.stringify(name)}; it takes a database name: a letter or underscore, then up to 62 letters, digits, underscores and hyphens`
      : (given['path'] ?? '') === '' && (values.follow ?? given['follow'] ?? false) === false
        ? `gives ${options.name} no path; add one, such as ./${options.name}`
        : problems.length > 0 || misplaced !== null
          ? `for ${options.name}: ${misplaced ?? problems.join(', and ')}`
          : isUrl(location) && serverOwned.length > 0
            ? `for ${options.name}: remove ${serverOwned.join(', ')}, which a PostgreSQL server does not take`
            : null
  return { options, problem }
}

function writersProblem({ writers, path: location, consistency }: DatabaseOptions): string | null {
  if (writers === undefined) return null
  if (!isUrl(location))
    return 'remove writers=all, which needs PostgreSQL servers that exchange their writes: copies of a DuckDB file or of data files follow one source, and would differ for good'
  return consistency === 'strong'
    ? 'remove consistency=strong: with writers=all, no server is sure to have every commit'
    : null
}

function keepProblem({ keep, keepSize, follow, role }: Mapping): string | null {
  if (keep === undefined) return keepSize === undefined ? null : 'keepSize needs keep, such as 24h'
  return follow === true || role === 'primary'
    ? null
    : 'remove keep, which only followed databases and DuckDB files with role=primary take'
}

/** Names the settings that contradict `follow`, or need it; null if there are none. */
function followProblem(values: Mapping): string | null {
  const isFollowed = values['follow'] === true
  const keys = (isFollowed ? SOURCE_SETTINGS : FOLLOWER_SETTINGS).filter((key) => key in values)
  if (keys.length === 0) return null
  return isFollowed
    ? `remove ${keys.join(', ')}: a followed database is a replica in the data folder, with the tables of its source`
    : `remove ${keys.join(', ')}, which only a followed database takes`
}

/** Reads the thresholds of a database with a custom engine. @throws MeshError ERR_OPTION_INVALID */
export function readThresholds(name: string, given: Mapping): Readonly<Partial<LoadThresholds>> {
  const { values, problems } = readSettings(thresholdForms, given)
  if (problems.length > 0)
    throw new MeshError(
      'ERR_OPTION_INVALID',
      problems.map((problem) => `the option databases.${name}.${problem}`).join('. '),
    )
  return thresholdsOf(values)
}

function thresholdsOf(
  values: Readonly<Partial<Record<ThresholdKey, number>>>,
): Readonly<Partial<LoadThresholds>> {
  return Object.fromEntries(
    Object.entries(DATABASE_THRESHOLDS).flatMap(([key, name]) => {
      const value = values[key as ThresholdKey]
      return value === undefined ? [] : [[name, value]]
    }),
  )
}

/** Splits `name=path[,setting=…]…`. @throws MeshError ERR_OPTION_UNKNOWN */
export function databaseOfText(text: string): Mapping {
  const [first = '', ...parts] = text.split(',')
  const [name = '', start = ''] = first.split(/=(.*)/s)
  const { location, settings } = rejoinUrl(start, parts)
  return { name, path: location, ...settingsOfText(text, settings, oneLine) }
}

/** Splits `name[,setting=…]…`. @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID */
function followedOfText(text: string): Mapping {
  const [first = '', ...parts] = text.split(',')
  const [name = '', location] = first.split(/=(.*)/s)
  const settings = location === undefined ? settingsOfText(text, parts, followLine) : null
  if (settings !== null && !('follow' in settings)) return { name, ...settings, follow: true }
  throw new MeshError(
    'ERR_OPTION_INVALID',
    `the followed database ${name} takes ${settings === null ? 'no path: its files go into the data folder' : 'no setting follow'}`,
    { nextStep: `Write --follow ${name}, or use --db for files of this node's own.` },
  )
}

function settingsOfText(text: string, settings: readonly string[], usage: string): Mapping {
  const database: Record<string, string> = {}
  const known = DATABASE_SETTINGS.filter((key) => key !== 'path' && key !== 'tables')
  for (const setting of settings) {
    const [key = '', value = ''] = setting.split(/=(.*)/s)
    if (!known.includes(key)) {
      // The part may belong to a password that holds a comma.
      const shown = maskPasswords(text)
      throw new MeshError(
        'ERR_OPTION_UNKNOWN',
        `${shown === text ? JSON.stringify(setting) : 'a part'} in the database ${JSON.stringify(shown)} is not a setting${didYouMean(key, known)}`,
        {
          nextStep:
            key === 'servers'
              ? 'Put it into the URL: postgres://user@host1,host2/database?servers=all'
              : `Write ${usage}.${usage === oneLine ? ' Put a path with a comma into a configuration file.' : ''}`,
        },
      )
    }
    database[key] = setting === 'strict' || setting === 'convertText' ? 'true' : value
  }
  return database
}

/** A URL may have commas between its hosts, and in its parameters. */
function rejoinUrl(
  start: string,
  parts: readonly string[],
): { readonly location: string; readonly settings: readonly string[] } {
  let location = start
  let taken = 0
  const isWithinUrl = (part: string): boolean =>
    /:\/\/[^/?]*$/.test(location) || (location.includes('?') && !/^[a-zA-Z]+=/.test(part))
  if (isUrl(start))
    while (taken < parts.length && isWithinUrl(parts[taken] as string))
      location += `,${parts[taken++] as string}`
  return { location, settings: parts.slice(taken) }
}

/**
 * Turns the configuration file's mapping, of names to a path or to settings, into the list that
 * flags give. Unknown settings are added to `unknown`.
 * @throws MeshError ERR_OPTION_INVALID
 */
function databasesOfMapping(value: unknown, { at, unknown }: MappingContext): readonly Mapping[] {
  if (!isMapping(value))
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `${at(['databases'])} must be a mapping of database names to paths or settings`,
      { nextStep: 'Write databases:, then a line such as "  users: ./data/users" for each.' },
    )
  return Object.entries(value).map(([name, settings]) => {
    if (typeof settings === 'string') return { name, path: settings }
    if (!isMapping(settings))
      throw new MeshError(
        'ERR_OPTION_INVALID',
        `${at(['databases', name])} must be a path, or a mapping with a path`,
      )
    for (const key of Object.keys(settings).filter((given) => !DATABASE_SETTINGS.includes(given)))
      unknown.push(
        `${at(['databases', name, key])} is not a setting of a database${didYouMean(key, DATABASE_SETTINGS)}`,
      )
    for (const { keyPath, hint } of unknownTableSettings(settings['tables']))
      unknown.push(
        `${at(['databases', name, 'tables', ...keyPath])} is not a setting of a table${hint}`,
      )
    return { name, ...settings }
  })
}

/** Checks the list of databases as a whole. @throws MeshError ERR_OPTION_INVALID */
export function checkDatabases(
  databases: readonly DatabaseOptions[],
  nodeThresholds: LoadThresholds,
  source: string,
): void {
  const refuse = (message: string, nextStep: string): never => {
    throw new MeshError('ERR_OPTION_INVALID', `${source} ${message}`, { nextStep })
  }
  if (databases.length > 256) refuse('names more than 256 databases', 'Leave some out.')
  const names = new Set<string>()
  for (const { name, path: location, thresholds, writers } of databases) {
    if (name === MESH_DATABASE)
      refuse(`names a database ${name}, which every node has already`, 'Give it another name.')
    if (names.has(name)) refuse(`names the database ${name} twice`, 'Rename one of them.')
    names.add(name)
    const target = isUrl(location) ? parseConnectionTarget(name, location) : null
    if (target?.servers === 'all' && writers === 'all')
      refuse(
        `gives ${name} both servers=all and writers=all`,
        'List only a primary and its replicas. Several writers need a node beside each server.',
      )
    try {
      parseLoadOptions({ ...nodeThresholds, ...thresholds })
    } catch (error) {
      if (!(error instanceof MeshError)) throw error
      refuse(`for ${name}: ${error.message}`, error.nextStep)
    }
  }
}
