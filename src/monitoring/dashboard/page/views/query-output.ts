/** Output of the query form: rows, routes, explanations and errors. */
import type { ExplainView } from '../../../../queries/routing/views.ts'
import type { Problem } from '../state/node-requests.ts'
import {
  positionText,
  type ShownResult,
  type ShownRoute,
  type ShownWarning,
} from '../state/query-result.ts'
import { classNames, element } from './elements.ts'
import { formatCount, formatMs, formatPercent, formatValue, UNKNOWN } from './format.ts'

/** SQL types whose values align to the right. */
const numericType =
  /^(u?(tiny|small|big|huge)?int|integer|float|double|real|decimal|numeric|int\d|float\d)/i

/** `sql`: the statement in which the problem has its position. */
export function problemBox(
  { code, message, nextStep, position }: Problem,
  sql: string | null = null,
): HTMLElement {
  return element(
    'div',
    { class: 'problem', role: 'alert' },
    element(
      'p',
      {},
      element('strong', {}, code === '' ? 'No answer' : code),
      ' ',
      element('span', { class: 'problem-message' }, message),
    ),
    position === undefined || sql === null ? null : quietLine(positionText(sql, position)),
    nextStep === '' ? null : quietLine(nextStep),
  )
}

export function resultContent(result: ShownResult): HTMLElement[] {
  const { columns, rows, rowCount, hasMore, route, engineMs, warnings, problem } = result
  const content: HTMLElement[] = []
  if (route !== null) {
    const engine = engineMs === null ? '' : `, ${formatMs(engineMs)} in the engine`
    content.push(routeLine(routeText(route), engine, route.reason))
  }
  if (warnings.length > 0) content.push(warningsBox(warnings))
  if (problem !== null) content.push(problemBox(problem))
  if (columns.length === 0) return [...content, quietLine('The statement returned no rows.')]
  if (rowCount === 0)
    return [
      ...content,
      quietLine(`No rows. Columns: ${columns.map(({ name }) => name).join(', ')}.`),
    ]
  const isNumber = columns.map(({ type }) => numericType.test(type))
  const heads = columns.map(({ name, type }, index) =>
    element(
      'th',
      { scope: 'col', class: classNames({ number: isNumber[index] === true }) },
      name,
      ' ',
      element('small', {}, type.toLowerCase()),
    ),
  )
  const cellsOf = (row: readonly unknown[]): HTMLElement[] =>
    columns.map((_, index) => {
      const names = { number: isNumber[index] === true, null: row[index] === null }
      return element('td', { class: classNames(names) }, formatValue(row[index]))
    })
  content.push(
    scrollingTable({
      label: 'Rows of the result',
      caption: `Result: ${formatCount(rowCount, 'row')}`,
      heads,
      rows: rows.map((row) => element('tr', {}, ...cellsOf(row))),
    }),
  )
  if (hasMore)
    content.push(
      quietLine(
        `The first ${rows.length} rows. The node ended the query there; a download has all of them.`,
      ),
    )
  return content
}

/** Warnings in a row that have the same next step share it. */
function warningsBox(warnings: readonly ShownWarning[]): HTMLElement {
  return element(
    'div',
    { class: 'problem warnings', role: 'group', 'aria-label': 'Warnings' },
    ...warnings.flatMap(({ text, nextStep }, index) => [
      element('p', {}, element('strong', {}, 'Warning'), ' ', text),
      nextStep === null || nextStep === warnings[index + 1]?.nextStep ? null : quietLine(nextStep),
    ]),
  )
}

function routeText({ decision, node, latencyMs }: ShownRoute): string {
  return decision === 'forward'
    ? `Ran on ${node ?? 'a peer'}${latencyMs === null ? '' : `, ${formatMs(latencyMs)} away`}`
    : `Ran here${node === null ? '' : `, on ${node}`}`
}

export function explanationContent(view: ExplainView): HTMLElement[] {
  const { access, database, tables, reason, strategy, candidates, omitted, target } = view
  const statement = access === 'unknown' ? 'statement of unknown access' : access
  const from = tables.length === 0 ? '' : ` (${tables.join(', ')})`
  const heads = ['Node', 'Verdict', 'Round trip', 'CPU', 'In flight', 'Why'].map((label, index) =>
    element('th', { scope: 'col', class: classNames({ number: index >= 2 && index <= 4 }) }, label),
  )
  const rows = candidates.map((candidate) => {
    const isChosen = candidate.peerId === target?.peerId
    const latency = candidate.isLocal ? 'here' : formatMs(candidate.latencyMs)
    return element(
      'tr',
      { class: classNames({ 'is-chosen': isChosen }) },
      element('th', { scope: 'row' }, candidate.name),
      element('td', {}, `${isChosen ? '✓ ' : ''}${candidate.verdict}`),
      element('td', { class: 'number' }, latency),
      element('td', { class: 'number' }, formatPercent(candidate.cpuPercent)),
      element('td', { class: 'number' }, String(candidate.inFlight ?? UNKNOWN)),
      element('td', { class: 'why' }, candidate.reason),
    )
  })
  const content = [
    routeLine(targetText(view), '', reason),
    quietLine(`A ${statement} of ${database}${from}, routed by the strategy ${strategy}.`),
    scrollingTable({
      label: 'Candidates',
      caption: 'Nodes that serve the database, and why each was chosen or not',
      className: 'candidates',
      heads,
      rows,
    }),
  ]
  return omitted === 0
    ? content
    : [...content, quietLine(`${formatCount(omitted, 'further node')} not listed.`)]
}

function targetText({ node, target, code }: ExplainView): string {
  if (target === null) return `Refused${code === null ? '' : ` with ${code}`}`
  const { peerId, name, latencyMs, via } = target
  if (peerId === node.peerId) return `Here, on ${node.name}`
  const distance = latencyMs === null ? '' : `, ${formatMs(latencyMs)} away`
  return `On ${name}${distance}${via === null ? '' : `, through ${via}`}`
}

function routeLine(where: string, details: string, reason: string): HTMLElement {
  return element(
    'p',
    { class: 'route-line' },
    element('strong', {}, where),
    `${details}. `,
    element('span', { class: 'quiet' }, reason),
  )
}

function quietLine(text: string): HTMLElement {
  return element('p', { class: 'quiet' }, text)
}

function scrollingTable({
  label,
  caption,
  className,
  heads,
  rows,
}: {
  readonly label: string
  readonly caption: string
  readonly className?: string
  readonly heads: readonly HTMLElement[]
  readonly rows: readonly HTMLElement[]
}): HTMLElement {
  return element(
    'div',
    { class: 'scroll result', role: 'group', 'aria-label': label, tabindex: '0' },
    element(
      'table',
      { class: className },
      element('caption', { class: 'unseen' }, caption),
      element('thead', {}, element('tr', {}, ...heads)),
      element('tbody', {}, ...rows),
    ),
  )
}
