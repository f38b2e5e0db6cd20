/**
 * The `reedbase.…` settings of a session: where its queries may run, and where they ran. A hint
 * comment in a statement overrides them.
 */
import { CONSISTENCIES, readConsistency } from '../../base/core/consistency.ts'
import { readDuration } from '../../base/options/core/quantity.ts'
import { MeshError } from '../../base/errors.ts'
import { findHintComments } from '../../sql/hint-comments.ts'
import { readPosition } from '../../query-protocol/core/position.ts'
import { routePriceText } from '../../query-protocol/core/price-text.ts'
import type { RouteReport } from '../../query-protocol/wire/types.ts'
import type { ReportFields } from '../wire/server-messages.ts'
import { decodeHints, type RouteHints } from '../../sql/hints.ts'
import type { Parameter } from './parameters.ts'
import { invalidValue, SettingError } from './setting-error.ts'
import { fixed, flag } from './value-forms.ts'
import { describeWarning, type QueryWarning } from '../../query-protocol/core/warnings.ts'

export const MESH_PREFIX = 'reedbase.'
export const AFTER = 'reedbase.after'
export const POSITION = 'reedbase.position'

const ROWS: ReadonlyArray<readonly [string, string, Parameter['form'], string]> = [
  ['after', '', position, 'Makes reads see what reedbase.position stood for in another session.'],
  ['cheapest', '', optionalFlag, 'Reads at the cheapest copy, even if this node is healthy.'],
  ['consistency', '', consistency, 'What reads must see: strong, node or eventual.'],
  ['dialect', 'postgres', dialect, 'The SQL that a DuckDB database takes: postgres or duckdb.'],
  ['explain', 'off', flag, 'Reports in a notice where each query ran, and why.'],
  ['last_route', '', fixed, 'Where the last query ran, and why.'],
  ['max_staleness', '', duration, 'Reads only copies that are known to be this fresh, as 5s.'],
  ['node', '', fixed, 'Name of the node that this session is connected to.'],
  ['position', '', fixed, 'Stands for the writes that this session has committed.'],
  ['route', '', route, 'Route hints of the session, as zone=eu-west.'],
  ['strict', 'off', flag, 'Fails a query if its engine warns that the rows may be wrong.'],
  ['within', '', duration, 'How much further than the nearest copy a cheaper one may be, as 20ms.'],
]

const PARAMETERS: ReadonlyMap<string, Parameter> = new Map(
  ROWS.map(([short, value, form, description]) => {
    const name = MESH_PREFIX + short
    return [name, { name, value, form, description }]
  }),
)

/** @throws SettingError */
export function meshParameterOf(name: string): Parameter {
  const found = PARAMETERS.get(name.toLowerCase())
  if (found !== undefined) return found
  throw new SettingError(
    '42704',
    `unrecognized configuration parameter "${name}"`,
    `There are ${[...PARAMETERS.keys()].join(', ')}.`,
  )
}

export function meshParameters(): Iterable<Parameter> {
  return PARAMETERS.values()
}

/** An empty value leaves the choice to the database. */
function optionalFlag(value: string, name: string): string {
  return value.trim() === '' ? '' : flag(value, name)
}

function position(value: string, name: string): string {
  const text = value.trim()
  if (text === '' || readPosition(text) !== null) return text
  throw invalidValue(name, value, `Give what SHOW ${POSITION} has returned, or an empty value.`)
}

/** The error for a SHOW whose answer would not cover the writes before it. */
export function uncommittedPosition(): SettingError {
  return new SettingError(
    '25001',
    `${POSITION} cannot cover writes that are not committed yet`,
    'Send the SHOW by itself, after the COMMIT.',
  )
}

function duration(value: string, name: string): string {
  const text = value.trim()
  if (text === '' || readDuration(text) !== null) return text
  throw invalidValue(name, value, 'Give a duration with its unit, as 500ms or 5s.')
}

function consistency(value: string, name: string): string {
  const text = value.trim().toLowerCase()
  if (text === '' || readConsistency(text) !== null) return text
  throw invalidValue(name, value, `Available values: ${CONSISTENCIES.join(', ')}.`)
}

function dialect(value: string, name: string): string {
  const text = value.trim().toLowerCase()
  if (text === 'postgres' || text === 'duckdb') return text
  throw invalidValue(name, value, 'Available values: postgres, duckdb.')
}

function route(value: string): string {
  readRoute(value)
  return value.trim()
}

/** @throws SettingError */
function readRoute(text: string): Partial<RouteHints> {
  try {
    return decodeHints(text)
  } catch (error) {
    if (!(error instanceof MeshError)) throw error
    throw new SettingError('22023', error.message, error.nextStep)
  }
}

const NO_HINTS: Partial<RouteHints> = Object.freeze({})

export class MeshSettings {
  readonly #node: string
  #lastRoute: RouteReport | null = null
  #texts = { route: '', staleness: '', level: '', within: '', cheapest: '' }
  #hints = NO_HINTS

  constructor(node: string) {
    this.#node = node
  }

  /** Returns the value of a setting that only the node knows, or null. */
  valueOf(name: string): string | null {
    if (name === 'reedbase.node') return this.#node
    if (name !== 'reedbase.last_route') return null
    return this.#lastRoute === null ? '' : describeRoute(this.#lastRoute)
  }

  /** Returns the route hints. The object stays the same until the settings change. */
  hints(
    route: string,
    staleness: string,
    level: string,
    within: string,
    cheapest: string,
  ): Partial<RouteHints> {
    const known = this.#texts
    if (
      route !== known.route ||
      staleness !== known.staleness ||
      level !== known.level ||
      within !== known.within ||
      cheapest !== known.cheapest
    ) {
      this.#texts = { route, staleness, level, within, cheapest }
      const [maxStalenessMs, withinMs] = [readDuration(staleness), readDuration(within)]
      this.#hints = {
        ...readRoute(route),
        ...(maxStalenessMs !== null && { maxStalenessMs }),
        ...(level !== '' && { consistency: readConsistency(level) }),
        ...(withinMs !== null && { withinMs }),
        ...(cheapest !== '' && { cheapest: cheapest === 'on' }),
      }
    }
    return this.#hints
  }

  handleRoute(report: RouteReport): void {
    this.#lastRoute = report
  }
}

/** Adds the hints in the comments of a statement. @throws SettingError */
export function withComments(hints: Partial<RouteHints>, sql: string): Partial<RouteHints> {
  let all = hints
  for (const text of findHintComments(sql).texts) all = { ...all, ...readRoute(text) }
  return all
}

/** Describes a route in one line: `db2 (0.4 ms away): Local CPU 95% exceeds threshold 80%`. */
function describeRoute({
  decision,
  executedBy,
  latencyMs,
  reason,
  failedAttempts,
  price,
}: RouteReport): string {
  const away =
    decision === 'forward' && latencyMs !== null ? ` (${latencyMs.toFixed(1)} ms away)` : ''
  const failed = failedAttempts.map(({ name, code }) => `; ${name} failed with ${code}`).join('')
  const cost = price === undefined ? '' : `; ${routePriceText(price)}`
  return `${executedBy.name}${away}: ${reason}${cost}${failed}`
}

/** Fields of the notice that `reedbase.explain` asks for. */
export function routeNotice(report: RouteReport): ReportFields {
  return { S: 'NOTICE', V: 'NOTICE', C: '00000', M: `ran on ${describeRoute(report)}` }
}

/** Fields of the notice for a warning of a result. */
export function warningNotice(warning: QueryWarning): ReportFields {
  const { message, nextStep } = describeWarning(warning)
  const fields = { S: 'NOTICE', V: 'NOTICE', C: '01000', M: message }
  return nextStep === null ? fields : { ...fields, H: nextStep }
}
