/** Control methods of `rdb db:tables` and `rdb db:promote`. */
import { nameOf } from '../base/control/fields.ts'
import { method } from '../base/control/methods.ts'
import type { QueryEngine } from '../engines/engine.ts'
import { tableReports } from './copies/table-reports.ts'
import type { NodesView, TableDifferenceView } from './views.ts'

export interface Deps {
  readonly localEngines: ReadonlyMap<string, QueryEngine>
  readonly primaries: { choose(database: string): void }
  readonly views: {
    self(): { readonly name: string }
    differences(): readonly TableDifferenceView[]
  }
  /** @throws MeshError ERR_DATABASE_UNKNOWN */
  readonly servedNodes: (database: string) => NodesView
}

/** Length of a database name in a control request. */
export const databaseCharactersMax = 64
export const databaseName = nameOf('database', databaseCharactersMax)

export const databaseMethods = {
  /** Reports on each table that the local node makes of data files. */
  tables: method(
    { database: databaseName },
    ({ localEngines, servedNodes, views }: Deps, { database }) =>
      tableReports(database, {
        engines: localEngines,
        nodes: servedNodes,
        differences: () => views.differences(),
        self: () => views.self(),
      }),
  ),
  /** Lets the server beside this node take the writes of a database. */
  'database-promote': method(
    { database: databaseName },
    ({ primaries, views }: Deps, { database }) => {
      primaries.choose(database)
      return { database, node: views.self().name }
    },
  ),
}
