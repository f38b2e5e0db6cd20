/** A short list of the causes of trouble, and a bar for a lost connection to the node. */
import { type Cause, causesOf, type Consequence } from '../state/causes.ts'
import { type Connection, type DashboardState, freshnessOf } from '../state/dashboard-state.ts'
import type { View } from '../state/store.ts'
import { byId, element, pageLink, setText } from './elements.ts'
import { formatClock, formatSince } from './format.ts'

/** More bars would push the mesh off the screen. */
const barsMax = 4
const databasesNamedMax = 3

interface Bar {
  readonly signature: string
  readonly bar: HTMLElement
  readonly since: HTMLElement
}

export function createNoticesView({ retryNow }: { readonly retryNow: () => void }): View {
  const drawConnection = createConnectionBar(byId('connection-notice'), retryNow)
  const drawCauses = createCauseBars(byId('notices'))
  return (state, before) => {
    const { connection, live, alerts, events } = state
    if (connection !== before?.connection) drawConnection(state)
    if (
      live !== before?.live ||
      alerts !== before?.alerts ||
      events !== before?.events ||
      freshnessOf(state).kind !== freshnessOf(before).kind
    )
      drawCauses(causesOf(state), state)
  }
}

/** Keeps the bars of known causes, so that their links keep the focus. */
function createCauseBars(
  region: HTMLElement,
): (causes: readonly Cause[], state: DashboardState) => void {
  let bars = new Map<string, Bar>()
  const more = element('li', { class: 'notice-more' }, element('a', { href: '#alerts' }))
  return (causes, { live }) => {
    const nowMs = live?.atWallMs ?? 0
    const shown = causes.length > barsMax ? causes.slice(0, barsMax - 1) : causes
    bars = new Map(
      shown.map((cause) => {
        const signature = JSON.stringify({ ...cause, sinceWallMs: null })
        const known = bars.get(cause.key)
        const bar = known?.signature === signature ? known : createBar(cause, signature)
        setText(bar.since, cause.sinceWallMs === null ? '' : formatSince(cause.sinceWallMs, nowMs))
        return [cause.key, bar]
      }),
    )
    const rest = causes.length - shown.length
    if (more.firstElementChild !== null)
      setText(more.firstElementChild, `${rest} more on the overview, under Nodes and Alerts`)
    const wanted: HTMLElement[] = [...bars.values()].map(({ bar }) => bar)
    if (rest > 0) wanted.push(more)
    if (
      wanted.length !== region.children.length ||
      wanted.some((bar, index) => region.children[index] !== bar)
    )
      region.replaceChildren(...wanted)
  }
}

function createBar(cause: Cause, signature: string): Bar {
  const { weight, subjectPage, title, detail, isDrill, consequences = [] } = cause
  const since = element('span', { class: 'notice-since' })
  const head = element(
    'strong',
    {},
    subjectPage === null ? null : pageLink(subjectPage),
    subjectPage === null || title === '' ? title : ` ${title}`,
  )
  const bar = element(
    'li',
    { class: 'notice', 'data-weight': weight },
    element(
      'p',
      {},
      isDrill ? element('span', { class: 'tag' }, 'Drill') : null,
      head,
      element('span', { class: 'notice-detail' }, detail),
    ),
    since,
    consequences.length === 0
      ? null
      : element('ul', { class: 'consequences' }, ...consequences.map(consequenceItem)),
  )
  return { signature, bar, since }
}

/** Returns an item such as "No primary: crm, sales, shop and 12 more". */
function consequenceItem({ title, databases }: Consequence): HTMLElement {
  const links = databases
    .slice(0, databasesNamedMax)
    .flatMap((name, index) => [index === 0 ? null : ', ', pageLink({ page: 'database', name })])
  const rest = databases.length - databasesNamedMax
  return element('li', {}, `${title}: `, ...links, rest > 0 ? ` and ${rest} more` : null)
}

function createConnectionBar(
  region: HTMLElement,
  retryNow: () => void,
): (state: DashboardState) => void {
  let countdown: ReturnType<typeof setInterval> | undefined
  return ({ connection, live }) => {
    clearInterval(countdown)
    const isWaiting = connection.phase === 'waiting'
    if (!isWaiting && !(connection.phase === 'connecting' && connection.attempt > 0)) {
      region.replaceChildren()
      return
    }
    const retry = element('button', { type: 'button' }, 'Try now')
    retry.addEventListener('click', retryNow)
    retry.disabled = !isWaiting
    const shown =
      live === null
        ? 'There is no data yet. '
        : `The page shows the state at ${formatClock(live.atWallMs)}. `
    const next = element('span', { id: 'countdown' })
    const text = `${isWaiting ? `${connection.problem} ` : ''}${shown}`
    region.replaceChildren(
      element(
        'div',
        { class: 'notice', 'data-weight': 'bad' },
        element(
          'p',
          {},
          element('strong', {}, 'Not connected.'),
          element('span', { class: 'notice-detail' }, text, next),
        ),
        retry,
      ),
    )
    const draw = (): void => setText(next, countdownText(connection))
    draw()
    if (isWaiting) countdown = setInterval(draw, 1000)
  }
}

function countdownText(connection: Connection): string {
  const seconds =
    connection.phase === 'waiting' ? Math.ceil((connection.retryAtMs - Date.now()) / 1000) : 0
  return seconds <= 0 ? 'Trying again …' : `Next attempt in ${seconds} s.`
}
