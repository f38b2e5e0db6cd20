/** The tables and columns on the page of a database. Selecting one queries its first rows. */
import {
  type Catalog,
  type CatalogColumn,
  type CatalogTable,
  loadCatalog,
  matchingTables,
  previewSql,
} from '../../state/catalog.ts'
import type { DashboardState } from '../../state/dashboard-state.ts'
import { problemFrom } from '../../state/node-requests.ts'
import type { Statement } from '../../state/statement-history.ts'
import type { View } from '../../state/store.ts'
import { byId, element, emptyNote, setText, showOnly } from '../elements.ts'
import { formatCount } from '../format.ts'
import { problemBox } from '../query-output.ts'
import { makeSingleTabStop } from '../tab-stop.ts'

/** Number of tables that the list shows at first, and that "Show more" adds. */
const tablesStep = 200
/** Tables show their columns from the start while all of them together have no more than this. */
const openColumnsMax = 80

export function createTablesView({ run }: { readonly run: (statement: Statement) => void }): View {
  const list = new TableList(run)
  return (state, before) => {
    if (state.route !== before?.route || state.databases !== before.databases) list.follow(state)
  }
}

class TableList {
  readonly #run: (statement: Statement) => void
  readonly #region = byId('tables')
  readonly #count = byId('tables-count')
  readonly #filter = byId<HTMLInputElement>('table-filter')
  readonly #list = element('ul', { class: 'tables' })
  readonly #more = element('button', { type: 'button', class: 'small' }, 'Show more')
  readonly #cut = element(
    'p',
    { class: 'quiet' },
    'This database has more columns than the page lists. Query a table to see all of its own.',
  )
  readonly #content = element('div', { class: 'table-list' }, this.#list, this.#more, this.#cut)
  /** Null on other pages. */
  #database: string | null = null
  /** Null while no copy of the database is known to be up. */
  #engine: string | null = null
  #catalog: Catalog | null = null
  #matching: readonly CatalogTable[] = []
  #loading: AbortController | null = null

  constructor(run: (statement: Statement) => void) {
    this.#run = run
    makeSingleTabStop(this.#list, 'button')
    this.#filter.addEventListener('input', () => this.#draw())
    byId('tables-reload').addEventListener('click', () => void this.#load())
    this.#more.addEventListener('click', () => {
      const [first] = this.#addTables()
      first?.querySelector('button')?.focus()
    })
  }

  /** Reads the tables once a visit, because that is a query, and makes a node read its files. */
  follow({ route, databases }: DashboardState): void {
    const database = route.page === 'database' ? route.name : null
    const engine = databases.find(({ name }) => name === database)?.copies[0]?.engine ?? null
    const isOther = database !== this.#database
    const isBack = this.#engine === null && engine !== null && this.#catalog === null
    this.#database = database
    this.#engine = engine
    if (isOther) this.#filter.value = ''
    if (isOther || isBack) void this.#load()
  }

  /** Never rejects. */
  async #load(): Promise<void> {
    const [database, engine] = [this.#database, this.#engine]
    this.#loading?.abort()
    this.#catalog = null
    setText(this.#count, '')
    if (database === null || engine === null) {
      showOnly(this.#region, emptyNote('Waiting for a copy', 'The tables appear when one is up.'))
      return
    }
    const { signal } = (this.#loading = new AbortController())
    showOnly(this.#region, emptyNote('Reading the tables …', 'Large data files take a while.'))
    try {
      const catalog = await loadCatalog({ database, engine }, signal)
      if (signal.aborted) return
      this.#catalog = catalog
      this.#draw()
    } catch (error) {
      if (!signal.aborted) showOnly(this.#region, problemBox(problemFrom(error)))
    }
  }

  #draw(): void {
    if (this.#catalog === null) return
    const { tables, isCut } = this.#catalog
    this.#matching = matchingTables(tables, this.#filter.value)
    const found = this.#matching.length
    const part = found === tables.length ? '' : `${found.toLocaleString('en')} of `
    setText(this.#count, `${part}${formatCount(tables.length, 'table')}`)
    this.#cut.hidden = !isCut
    this.#list.replaceChildren()
    this.#addTables()
    showOnly(
      this.#region,
      tables.length === 0
        ? emptyNote('No tables', 'Create one or add a data file, then select Reload.')
        : found === 0
          ? emptyNote('No table matches the filter', 'It searches names of tables and columns.')
          : this.#content,
    )
  }

  /** Appends the next tables to the list, and returns their items. */
  #addTables(): HTMLElement[] {
    const from = this.#list.childElementCount
    const columns = this.#matching.reduce((sum, table) => sum + table.columns.length, 0)
    const isOpen = columns <= openColumnsMax || this.#matching.length === 1
    const items = this.#matching
      .slice(from, from + tablesStep)
      .map((table) => this.#tableItem(table, isOpen))
    this.#list.append(...items)
    this.#more.hidden = from + items.length === this.#matching.length
    return items
  }

  #tableItem(table: CatalogTable, isOpenAtFirst: boolean): HTMLElement {
    const count = formatCount(table.columns.length, 'column')
    const toggle = element(
      'button',
      { type: 'button', class: 'table-toggle', 'aria-label': `${count} of ${table.name}` },
      count,
    )
    const head = element('div', { class: 'table-head' }, this.#queryButton(table), toggle)
    const item = element('li', {}, head)
    const setOpen = (isOpen: boolean): void => {
      toggle.setAttribute('aria-expanded', String(isOpen))
      if (isOpen) item.append(this.#columnList(table))
      else head.nextElementSibling?.remove()
    }
    toggle.addEventListener('click', () => setOpen(head.nextElementSibling === null))
    setOpen(isOpenAtFirst)
    return item
  }

  #columnList(table: CatalogTable): HTMLElement {
    const items = table.columns.map((column) =>
      element(
        'li',
        {},
        this.#queryButton(table, column),
        element('span', { class: 'column-type' }, column.type),
      ),
    )
    return element('ul', { class: 'columns' }, ...items)
  }

  #queryButton(table: CatalogTable, column?: CatalogColumn): HTMLElement {
    const sql = previewSql(table, column)
    const button = element(
      'button',
      { type: 'button', class: 'query-name', title: sql, tabindex: '-1' },
      (column ?? table).name,
    )
    button.addEventListener('click', () => {
      if (this.#database !== null) this.#run({ database: this.#database, sql })
    })
    return button
  }
}
