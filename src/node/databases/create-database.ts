/** Makes an empty DuckDB database, and registers it as primary. */
import { mkdir, rm } from 'node:fs/promises'
import { dirname, isAbsolute, join } from 'node:path'
import { errorMessage, MeshError } from '../../base/errors.ts'
import type { DatabaseViews } from '../../databases/database-views.ts'
import type { Databases } from '../../databases/databases.ts'
import { OtherFileFault } from '../../databases/replication/follow-error.ts'
import { replicaOf } from '../../databases/replication/open-replication.ts'
import {
  archiveRecordPathOf,
  copyFolderOf,
  inheritedArchivePathOf,
} from '../../databases/replication/paths.ts'
import { pathError } from '../../engines/duckdb/database-path.ts'
import type { EngineProcesses } from '../../engines/processes/engine-processes.ts'
import { DATABASES_FOLDER } from '../backup/folder-contents.ts'
import type { DatabaseRegistry } from './database-registry.ts'
import type { DatabaseEntry, RegistryView } from './views.ts'

export interface CreationDeps {
  readonly dataDir: string
  readonly registry: DatabaseRegistry
  readonly databases: Databases
  readonly engines: { readonly processes: Pick<EngineProcesses, 'create'> }
  readonly databaseViews: Pick<DatabaseViews, 'databasesView'>
}

/**
 * Removes the new file again if the database cannot be registered. A null `path` means a file in
 * the data folder.
 * @throws MeshError as `DatabaseRegistry.register`
 */
export async function createDatabase(
  { dataDir, registry, databases, engines, databaseViews }: CreationDeps,
  {
    name,
    path: given,
    settings,
  }: {
    readonly name: string
    readonly path: string | null
    readonly settings: DatabaseEntry | null
  },
  signal: AbortSignal,
): Promise<RegistryView> {
  const path = given ?? join(dataDir, DATABASES_FOLDER, `${name}.duckdb`)
  const entry = { ...settings, path, role: 'primary' }
  // DuckDB takes other endings, such as .csv, for data files, and keeps writes to them in memory.
  if (!isAbsolute(path) || !/\.(?:duckdb|ddb|db)$/.test(path))
    throw pathError(
      name,
      `${path} is no path for a new DuckDB database.`,
      'Give the path of a file that ends in .duckdb, or none for a file in the data folder.',
      path,
    )
  await registry.untilVoters(name, entry)
  checkNewName({ registry, databaseViews }, name, entry)
  if (given === null) await makeFolder(dirname(path))
  await engines.processes.create(name, path)
  try {
    // The archive of an unregistered database with this name is not that of the new one.
    for (const pathOf of [archiveRecordPathOf, inheritedArchivePathOf])
      await rm(pathOf(copyFolderOf(dataDir, name)), { force: true })
    const view = await registry.register({ name, entry, save: true }, signal)
    // The data folder still has the history of an unregistered database with this name.
    const source = replicaOf(databases.get(name))?.source
    if (source?.fault instanceof OtherFileFault) await source.acceptFile()
    return view
  } catch (error) {
    // Another call may have registered this very file meanwhile.
    if (!registry.list().some((database) => database.path === path)) await rm(path, { force: true })
    throw error
  }
}

/** @throws MeshError ERR_DATABASE_IN_USE, and as `DatabaseRegistry.check` */
export function checkNewName(
  { registry, databaseViews }: Pick<CreationDeps, 'registry' | 'databaseViews'>,
  name: string,
  entry: DatabaseEntry,
): void {
  registry.check(name, entry)
  const copies = databaseViews.databasesView([]).find((view) => view.name === name)?.copies ?? []
  if (copies.length > 0)
    throw new MeshError(
      'ERR_DATABASE_IN_USE',
      `the mesh has a database ${name} already, on ${copies.map(({ node }) => node).join(', ')}`,
      { nextStep: 'Choose another name.', details: { database: name } },
    )
}

async function makeFolder(path: string): Promise<void> {
  try {
    await mkdir(path, { recursive: true, mode: 0o700 })
  } catch (cause) {
    throw new MeshError('ERR_DATA_DIR_UNUSABLE', `${path} cannot be made: ${errorMessage(cause)}`, {
      cause,
      details: { path },
    })
  }
}
