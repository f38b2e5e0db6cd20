/** Looks up the nodes that serve a database, with a helpful error if the name is unknown. */
import { MeshError } from '../../base/errors.ts'
import { didYouMean } from '../../base/options/suggestion.ts'
import type { NodesView } from '../../databases/views.ts'

interface Directory {
  nodesView(database: string): NodesView
  databasesView?(own: readonly never[]): ReadonlyArray<{ readonly name: string }>
}

/** @throws MeshError ERR_DATABASE_UNKNOWN */
export function servedNodes(directory: Directory, database: string): NodesView {
  const view = directory.nodesView(database)
  if (view.nodes.length === 0) {
    const known = directory.databasesView?.([]).map(({ name }) => name) ?? []
    throw new MeshError(
      'ERR_DATABASE_UNKNOWN',
      `no node serves ${database}${didYouMean(database, known)}`,
    )
  }
  return view
}
