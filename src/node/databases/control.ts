/** Control methods that list the databases, or change those of the running node. */
import { type Fields, flag, invalid, nullable } from '../../base/control/fields.ts'
import { method } from '../../base/control/methods.ts'
import { ARCHIVE_OFF, archiveUrl } from '../../databases/archive/options.ts'
import { databaseName } from '../../databases/control.ts'
import { createDatabase, type CreationDeps } from './create-database.ts'
import { type NewPrimaryDeps, untilPrimary } from './new-primary.ts'
import type { DatabaseRouting } from './database-routing.ts'
import type { Following } from './following.ts'
import type {
  DatabaseEntry,
  FollowProgress,
  RegistryProgress,
  RegistryView,
  RoutingChange,
} from './views.ts'
import type { MeshDatabases } from '../mesh-settings/mesh-databases.ts'
import { isMapping } from '../../base/json-fields.ts'

const textCharactersMax = 4_096
const settingsMax = 16

export interface Deps extends CreationDeps, NewPrimaryDeps {
  readonly databaseRouting: DatabaseRouting
  readonly following: Following
  readonly meshSettings: { readonly databases: Pick<MeshDatabases, 'checkOwn' | 'takeOver'> }
}

export const registryMethods = {
  /** Lists the databases of the whole mesh. */
  databases: method({}, ({ databaseViews, registry }: Deps) =>
    databaseViews.databasesView(registry.list()),
  ),
  /** A null `database` means the node as a whole. */
  measurement: method(
    { database: nullable(databaseName) },
    ({ databaseRouting }: Deps, { database }) => databaseRouting.measurement(database),
  ),
  /** A null `change` only shows the routing. */
  'routing-config': method(
    { database: databaseName, change: nullable(routingChange), save },
    ({ databaseRouting }: Deps, { database, change, ...saving }) =>
      change === null
        ? databaseRouting.view(database)
        : databaseRouting.change(database, change, saving),
  ),
  /**
   * Streams, because opening an engine may take longer than the timeout of a single response.
   * Completes even when the caller disconnects.
   */
  'database-register': method(
    { name: databaseName, entry: databaseEntry, save },
    async function* (deps: Deps, request, signal): AsyncGenerator<RegistryProgress> {
      await deps.registry.untilVoters(request.name, request.entry)
      const view = await withArchiveCheck(request.entry, () =>
        deps.registry.register(request, signal),
      )
      yield { kind: 'done', view: await untilPrimary(deps, view, signal) }
    },
  ),
  /** Makes an empty DuckDB file and registers it as primary. A null `path`: in the data folder. */
  'database-create': method(
    {
      name: databaseName,
      path: nullable((value) => textOf(value, 'path')),
      settings: nullable(databaseSettings),
    },
    async function* (deps: Deps, request, signal): AsyncGenerator<RegistryProgress> {
      const view = await withArchiveCheck(request.settings, () =>
        createDatabase(deps, request, signal),
      )
      yield { kind: 'done', view: await untilPrimary(deps, view, signal) }
    },
  ),
  /** Streams the progress, which ends with `done`. Completes even when the caller disconnects. */
  'database-unregister': method({ name: databaseName, save, force: flag }, (deps: Deps, request) =>
    unregistering(deps, request.name, deps.registry.unregister(request), (view) =>
      deps.following.withKeptFiles(view),
    ),
  ),
  /** Begins to follow a database. `database-fetching` waits for its copy. */
  'database-follow': method(
    { name: databaseName, settings: databaseSettings, save, reset: flag },
    async function* ({ following, meshSettings }: Deps, request): AsyncGenerator<RegistryProgress> {
      const view = await following.follow(request, (name) => meshSettings.databases.checkOwn(name))
      yield { kind: 'done', view }
    },
  ),
  'database-fetching': method(
    { name: databaseName },
    async function* ({ following }: Deps, { name }, signal): AsyncGenerator<FollowProgress> {
      for await (const progress of following.untilServed(name, signal))
        yield { kind: 'fetching', ...progress }
      yield { kind: 'served' }
    },
  ),
  /** Like `database-unregister`, and with `save` it deletes the fetched files. */
  'database-unfollow': method({ name: databaseName, save, force: flag }, (deps: Deps, request) =>
    unregistering(deps, request.name, deps.following.unfollow(request, { deletes: request.save })),
  ),
}

async function* unregistering(
  { meshSettings: { databases: meshDatabases } }: Deps,
  name: string,
  steps: AsyncIterable<RegistryProgress>,
  complete = (view: RegistryView): RegistryView => view,
): AsyncGenerator<RegistryProgress, void, void> {
  meshDatabases.checkOwn(name)
  for await (const progress of steps) {
    if (progress.kind !== 'done') {
      yield progress
      continue
    }
    const { view } = progress
    const entry = meshDatabases.takeOver(name)
    const note =
      entry?.path === undefined
        ? `The whole mesh follows ${name}, so this node follows it now.`
        : `The whole mesh serves ${name}, so this node now serves it from ${entry.path}.`
    yield {
      ...progress,
      view: entry === null ? complete(view) : { ...view, notes: [...view.notes, note] },
    }
  }
}

/** Reads `save`: a change is written to the configuration file unless the caller sends false. */
function save(value: unknown): boolean {
  return value !== false
}

function routingChange(value: unknown): RoutingChange {
  const { cpuThresholdPercent, memoryThresholdPercent, strategy, pingIntervalMs } = mappingOf(
    value,
    'change of routing',
  )
  return {
    ...(cpuThresholdPercent === undefined
      ? {}
      : { cpuThresholdPercent: thresholdOf(cpuThresholdPercent, 'CPU') }),
    ...(memoryThresholdPercent === undefined
      ? {}
      : { memoryThresholdPercent: thresholdOf(memoryThresholdPercent, 'memory') }),
    ...(strategy === undefined
      ? {}
      : { strategy: strategy === null ? null : textOf(strategy, 'strategy') }),
    ...(pingIntervalMs === undefined ? {} : { pingIntervalMs: intervalOf(pingIntervalMs) }),
  }
}

function databaseEntry(value: unknown): DatabaseEntry {
  const entry = databaseSettings(value)
  return { ...entry, path: textOf(entry.path, 'path') }
}

function databaseSettings(value: unknown): DatabaseEntry {
  const settings = Object.entries(mappingOf(value, 'database'))
  if (settings.length > settingsMax) throw invalid(`a database has at most ${settingsMax} settings`)
  return Object.fromEntries(
    settings.map(([key, setting]) => [
      key,
      typeof setting === 'number' ? setting : textOf(setting, key),
    ]),
  )
}

function mappingOf(value: unknown, what: string): Fields {
  if (isMapping(value)) return value
  throw invalid(`the ${what} must be a JSON object`)
}

function textOf(value: unknown, what: string): string {
  if (
    typeof value === 'string' &&
    value !== '' &&
    value.length <= textCharactersMax &&
    !value.includes('\0')
  )
    return value
  throw invalid(
    `the ${what.slice(0, 64)} of a database must be a text of up to ${textCharactersMax} characters`,
  )
}

function thresholdOf(value: unknown, what: string): number | null {
  if (value === null || (typeof value === 'number' && value >= 1 && value <= 100)) return value
  throw invalid(`the ${what} threshold must be a percentage from 1 to 100`)
}

function intervalOf(value: unknown): number {
  if (typeof value === 'number' && value >= 100 && value <= 3_600_000) return value
  throw invalid('the ping interval must be from 100ms to 1h')
}

/** Registers nothing if the entry's archive is refused. @throws MeshError ERR_ARCHIVE */
async function withArchiveCheck(
  entry: DatabaseEntry | null,
  register: () => Promise<RegistryView>,
): Promise<RegistryView> {
  const url = archiveUrl.read(entry?.['archive'], '/') ?? ARCHIVE_OFF
  if (url === ARCHIVE_OFF) return await register()
  const notes = await (await import('../../databases/archive/checks.ts')).checkNewArchive(url)
  const view = await register()
  return { ...view, notes: [...view.notes, ...notes] }
}
