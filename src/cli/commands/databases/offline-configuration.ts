/** Shows and changes the configuration file of a node that is not running. */
import { access, mkdir } from 'node:fs/promises'
import { resolve } from 'node:path'
import { ConfigFile } from '../../../node/config/config-file.ts'
import { addRegistered, removeRegistered } from '../../../node/config/registered-file.ts'
import { readStartFile } from '../../../node/restarts/start-file.ts'
import { isUrl } from '../../../engines/postgres/connections/connection-target.ts'
import { errorMessage, MeshError } from '../../../base/errors.ts'
import { checkFileOwners } from '../../../databases/local/configured-files.ts'
import { onlyDatabase } from '../../../queries/only-database.ts'
import {
  loadNodeConfiguration,
  type NodeConfiguration,
  parseNodeOptions,
} from '../../../node/config/options.ts'
import { writeDuration } from '../../../base/options/core/quantity.ts'
import type {
  DatabaseEntry,
  RegistryView,
  RoutingChange,
  RoutingConfigView,
} from '../../../node/databases/views.ts'
import type { CliContext } from '../../context.ts'

interface OfflineOptions {
  readonly dataDir: string
  /** The value of `--config`. */
  readonly config?: string | undefined
  /** False with `--no-save`, which leaves nothing to change. */
  readonly save: boolean
}

/** @throws MeshError ERR_DATABASE_PATH, ERR_DATABASE_IN_USE, ERR_OPTION_INVALID, ERR_CONFIG_FILE */
export async function registerOffline(
  name: string,
  entry: DatabaseEntry,
  offline: OfflineOptions,
  context: CliContext,
): Promise<RegistryView> {
  const { file, configuration } = await openConfiguration(offline, context)
  const { path } = entry
  // Checks the entry alone, so that an error names nothing else.
  const added = parseNodeOptions({ databases: { [name]: entry } }, '/').databases
  const others = configuration.options.databases.filter((database) => database.name !== name)
  await checkFileOwners({ dataDir: offline.dataDir, databases: [...others, ...added] })
  const isFollowedAgain = path === undefined && followOf(configuration, name) !== undefined
  if (path !== undefined && !isUrl(path))
    await access(path).catch((error: unknown) => {
      throw new MeshError(
        'ERR_DATABASE_PATH',
        `cannot read ${path} for the database ${name}: ${errorMessage(error)}`,
        { cause: error, details: { path } },
      )
    })
  await file.change(
    (tree) => {
      if (isFollowedAgain) {
        for (const [key, value] of Object.entries(entry)) tree.set(['databases', name, key], value)
        return
      }
      if (tree.has(['databases', name]))
        throw new MeshError('ERR_DATABASE_IN_USE', `${file.path} already has a database ${name}`, {
          nextStep: `Choose another name, or remove the old one first: rdb db:unregister ${name}`,
        })
      tree.set(['databases', name], Object.keys(entry).length === 1 ? (path ?? entry) : entry)
    },
    async () => {
      await mkdir(offline.dataDir, { recursive: true, mode: 0o700 })
      await addRegistered(offline.dataDir, { databases: [name] })
    },
  )
  return registryView(name, file, [
    `No node is running on ${offline.dataDir}. The next start serves ${name}.`,
  ])
}

function followOf({ options }: NodeConfiguration, name: string): object | undefined {
  return options.databases.find((database) => database.name === name)?.follow
}

/** @throws MeshError ERR_DATABASE_UNKNOWN, ERR_CONFIG_FILE */
export async function unregisterOffline(
  name: string,
  offline: OfflineOptions & { readonly isFollowed?: boolean },
  context: CliContext,
): Promise<RegistryView> {
  const { file, configuration } = await openConfiguration(offline, context)
  if (offline.isFollowed === true && followOf(configuration, name) === undefined)
    throw new MeshError('ERR_DATABASE_UNKNOWN', `${file.path} has no followed database ${name}`, {
      nextStep: 'Check the name. If --follow names it, run the command while the node runs.',
    })
  await file.change(
    (tree) => {
      if (!tree.has(['databases', name])) throw unknownDatabase(name, file)
      tree.set(['databases', name], null)
    },
    () => removeRegistered(offline.dataDir, name),
  )
  return registryView(name, file, [
    `No node is running on ${offline.dataDir}. Only the file was changed.`,
  ])
}

/**
 * Shows the routing settings of a database, after `change` if it is not null.
 * @throws MeshError ERR_DATABASE_UNKNOWN, ERR_OPTION_INVALID, ERR_CONFIG_FILE
 */
export async function configureRoutingOffline(
  named: string | undefined,
  change: RoutingChange | null,
  offline: OfflineOptions,
  context: CliContext,
): Promise<RoutingConfigView> {
  const { dataDir } = offline
  const { file, configuration } = await openConfiguration({ ...offline, save: true }, context)
  const database = named ?? onlyDatabase(configuration.options.databases.map(({ name }) => name))
  // This refuses an unknown database before anything is changed.
  const current = routingView(database, file, configuration)
  if (change === null) {
    const notes = [`No node is running on ${dataDir}. Its next start uses these settings.`]
    return { ...current, isSaved: null, notes }
  }
  if (!offline.save) throw unsaved(dataDir)
  await file.change(
    (tree) => {
      const settings = {
        cpuThreshold: change.cpuThresholdPercent,
        memoryThreshold: change.memoryThresholdPercent,
        strategy: change.strategy,
      }
      for (const [key, value] of Object.entries(settings)) {
        if (value === undefined) continue
        if (!tree.has(['databases', database])) throw unknownDatabase(database, file)
        tree.set(['databases', database, key], value)
      }
      if (change.pingIntervalMs !== undefined)
        tree.set(['pingInterval'], writeDuration(change.pingIntervalMs))
    },
    () => undefined,
  )
  const { configuration: changed } = await openConfiguration(offline, context)
  const notes = [
    `No node is running on ${dataDir}. Only the file was changed.`,
    ...overrides(changed, ['databases', 'pingInterval']),
  ]
  return { ...routingView(database, file, changed), isSaved: true, notes }
}

/** Opens the file of `--config`, of the last start or, by default, of the data folder. */
async function openConfiguration(
  { dataDir, config, save }: OfflineOptions,
  { env, cwd }: Pick<CliContext, 'env' | 'cwd'>,
): Promise<{ readonly configuration: NodeConfiguration; readonly file: ConfigFile }> {
  if (!save) throw unsaved(dataDir)
  const last = config === undefined ? await readStartFile(dataDir) : null
  const lastConfig =
    last?.args.find((arg) => arg.startsWith('--config='))?.slice('--config='.length) ??
    last?.env['REEDBASE_CONFIG']
  const path = last === null || lastConfig === undefined ? config : resolve(last.cwd, lastConfig)
  const configuration = loadNodeConfiguration({
    flags: { dataDir, ...(path === undefined ? {} : { config: path }) },
    env,
    cwd,
  })
  const check = (text: string): void => {
    configuration.withText(text)
  }
  return { configuration, file: new ConfigFile({ path: configuration.file, check }) }
}

function unsaved(dataDir: string): MeshError {
  return new MeshError(
    'ERR_NO_NODE',
    `no node is running on ${dataDir}, and --no-save leaves its file unchanged`,
    { nextStep: 'Start the node first, or leave --no-save out to change the file.' },
  )
}

/** Returns a note for each key of the file that a flag or a variable overrides. */
function overrides({ overriddenBy }: NodeConfiguration, keys: readonly string[]): string[] {
  return keys.flatMap((key) => {
    const source = overriddenBy.get(key)
    return source === undefined ? [] : [`${source} is set and overrides ${key} in the file.`]
  })
}

function registryView(name: string, { path }: ConfigFile, notes: readonly string[]): RegistryView {
  return {
    name,
    node: '',
    database: null,
    otherNodes: [],
    ended: 0,
    file: path,
    isSaved: true,
    notes,
  }
}

function routingView(
  database: string,
  file: ConfigFile,
  { options }: NodeConfiguration,
): Omit<RoutingConfigView, 'isSaved' | 'notes'> {
  const known = options.databases.find(({ name }) => name === database)
  if (known === undefined) throw unknownDatabase(database, file)
  const { cpuPercent, memoryPercent, leaveMarginPercent, dwellMs } = known.thresholds
  const own = {
    cpuThreshold: cpuPercent,
    memoryThreshold: memoryPercent,
    overloadLeaveMargin: leaveMarginPercent,
    overloadDwell: dwellMs,
    strategy: known.strategy ?? undefined,
  }
  return {
    shared: [],
    database,
    node: '',
    isServedHere: true,
    servers: [],
    cpuThresholdPercent: cpuPercent ?? options.cpuThresholdPercent,
    memoryThresholdPercent: memoryPercent ?? options.memoryThresholdPercent,
    overloadLeaveMarginPercent: leaveMarginPercent ?? options.overloadLeaveMarginPercent,
    overloadDwellMs: dwellMs ?? options.overloadDwellMs,
    latencyThresholdMs: options.latencyThresholdMs,
    strategy: known.strategy ?? options.strategy,
    pingIntervalMs: options.pingIntervalMs,
    own: (Object.keys(own) as Array<keyof typeof own>).filter((key) => own[key] !== undefined),
    file: file.path,
  }
}

function unknownDatabase(name: string, { path }: ConfigFile): MeshError {
  return new MeshError('ERR_DATABASE_UNKNOWN', `${path} has no database ${name}`, {
    nextStep: `Check the name, or add the database with rdb db:register ${name} PATH.`,
  })
}
