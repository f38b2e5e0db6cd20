/** The table of databases on the overview. */
import { type ListedDatabase, listDatabases } from '../state/database-list.ts'
import { hrefOf } from '../state/route.ts'
import type { View } from '../state/store.ts'
import { byId, emptyNote, setText, showOnly } from './elements.ts'
import { formatCount, formatMs, formatNames, UNKNOWN } from './format.ts'
import { type RowOfTexts, TextTable } from './pages/changing-parts.ts'

export function createDatabasesView(): View {
  const region = byId('databases')
  const filter = byId<HTMLInputElement>('database-filter')
  const table = new TextTable('Databases of the mesh', [
    ['Database', 'name'],
    ['Status', 'status'],
    ['Copies', 'number'],
    ['Primary', 'primary'],
    ['Lag', 'number'],
    ['Engine', 'engine'],
  ])
  const none = emptyNote('No node serves a database', 'Add one with rdb db:register.')
  const noMatch = emptyNote(
    'No database matches the filter',
    'It searches names, states, primaries and engines.',
  )
  region.append(emptyNote('Waiting for the node', 'The databases of the mesh will appear here.'))
  let all: readonly ListedDatabase[] | null = null
  const draw = (): void => {
    if (all === null) return
    const wanted = filter.value.trim().toLowerCase()
    const shown = all.filter(({ name, status, primaries, engines }) =>
      [name, status, ...primaries, ...engines].some((text) => text.toLowerCase().includes(wanted)),
    )
    const part = shown.length === all.length ? '' : `${shown.length} of `
    setText(byId('databases-count'), `${part}${formatCount(all.length, 'database')}`)
    table.draw(shown.map(rowOf))
    showOnly(region, all.length === 0 ? none : shown.length === 0 ? noMatch : table.element)
  }
  filter.addEventListener('input', draw)
  return ({ live, databases, route }, before) => {
    if (live === null || route.page !== 'overview') return
    if (live === before?.live && databases === before.databases && route === before.route) return
    all = listDatabases(live.members, databases, live.avoidedCopies)
    draw()
  }
}

function rowOf(database: ListedDatabase): RowOfTexts {
  const { name, condition, status, copies, ready, primaries, lagMs, engines } = database
  return {
    key: name,
    href: hrefOf({ page: 'database', name, query: '' }),
    condition,
    cells: [
      name,
      status,
      ready === copies ? String(copies) : `${ready} of ${copies}`,
      formatNames(primaries) || UNKNOWN,
      formatMs(lagMs),
      engines.join(', ') || UNKNOWN,
    ],
  }
}
