/** Differences between copies of a database, for operators. */
import type { TableDifference } from './core/copy-comparison.ts'
import { type Clock, wallOf } from '../../base/time/clock.ts'
import type { TableDifferenceView } from '../views.ts'

export function differenceView(
  { database, table, contents, sinceMs }: TableDifference,
  { clock, nameOf }: { readonly clock: Clock; readonly nameOf: (peerId: string) => string },
): TableDifferenceView {
  const named = contents.map(({ peerIds, ...content }) => ({
    ...content,
    nodes: peerIds.map(nameOf).sort(),
  }))
  return {
    database,
    table,
    contents: named,
    sinceWallMs: wallOf(clock, sinceMs),
    summary: `${table} ${contentsText(named)}`,
  }
}

/** Describes where a table differs: `has other rows or columns on two than on one`. */
export function contentsText(contents: TableDifferenceView['contents']): string {
  const missing = contents.filter(({ isMissing }) => isMissing).flatMap(({ nodes }) => nodes)
  const [most, ...others] = contents.filter(({ digest }) => digest !== null)
  const parts = [
    ...(missing.length === 0
      ? []
      : [`is missing on ${new Intl.ListFormat('en-GB').format(missing)}`]),
    ...(most === undefined || others.length === 0
      ? []
      : [
          `has other rows or columns on ${new Intl.ListFormat('en-GB').format(others.flatMap(({ nodes }) => nodes))} than on ${new Intl.ListFormat('en-GB').format(most.nodes)}`,
        ]),
  ]
  return parts.join(', and ')
}

/** The tables of one database in which a node differs from other nodes. */
export interface CopyDifferences {
  readonly tables: readonly string[]
  /** Nodes with another content of these tables. */
  readonly nodes: readonly string[]
}

export function differencesOf(
  node: string,
  database: string,
  differences: readonly TableDifferenceView[],
): CopyDifferences {
  const own = differences.filter(
    (difference) =>
      difference.database === database &&
      difference.contents.some(({ nodes }) => nodes.includes(node)),
  )
  const others = own.flatMap(({ contents }) =>
    contents.filter(({ nodes }) => !nodes.includes(node)).flatMap(({ nodes }) => nodes),
  )
  return { tables: own.map(({ table }) => table), nodes: [...new Set(others)].sort() }
}
