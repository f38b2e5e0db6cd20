/**
 * Turns the options of a query into a request. Checks them, because JavaScript callers have no
 * types.
 */
import { PRIORITIES } from '../base/core/priority.ts'
import { MeshError } from '../base/errors.ts'
import { ALL_FORMATS } from '../query-protocol/results/encoded-result.ts'
import type { QueryRequest } from '../query-protocol/wire/types.ts'
import { POSITION_CHARACTERS_MAX } from '../query-protocol/wire/messages.ts'
import { checkHints, decodeHints } from '../sql/hints.ts'
import type { QueryOptions, RouteWishes } from './types.ts'
import { IS_DEFAULT_TIMEOUT } from '../query-protocol/paused.ts'

const timeoutMsDefault = 30_000
/** The longest delay of a timer, about 24 days. */
const timeoutMsMax = 2 ** 31 - 1
/** Names of the route hints. The type check keeps the list complete. */
const wishNames = Object.keys({
  localOnly: 0,
  preferRemote: 0,
  zone: 0,
  label: 0,
  maxStalenessMs: 0,
  consistency: 0,
  strategy: 0,
  withinMs: 0,
  cheapest: 0,
} satisfies Record<keyof RouteWishes, 0>)

/** @throws MeshError ERR_OPTION_INVALID */
export function toRequest(
  sql: string,
  options: QueryOptions & { readonly [IS_DEFAULT_TIMEOUT]?: boolean } = {},
): QueryRequest {
  const timeoutMs = options.timeoutMs ?? timeoutMsDefault
  checkTimeout(timeoutMs)
  const priority = options.priority ?? 'normal'
  if (!PRIORITIES.includes(priority))
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `priority is ${JSON.stringify(priority)}; it must be ${PRIORITIES.join(', ')}`,
      { nextStep: 'Leave it out for normal.' },
    )
  const { database = '' } = options
  if (typeof database !== 'string' || options.database === '')
    throw new MeshError('ERR_OPTION_INVALID', 'no database is named', {
      nextStep: 'Pass { database } to query(), or leave it out if the mesh has only one.',
    })
  checkPosition(options.after)
  return {
    database,
    sql,
    parameters: options.parameters ?? [],
    // Only the node has a parser.
    access: 'unknown',
    priority,
    timeoutMs,
    outwaitsPause: (options[IS_DEFAULT_TIMEOUT] ?? options.timeoutMs === undefined) || undefined,
    visited: [],
    explain: options.explain ?? false,
    lastResort: false,
    finalPeerId: '',
    hints: isStrict(options) ? { ...readRoute(options), strict: true } : readRoute(options),
    formats: ALL_FORMATS,
    ...(options.after === undefined ? {} : { after: options.after }),
  }
}

/** Checks only the form of a position, since only the engine can parse it. */
function checkPosition(after: unknown): void {
  if (after === undefined || after === '') return
  if (
    typeof after !== 'string' ||
    !/^[\w./-]+$/.test(after) ||
    after.length > POSITION_CHARACTERS_MAX
  )
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `after is ${JSON.stringify(after)?.slice(0, 100)}, which is no position`,
      {
        nextStep: 'Pass the position of an earlier trailer, unchanged.',
        details: { started: 'no' },
      },
    )
}

function isStrict({ strict = false }: { readonly strict?: unknown }): boolean {
  if (typeof strict === 'boolean') return strict
  throw new MeshError(
    'ERR_OPTION_INVALID',
    `strict is a ${typeof strict}; it takes true or false`,
    {
      nextStep: 'Pass { strict: true }, or leave it out.',
    },
  )
}

function readRoute({ route = {}, session }: QueryOptions): QueryRequest['hints'] {
  if (typeof route === 'string')
    return decodeHints(session === undefined ? route : `${route}, session=${session}`)
  const unknown = Object.keys(route).filter((name) => !wishNames.includes(name))
  if (unknown.length > 0)
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `route has no ${unknown.join(', no ')}; it takes ${wishNames.join(', ')}`,
      { nextStep: 'Correct the name.' },
    )
  const { label, ...wishes } = route
  const labels = label === undefined ? null : typeof label === 'string' ? [label] : label
  return checkHints({ ...wishes, labels, session: session ?? null })
}

/** @throws MeshError ERR_OPTION_INVALID */
export function checkTimeout(timeoutMs: number): void {
  if (!(timeoutMs > 0 && timeoutMs <= timeoutMsMax))
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `timeoutMs is ${timeoutMs}; it must be between 1 and ${timeoutMsMax}`,
    )
}
