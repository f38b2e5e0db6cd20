/** The query form: runs a statement through the mesh, or explains where it would run. */
import { type DashboardState, localMember } from '../state/dashboard-state.ts'
import {
  postExplain,
  postQuery,
  type Problem,
  problemFrom,
  RequestProblem,
} from '../state/node-requests.ts'
import { readResult, ROWS_SHOWN_MAX } from '../state/query-result.ts'
import {
  DOWNLOAD_FORMATS,
  type DownloadFormat,
  downloadResult,
  forgetDownloads,
} from '../state/result-download.ts'
import { type Statement, StatementHistory } from '../state/statement-history.ts'
import type { View } from '../state/store.ts'
import { byId, element, emptyNote, setText } from './elements.ts'
import { formatBytes, formatCount, formatMs } from './format.ts'
import { explanationContent, problemBox, resultContent } from './query-output.ts'
import { StatementMenu } from './statement-menu.ts'

/** Repeats MESH_DATABASE, because the page can import only types from the rest of src. */
const meshDatabase = 'reedbase'
/** Room that the first rows of a result need in the window. */
const rowsVisiblePx = 150
const writeProblem: Problem = {
  code: '',
  message: 'Only the rows of reads can be saved, because the statement runs again for it.',
  nextStep: 'Select the rows that it changed.',
}

export interface QueryBox {
  readonly view: View
  /** Puts a statement into the box and runs it. */
  readonly run: (statement: Statement) => void
  /** Deletes the history of statements from the browser. */
  readonly forget: () => void
}

export function createQueryView({ signIn }: { readonly signIn: () => void }): QueryBox {
  const form = new QueryForm(signIn)
  const view: View = (state, before) => {
    const { route, queries, databases, live } = state
    // The latest query shows whether the node records SQL text.
    const [latest] = queries
    if (latest !== undefined) form.statements.setPrivate(latest.query.sql === '')
    const isOtherList = databases !== before?.databases || live?.members !== before.live?.members
    if (isOtherList) form.listDatabases(databaseNames(state))
    if (isOtherList || route !== before.route)
      form.keepTo(route.page === 'database' ? route.name : null)
  }
  return { view, run: (statement) => form.run(statement), forget: () => form.statements.clear() }
}

class QueryForm {
  readonly statements = new StatementHistory(browserStorage())
  readonly #signIn: () => void
  readonly #sql = byId<HTMLTextAreaElement>('query-sql')
  readonly #database = byId<HTMLSelectElement>('query-database')
  readonly #run = byId<HTMLButtonElement>('query-run')
  readonly #stop = byId<HTMLButtonElement>('query-stop')
  readonly #explain = byId<HTMLButtonElement>('query-explain')
  readonly #status = byId('query-status')
  readonly #output = byId('query-output')
  readonly #invitation = emptyNote(
    'Query the mesh',
    'The node runs the statement here or on the nearest healthy copy, and shows why.',
  )
  #abort: AbortController | null = null
  /** The statement whose outcome is shown. */
  #shown: Statement | null = null
  #isDatabaseChosen = false

  constructor(signIn: () => void) {
    this.#signIn = signIn
    this.#output.append(this.#invitation)
    const form = byId<HTMLFormElement>('query-form')
    form.addEventListener('submit', (event) => {
      event.preventDefault()
      void this.#perform('Running', (signal) => this.#runQuery(signal))
    })
    this.#sql.addEventListener('keydown', (event) => {
      if (event.key !== 'Enter' || !(event.ctrlKey || event.metaKey)) return
      event.preventDefault()
      if (!this.#run.disabled) form.requestSubmit()
    })
    this.#database.addEventListener('change', () => {
      this.#isDatabaseChosen = true
    })
    this.#stop.addEventListener('click', () => this.#abort?.abort())
    new StatementMenu(this.statements, ({ database, sql }) => {
      this.#sql.value = sql
      if (!this.#database.disabled) this.#choose(database)
      this.#sql.focus()
    })
    void forgetDownloads().catch(() => undefined) // Nothing was downloaded, or nothing can be.
    this.#explain.addEventListener('click', () => {
      void this.#perform('Explaining', async (signal) => {
        const request = { database: this.#database.value, sql: this.#sql.value }
        const content = explanationContent(await postExplain(request, signal))
        return ['Explained without running it.', ...content]
      })
    })
  }

  /** Keeps the selection, except for the mesh's own database that nobody chose. */
  listDatabases(names: readonly string[]): void {
    const select = this.#database
    if ([...select.options].map(({ value }) => value).join('\n') === names.join('\n')) return
    const selected = select.value
    select.replaceChildren(...names.map((name) => element('option', { value: name }, name)))
    if (names.includes(selected) && (this.#isDatabaseChosen || selected !== meshDatabase))
      select.value = selected
  }

  /** On the page of a database, the box queries only that one. Null frees the choice. */
  keepTo(database: string | null): void {
    this.#database.disabled = database !== null
    if (database === null) return
    this.#choose(database)
    // The statement and rows of another database would pass for this one's. A running one goes on.
    if (this.#shown === null || this.#shown.database === database || this.#abort !== null) return
    if (this.#sql.value === this.#shown.sql) this.#sql.value = ''
    this.#shown = null
    this.#show('', [this.#invitation])
  }

  run({ database, sql }: Statement): void {
    this.#choose(database)
    this.#sql.value = sql
    void this.#perform('Running', (signal) => this.#runQuery(signal))
    const { top } = this.#output.getBoundingClientRect()
    if (top < 0 || top > innerHeight - rowsVisiblePx)
      this.#output.closest('section')?.scrollIntoView()
  }

  #choose(database: string): void {
    if ([...this.#database.options].some(({ value }) => value === database))
      this.#database.value = database
  }

  async #runQuery(signal: AbortSignal): Promise<[string, ...HTMLElement[]]> {
    const startedMs = performance.now()
    const request = this.#request()
    this.statements.add(request)
    const result = readResult(await postQuery({ ...request, firstRows: ROWS_SHOWN_MAX }, signal))
    const count = formatCount(result.rowCount, 'row')
    return [
      `${result.hasMore ? 'First ' : ''}${count} in ${formatMs(performance.now() - startedMs)}`,
      ...resultContent(result),
      ...(result.columns.length === 0 ? [] : [this.#downloads(request)]),
    ]
  }

  #request() {
    return {
      database: this.#database.value,
      sql: this.#sql.value,
      timeoutMs: Number(byId<HTMLSelectElement>('query-timeout').value),
    }
  }

  /** Buttons that save all rows of the statement that was shown. */
  #downloads(request: Statement & { readonly timeoutMs: number }): HTMLElement {
    return element(
      'p',
      { class: 'downloads' },
      element('span', { class: 'quiet' }, 'Save all rows:'),
      ...Object.entries(DOWNLOAD_FORMATS).map(([format, { words }]) => {
        const button = element('button', { type: 'button', class: 'small' }, words)
        button.addEventListener('click', () => void this.#save(request, format as DownloadFormat))
        return button
      }),
    )
  }

  /** Saving runs the statement again, so it is refused unless the statement is a read. */
  async #save(
    request: Statement & { readonly timeoutMs: number },
    format: DownloadFormat,
  ): Promise<void> {
    const before = [...this.#output.childNodes] as HTMLElement[]
    await this.#perform('Saving', async (signal) => {
      const { database, sql } = request
      const { access } = await postExplain({ database, sql }, signal)
      if (access !== 'read') throw new RequestProblem(0, writeProblem)
      let size = 0
      await downloadResult(request, format, { signal, onBytes: (bytes) => (size = bytes) })
      return [`Saved ${formatBytes(size)}.`, ...before]
    })
  }

  async #perform(
    action: string,
    request: (signal: AbortSignal) => Promise<[status: string, ...content: HTMLElement[]]>,
  ): Promise<void> {
    if (this.#sql.value.trim() === '') return this.#sql.focus()
    this.#abort?.abort()
    const abort = (this.#abort = new AbortController())
    this.#shown = this.#request()
    this.#run.disabled = this.#explain.disabled = true
    this.#stop.disabled = false
    const startedMs = performance.now()
    const showElapsed = (): void =>
      setText(this.#status, `${action} …${elapsedText(performance.now() - startedMs)}`)
    showElapsed()
    const timer = setInterval(showElapsed, 1000)
    this.#output.setAttribute('aria-busy', 'true')
    const [outcome] = await Promise.allSettled([request(abort.signal)])
    clearInterval(timer)
    // A later statement has taken over the box.
    if (this.#abort !== abort) return
    this.#abort = null
    if (outcome.status === 'fulfilled') {
      const [status, ...content] = outcome.value
      this.#show(status, content)
    } else if (abort.signal.aborted)
      this.#show(
        `Stopped after ${formatMs(performance.now() - startedMs)}. The engine was told to stop.`,
        [],
      )
    else this.#showFailure(outcome.reason)
    this.#output.removeAttribute('aria-busy')
    this.#run.disabled = this.#explain.disabled = false
    const hadFocus = document.activeElement === this.#stop
    this.#stop.disabled = true
    if (hadFocus) this.#run.focus()
  }

  #showFailure(error: unknown): void {
    const problem = problemFrom(error)
    this.#show('', [problemBox(problem, this.#sql.value)])
    if (problem.position !== undefined) this.#select(problem.position)
    if (error instanceof RequestProblem && error.status === 401) this.#signIn()
  }

  /** Selects the word at the error, unless the reader has gone elsewhere. */
  #select(position: number): void {
    if (document.activeElement !== this.#sql && document.activeElement !== document.body) return
    const [word = ''] = /^[\w$]*/.exec(this.#sql.value.slice(position)) ?? []
    this.#sql.focus()
    this.#sql.setSelectionRange(position, position + Math.max(1, word.length))
  }

  #show(status: string, content: readonly HTMLElement[]): void {
    setText(this.#status, status)
    this.#output.replaceChildren(...content)
  }
}

/** Changes rarely, because screen readers read each change aloud. */
function elapsedText(elapsedMs: number): string {
  if (elapsedMs < 3000) return ''
  return ` for more than ${elapsedMs < 10_000 ? '3 s' : elapsedMs < 30_000 ? '10 s' : '30 s'}`
}

/** Returns the local node's databases first, and the mesh's own last. */
function databaseNames(state: DashboardState): string[] {
  const local = new Set(localMember(state)?.databases.map(({ name }) => name))
  const names = new Set([
    ...local,
    meshDatabase,
    ...state.databases.map(({ name }) => name),
    ...(state.live?.members ?? []).flatMap(({ databases }) => databases.map(({ name }) => name)),
  ])
  const rank = (name: string): number => (name === meshDatabase ? 2 : local.has(name) ? 0 : 1)
  return [...names].sort((one, other) => rank(one) - rank(other) || one.localeCompare(other))
}

/** Returns null if the browser's settings forbid local storage. */
function browserStorage(): Storage | null {
  try {
    return localStorage
  } catch {
    return null
  }
}
