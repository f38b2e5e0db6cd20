/** The list of queries, with its filters and its pause. */
import type { QueryRecord, SlowQueryView } from '../../../../queries/log/views.ts'
import { endedWallMs, QUERIES_MAX, queryKey, type ShownQuery } from '../state/dashboard-state.ts'
import { getList } from '../state/node-requests.ts'
import { QUERY_FILTERS, type QueryFilter, QueryList } from '../state/query-list.ts'
import type { View } from '../state/store.ts'
import { byId, element, factList, setAttribute, setText } from './elements.ts'
import { signOf, timeOf } from './feed-entry.ts'
import { countText, FeedList } from './feed-list.ts'
import { formatCount, formatMs } from './format.ts'
import { makeSingleTabStop } from './tab-stop.ts'
import { routePhrase, statementTitle } from './summaries.ts'

/** Draws queries at most four times a second: nobody reads them faster. */
const redrawMs = 250
/** Number of queries that a node remembers. A filter searches these as well as the page's own. */
const rememberedMax = 1000

const emptyTexts: Readonly<Record<QueryFilter, string>> = {
  all: 'No queries yet',
  slow: 'No slow queries',
  failed: 'No failed queries',
  forwarded: 'No forwarded queries',
}

export function createQueriesView(): View {
  const view = new QueriesView()
  return (state, before) => {
    if (state.queries !== before?.queries) view.add(state.queries)
  }
}

class QueriesView {
  readonly #queries = new QueryList()
  readonly #region = byId('queries')
  readonly #pause = byId<HTMLButtonElement>('queries-pause')
  readonly #newer = byId<HTMLButtonElement>('queries-newer')
  readonly #list: FeedList
  #due: ReturnType<typeof setTimeout> | undefined
  #drawnMs = Number.NEGATIVE_INFINITY

  constructor() {
    this.#list = new FeedList(this.#region, emptyTextOf('all'))
    byId('queries-filter').append(
      ...Object.entries(QUERY_FILTERS).map(([name, word]) =>
        this.#filterChoice(name as QueryFilter, word),
      ),
    )
    this.#pause.addEventListener('click', () => {
      this.#queries.pause(!this.#queries.isPaused)
      this.#draw()
    })
    this.#newer.addEventListener('click', () => this.#showNewer())
    makeSingleTabStop(this.#list.element, 'summary')
  }

  add(queries: readonly ShownQuery[]): void {
    this.#queries.add(queries)
    const waitMs = this.#drawnMs + redrawMs - performance.now()
    // Drawing now shares the frame of the other views, so that the browser paints only once.
    if (waitMs <= 0) this.#draw()
    else this.#due ??= setTimeout(() => this.#draw(), waitMs)
  }

  #filterChoice(filter: QueryFilter, word: string): HTMLElement {
    const choice = element('input', { type: 'radio', name: 'queries-filter', value: filter })
    choice.checked = filter === this.#queries.filter
    choice.addEventListener('change', () => {
      this.#queries.choose(filter)
      this.#list.setEmptyText(emptyTextOf(filter))
      this.#closeAll()
      if (filter !== 'all') void this.#addRemembered(filter)
    })
    return element('label', {}, choice, element('span', {}, word))
  }

  /**
   * Adds queries from before the page opened. Without an answer, the list has what the page saw.
   */
  async #addRemembered(filter: QueryFilter): Promise<void> {
    const path =
      filter === 'slow'
        ? `/api/v1/slow-queries?limit=${QUERIES_MAX}`
        : `/api/v1/routes?limit=${rememberedMax}`
    const queries = await getList<QueryRecord>(path, 'queries').catch(() => [])
    this.add(queries.map((query) => ({ key: queryKey(query), query })))
  }

  #showNewer(): void {
    this.#queries.showNewer()
    this.#closeAll()
    this.#region.scrollTop = 0
    // The button disappears, so move the focus into the list.
    this.#region.querySelector('summary')?.focus()
  }

  #closeAll(): void {
    for (const details of this.#region.querySelectorAll('details[open]'))
      details.removeAttribute('open')
    this.#draw()
  }

  #draw(): void {
    clearTimeout(this.#due)
    this.#due = undefined
    this.#drawnMs = performance.now()
    const { shown, newer, isPaused } = this.#queries
    this.#list.draw(
      shown.map(({ key, query }) => ({
        key,
        create: () => queryItem(query, (isOpen) => this.#handleOpen(key, isOpen)),
      })),
    )
    setText(this.#pause, isPaused ? 'Resume' : 'Pause')
    setAttribute(this.#pause, 'aria-pressed', String(isPaused))
    this.#newer.hidden = newer === 0
    setText(this.#newer, `Show ${newer.toLocaleString('en')} newer`)
    setText(byId('queries-count'), countText(shown.length, QUERIES_MAX))
  }

  #handleOpen(key: string, isOpen: boolean): void {
    this.#queries.open(key, isOpen)
    this.#draw()
  }
}

function emptyTextOf(filter: QueryFilter) {
  return {
    title: emptyTexts[filter],
    detail:
      filter === 'all'
        ? 'Queries from clients of this node will appear here, with where they ran and why.'
        : 'The node remembers its last 1,000 queries.',
  }
}

function queryItem(query: QueryRecord, onToggle: (isOpen: boolean) => void): HTMLElement {
  const { code, decision, database, durationMs, rows, reason, failedAttempts } = query
  const outcome = query.isDeclined === true ? 'declined' : query.outcome
  const needsLook =
    outcome === 'cancelled' || failedAttempts.length > 0 || decision === 'local-overloaded'
  const sign = {
    ok: decision === 'forward' ? '→' : '•',
    error: '✕',
    cancelled: '–',
    declined: '←',
  }[outcome]
  const failure =
    outcome === 'ok'
      ? ''
      : `${outcome === 'error' ? 'failed' : outcome}${code === null ? '' : ` (${code})`}, `
  const route =
    outcome === 'declined'
      ? `${database}: declined, and returned to ${query.sentBy}`
      : `${failure}${database} ${routePhrase(query)}`
  const figures = `${formatMs(durationMs)} · ${formatCount(rows, 'row')}`
  const body = element(
    'span',
    { class: 'entry-body' },
    element(
      'span',
      { class: 'entry-title' },
      element('code', {}, statementTitle(query)),
      timeOf(endedWallMs(query)),
    ),
    element(
      'span',
      { class: 'entry-detail' },
      element('span', { class: 'route' }, route),
      element('span', { class: 'number' }, figures),
    ),
    reason === '' ? null : element('span', { class: 'entry-detail why' }, reason),
  )
  const details = element('details', {}, element('summary', {}, signOf(sign), body))
  details.addEventListener('toggle', () => {
    // Create the details on demand, because few entries are ever opened.
    if (details.open && details.childElementCount === 1) details.append(factList(factsOf(query)))
    onToggle(details.open)
  })
  const weight =
    outcome === 'error' ? 'bad' : needsLook ? 'warning' : outcome === 'ok' ? 'good' : 'plain'
  return element('li', { class: 'entry', 'data-weight': weight }, details)
}

function factsOf(query: QueryRecord): Array<readonly [string, string]> {
  // Only the list of slow queries has plans.
  const { plan = null } = query as Partial<SlowQueryView>
  const { sql, database, access, priority, decision, strategy, decisionUs, traceId } = query
  const chosenBy = strategy === '' ? '' : ` by ${strategy}`
  const by = [query.application, query.client].filter((name) => name !== undefined).join(', user ')
  const duration = decisionUs === null ? '' : ` in ${decisionUs.toFixed(0)} µs`
  return [
    ['Statement', sql === '' ? 'not recorded' : sql],
    ['Database', `${database} (${access}, ${priority} priority)`],
    ...(by === '' ? [] : [['Client', by] as const]),
    ['Decision', `${decision}${chosenBy}${duration}`],
    ...(query.isDeclined === true ? [['Declined with', query.code ?? ''] as const] : []),
    ['First response', formatMs(query.firstAnswerMs)],
    ['In the engine', formatMs(query.engineMs)],
    ['Total', formatMs(query.durationMs)],
    ...query.failedAttempts.map(
      ({ name, code, message }) => [`Tried ${name}`, `${code}: ${message}`] as const,
    ),
    ...(traceId === null ? [] : [['Trace', traceId] as const]),
    ...(plan === null ? [] : [['Plan', plan] as const]),
  ]
}
