/** The recent statements of a database, grouped by shape, and its slowest queries. */
import type { QueryRecord, StatementGroupView } from '../../../../../queries/log/views.ts'
import { isCatalogSql } from '../../state/catalog.ts'
import type { Loaded } from '../../state/node-requests.ts'
import type { View } from '../../state/store.ts'
import { byId, element, setText, showOnly } from '../elements.ts'
import { formatCount, formatMoment, formatMs, formatShare, UNKNOWN } from '../format.ts'
import { statementTitle } from '../summaries.ts'
import { type RowOfTexts, TextTable } from './changing-parts.ts'

const shapesShownMax = 50

export function createStatementsView(): View {
  const drawShapes = createList(byId('shapes'), {
    table: new TextTable('Statements by shape', [
      ['Statement', 'statement'],
      ['Count', 'number'],
      ['Total time', 'number'],
      ['Mean', 'number'],
      ['Longest', 'number'],
      ['Forwarded', 'number'],
      ['Failed', 'number'],
    ]),
    empty: 'The query log of this node has no statement on this database that you may see.',
  })
  const drawSlowest = createList(byId('slowest'), {
    table: new TextTable('Slowest queries on record', [
      ['Duration', 'number'],
      ['Statement', 'statement'],
      ['Ran on', ''],
      ['Rows', 'number'],
      ['Ended', 'number'],
    ]),
    empty: 'No slow query is on record.',
  })
  return ({ route, details, live }, before) => {
    if (route.page !== 'database' || (details === before?.details && route === before.route)) return
    const { statements = null, slowest = null } = details ?? {}
    // The page's own query for the tables would otherwise head the list of a quiet database.
    const groups = (statements?.items ?? []).filter(({ lastSql }) => !isCatalogSql(lastSql))
    setText(byId('shapes-count'), countText(groups))
    drawShapes(statements, groups.slice(0, shapesShownMax).map(shapeRow))
    const nowMs = live?.atWallMs ?? Date.now()
    drawSlowest(slowest, slowest?.items.map((query) => slowRow(query, nowMs)) ?? [])
  }
}

/** Returns a function that shows the rows, or why there are none. */
function createList(
  region: HTMLElement,
  { table, empty }: { readonly table: TextTable; readonly empty: string },
): (loaded: Loaded<unknown> | null, rows: readonly RowOfTexts[]) => void {
  const note = element('p')
  return (loaded, rows) => {
    const problem = loaded?.problem ?? null
    const failure = problem === null ? null : `Not loaded: ${problem.message} ${problem.nextStep}`
    note.className = failure === null ? 'quiet' : 'problem-line'
    setText(note, loaded === null ? 'Loading …' : (failure ?? empty))
    table.draw(rows)
    showOnly(region, rows.length === 0 ? note : table.element)
  }
}

function countText(groups: readonly StatementGroupView[]): string {
  if (groups.length === 0) return ''
  const queries = groups.reduce((sum, { count }) => sum + count, 0)
  const shown = groups.length > shapesShownMax ? `, the ${shapesShownMax} with the most time` : ''
  const recent = formatCount(queries, 'recent statement')
  return `${recent} at this node, in ${formatCount(groups.length, 'shape')}${shown}`
}

function shapeRow(group: StatementGroupView): RowOfTexts {
  const { shape, count, fromPeers, forwarded, failed, totalMs, longestMs } = group
  return {
    key: shape,
    cells: [
      shape === '' ? statementTitle({ sql: '' }) : shape,
      count.toLocaleString('en'),
      formatMs(totalMs),
      formatMs(totalMs / count),
      formatMs(longestMs),
      count === fromPeers ? 'from peers' : formatShare(forwarded / (count - fromPeers)),
      failed.toLocaleString('en'),
    ],
  }
}

function slowRow(query: QueryRecord, nowMs: number): RowOfTexts {
  const { id, startedWallMs, durationMs, rows, executedBy } = query
  return {
    key: `${startedWallMs}-${id}`,
    cells: [
      formatMs(durationMs),
      statementTitle(query),
      executedBy?.name ?? UNKNOWN,
      formatCount(rows, 'row'),
      formatMoment(startedWallMs + durationMs, nowMs),
    ],
  }
}
