/** Control methods of `rdb db:tables`, `rdb db:verify` and `rdb db:promote`. */
import { nameOf } from '../base/control/fields.ts'
import { method } from '../base/control/methods.ts'
import type { QueryEngine } from '../engines/engine.ts'
import { tableReports } from './copies/table-reports.ts'
import type { DatabaseViews } from './database-views.ts'
import type { Databases } from './databases.ts'
import type { CopyWatch } from './replication/watch/open-watch.ts'
import type { NodesView } from './views.ts'

export interface Deps {
  readonly engines: { readonly engines: ReadonlyMap<string, QueryEngine> }
  readonly databases: Pick<Databases, 'get'>
  readonly databaseViews: Pick<DatabaseViews, 'differences'>
  readonly copyWatch: Pick<CopyWatch, 'verify'>
  readonly memberViews: { self(): { readonly name: string } }
  /** @throws MeshError ERR_DATABASE_UNKNOWN */
  readonly servedNodes: (database: string) => NodesView
}

/** Maximum length of a database name in a control request. */
export const databaseCharactersMax = 64
export const databaseName = nameOf('database', databaseCharactersMax)

export const databaseMethods = {
  /** Reports on each file table of the local copy. */
  tables: method(
    { database: databaseName },
    ({ engines, servedNodes, databaseViews, memberViews }: Deps, { database }) =>
      tableReports(database, {
        engines: engines.engines,
        nodes: servedNodes,
        differences: () => databaseViews.differences(),
        self: () => memberViews.self(),
      }),
  ),
  /** Compares all copies. Streams the progress, which ends with `done`. */
  'database-verify': method(
    { database: databaseName },
    ({ copyWatch, servedNodes }: Deps, { database }, signal) =>
      copyWatch.verify(servedNodes(database).database, signal),
  ),
  /** Lets the local server take the writes of a database. */
  'database-promote': method(
    { database: databaseName },
    ({ databases, memberViews }: Deps, { database }) => {
      databases.get(database).promoteLocal()
      return { database, node: memberViews.self().name }
    },
  ),
}
