/** Fixes the tables and columns of a new view, which DuckDB would look up anew at each use. */
import { sqlIdentifier } from '../../../sql/quoting.ts'
import type { StatementText } from '../syntax/statement-text.ts'
import { type Fields, findAll, listOf, namesOf, unwrap } from '../syntax/syntax-tree.ts'
import { WorkLimits } from '../typed/work-limits.ts'
import type { Draft } from './draft.ts'
import { startOf } from './source.ts'
import { isSameTable } from '../../../sql/schema/table.ts'
import { nameOf, readColumns } from './tables.ts'

/** An item of FROM. Its columns are null unless it is a stored table or view. */
interface Source {
  readonly alias: string
  readonly columns: readonly string[] | null
}

/** @param statement the fields of a `ViewStmt` */
export function fixViewNames(text: StatementText, statement: Fields, draft: Draft): void {
  const { query, view } = statement
  const withNames = new Set(findAll(query, 'CommonTableExpr').map(({ ctename }) => ctename))
  const columnsOf = (relation: Fields): string[] | null => {
    if (!('schemaname' in relation) && withNames.has(relation['relname'])) return null
    const name = draft.nameOf(relation)
    const own = draft.objects.columns.filter((c) => isSameTable(nameOf(c, 'table_name'), name))
    return own.length === 0 ? null : readColumns(own).map((column) => column.name)
  }
  // DuckDB would look in the view's own schema first.
  if (draft.nameOf(view).schema !== 'main')
    for (const relation of findAll(query, 'RangeVar'))
      if (!('schemaname' in relation) && columnsOf(relation) !== null)
        text.before(
          startOf(text, relation),
          `${draft.schemaOf('public') === 'main' ? 'public' : 'main'}.`,
        )
  const limits = new WorkLimits(0)
  for (const select of findAll(query, 'SelectStmt', 'larg', 'rarg')) {
    const sources = listOf(select['fromClause']).flatMap((item) => sourcesOf(item, columnsOf))
    for (const { columns } of sources) limits.allowForStored(columns?.length ?? 0)
    let width = 0
    for (const target of listOf(select['targetList'])) {
      const count = expandStar(text, unwrap(unwrap(target)[1]['val'])[1], sources)
      width += count
      limits.checkWidth(width)
      limits.spend(count)
    }
  }
}

function sourcesOf(item: unknown, columnsOf: (relation: Fields) => string[] | null): Source[] {
  const [kind, fields] = unwrap(item)
  const alias = fields['alias'] as Fields | undefined
  const name = String(alias?.['aliasname'] ?? fields['relname'] ?? '')
  if (kind === 'RangeVar' && alias?.['colnames'] === undefined)
    return [{ alias: name, columns: columnsOf(fields) }]
  if (kind !== 'JoinExpr' || alias !== undefined) return [{ alias: name, columns: null }]
  const sides = [fields['larg'], fields['rarg']].flatMap((side) => sourcesOf(side, columnsOf))
  // USING merges columns, so that `*` is not the columns of both sides.
  const isMerged = 'usingClause' in fields || fields['isNatural'] === true
  return isMerged ? [...sides, { alias: '', columns: null }] : sides
}

/**
 * Returns the number of columns that it has written. Leaves a `*` with unknown columns as it is.
 * `views.ts` then refuses to add a column.
 */
function expandStar(text: StatementText, reference: Fields, sources: readonly Source[]): number {
  const names = namesOf(reference['fields'])
  if (unwrap(listOf(reference['fields']).at(-1))[0] !== 'A_Star') return 0
  const chosen = sources.filter(({ alias }) => names.length === 1 || alias === names.at(-2))
  if (chosen.length === 0 || chosen.some(({ columns }) => columns === null)) return 0
  const list = chosen.flatMap(({ alias, columns }) =>
    (columns ?? []).map((column) => `${sqlIdentifier(alias)}.${sqlIdentifier(column)}`),
  )
  const start = startOf(text, reference)
  // The `*` of `TABLE orders` is not in the text.
  if (start >= 0) text.replace(start, start + 2 * names.length - 2, list.join(', '))
  return list.length
}
