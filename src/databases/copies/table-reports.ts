import { MeshError } from '../../base/errors.ts'
import type { TableNotice, TableReport } from '../../engines/file-tables.ts'
import type { QueryEngine } from '../../engines/engine.ts'
import type { TableDifferenceView, NodesView } from '../views.ts'
import { contentsText } from './difference-views.ts'

/**
 * Reports the tables of the local copy, with a notice on each that differs on other nodes.
 * Empty for an engine that does not report its tables.
 * @throws MeshError ERR_DATABASE_UNKNOWN, ERR_NOT_SERVING
 */
export async function tableReports(
  database: string,
  deps: {
    readonly engines: ReadonlyMap<string, QueryEngine>
    readonly nodes: (database: string) => NodesView
    readonly differences: () => readonly TableDifferenceView[]
    readonly self: () => { readonly name: string }
  },
): Promise<readonly TableReport[]> {
  const engine = deps.engines.get(database)
  if (engine !== undefined) {
    const reports = (await engine.tables?.()) ?? []
    const differences = deps.differences().filter((difference) => difference.database === database)
    return reports.map((report) => {
      const found = differences.find(({ table }) => table === report.name)
      return found === undefined || isOutdated(found, report, deps.self().name)
        ? report
        : { ...report, notices: [...report.notices, differenceNotice(found)] }
    })
  }
  const others = deps.nodes(database).nodes.map(({ name }) => name)
  throw new MeshError('ERR_NOT_SERVING', `this node does not serve ${database}`, {
    nextStep: `Run the command on ${others.length === 1 ? '' : 'one of '}${new Intl.ListFormat('en-GB').format(others)}.`,
  })
}

/** Whether the local table has changed since the copies were compared. */
function isOutdated(
  { contents }: TableDifferenceView,
  { digest }: TableReport,
  self: string,
): boolean {
  const own = contents.find(({ nodes }) => nodes.includes(self))
  if (own === undefined) return false
  return own.isMissing || (digest !== null && !digest.startsWith(own.digest ?? ''))
}

function differenceNotice({ database, table, contents }: TableDifferenceView): TableNotice {
  return {
    kind: 'copies-differ',
    message: `The table ${contentsText(contents)}.`,
    nextStep: `Run rdb db:tables ${database} ${table} on each of these nodes to see what they have, and copy the right data to the others.`,
    file: null,
    line: null,
    column: null,
  }
}
