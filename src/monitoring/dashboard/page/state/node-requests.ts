/** Requests to the node, apart from its event stream. Each may throw a RequestProblem. */
import type { ExplainView } from '../../../../queries/routing/views.ts'
import type { NodesView } from '../../../../databases/views.ts'
import type { LatencyView } from '../../../../mesh/latency/views.ts'
import type { HistoryMetric, HistoryView } from '../../../history/views.ts'
import type { LiveHistoryView } from '../../../live-views.ts'
import type { CostView } from '../../../cost/views.ts'
import type { MeshSettingsView } from '../../../../node/mesh-settings/views.ts'

/** Longest response that a page can handle. */
const responseCharactersMax = 16 << 20

export interface Problem {
  /** Error code of the node; empty for other errors. */
  readonly code: string
  readonly message: string
  readonly nextStep: string
  /** Offset of the error in the statement, in characters from 0. */
  readonly position?: number
}

export class RequestProblem extends Error {
  readonly status: number
  readonly problem: Problem

  constructor(status: number, problem: Problem) {
    super(problem.message)
    this.status = status
    this.problem = problem
  }
}

/** Returns the node's answer to a failed request, or says that there was none. */
export function problemFrom(error: unknown): Problem {
  return error instanceof RequestProblem
    ? error.problem
    : {
        code: '',
        message: 'Cannot reach the node.',
        nextStep: 'Try again when the page is connected.',
      }
}

/** A list from the node; empty with a problem if the request failed. */
export interface Loaded<T> {
  readonly items: readonly T[]
  readonly problem: Problem | null
}

/** Reads problem details (RFC 9457); proxies may answer with anything else. */
export function problemOf(status: number, body: unknown): Problem {
  const fields = (body ?? {}) as Readonly<Record<string, unknown>>
  const text = (name: string): string => {
    const value = fields[name]
    return typeof value === 'string' ? value : ''
  }
  const { position } = (fields['details'] ?? {}) as { readonly position?: unknown }
  return {
    ...(typeof position === 'number' ? { position } : {}),
    code: text('code'),
    message: text('detail') || text('title') || `The node answered with status ${status}.`,
    nextStep: text('nextStep'),
  }
}

/** Reads one list out of a response; empty if a node of another version has none. */
export async function getList<T>(path: string, name: string): Promise<readonly T[]> {
  const list = ((await send(path)) as Readonly<Record<string, unknown>>)[name]
  return Array.isArray(list) ? (list as readonly T[]) : []
}

/** Like `getList`, but never rejects. */
export async function loadList<T>(path: string, name: string): Promise<Loaded<T>> {
  try {
    return { items: await getList<T>(path, name), problem: null }
  } catch (error) {
    return { items: [], problem: problemFrom(error) }
  }
}

export async function getLiveHistory(): Promise<LiveHistoryView> {
  return (await send('/api/v1/live/history')) as LiveHistoryView
}

export async function getNodes(database: string): Promise<NodesView> {
  return (await send(`/api/v1/nodes?database=${encodeURIComponent(database)}`)) as NodesView
}

export async function getCost(): Promise<CostView> {
  return (await send('/api/v1/cost')) as CostView
}

/** Returns the settings of the whole mesh, with their state at every member that answers. */
export async function getSettings(): Promise<MeshSettingsView> {
  return (await send('/api/v1/settings?mesh=1')) as MeshSettingsView
}

/** Returns recorded figures from `fromWallMs` to the current time. */
export async function getHistory(
  metric: HistoryMetric,
  fromWallMs: number,
  peerId: string | null,
): Promise<HistoryView> {
  const peer = peerId === null ? '' : `&peer=${encodeURIComponent(peerId)}`
  return (await send(
    `/api/v1/history?metric=${metric}&from=${Math.round(fromWallMs)}${peer}`,
  )) as HistoryView
}

/** Returns the latencies of the last 15 minutes. */
export async function getLatency(database: string): Promise<LatencyView> {
  const path = `/api/v1/latency?database=${encodeURIComponent(database)}&hours=0.25`
  return (await send(path)) as LatencyView
}

/** Returns the response as it comes, with any status. */
export async function requestQuery(
  query: object,
  accept: string,
  signal: AbortSignal,
): Promise<Response> {
  return await fetch('/api/v1/query', {
    method: 'POST',
    headers: { accept, 'content-type': 'application/json' },
    body: JSON.stringify(query),
    cache: 'no-store',
    signal,
  })
}

export async function postQuery(
  query: {
    readonly database: string
    readonly sql: string
    readonly timeoutMs?: number
    readonly firstRows?: number
  },
  signal: AbortSignal,
): Promise<unknown> {
  return await send('/api/v1/query', query, signal)
}

export async function postExplain(
  query: { readonly database: string; readonly sql: string },
  signal: AbortSignal,
): Promise<ExplainView> {
  return (await send('/api/v1/explain', query, signal)) as ExplainView
}

/** Exchanges the token for a cookie that scripts cannot read. */
export async function postSession(token: string): Promise<void> {
  await send('/api/v1/session', { token })
}

/** Whether this browser gets in by a session, and not as the node's own user. */
export async function hasSession(): Promise<boolean> {
  const session = (await send('/api/v1/session')) as { tokenRequired: boolean; open: boolean }
  return session.tokenRequired && session.open
}

export async function deleteSession(): Promise<void> {
  const { ok, status } = await fetch('/api/v1/session', { method: 'DELETE' })
  if (!ok) throw new RequestProblem(status, problemOf(status, null))
}

/** Sends a POST request if there is a body. */
async function send(path: string, body?: object, signal?: AbortSignal): Promise<unknown> {
  const accept = 'application/json'
  const response = await fetch(path, {
    cache: 'no-store',
    ...(body === undefined
      ? { headers: { accept } }
      : {
          method: 'POST',
          headers: { accept, 'content-type': 'application/json' },
          body: JSON.stringify(body),
        }),
    ...(signal === undefined ? {} : { signal }),
  })
  const { status, ok } = response
  const text = await readText(response)
  let answer: unknown = null
  try {
    answer = text === '' ? null : parseExact(text)
  } catch {
    // An error of a proxy need not be JSON: its status is enough.
    if (ok)
      throw new RequestProblem(status, {
        code: '',
        message: 'The response ended early.',
        nextStep: 'Send the query again.',
      })
  }
  if (!ok) throw new RequestProblem(status, problemOf(status, answer))
  return answer
}

async function readText({ body, status }: Response): Promise<string> {
  if (body === null) return ''
  const reader = body.pipeThrough(new TextDecoderStream()).getReader()
  let text = ''
  for (;;) {
    const { done, value } = await reader.read()
    if (done) return text
    text += value
    if (text.length > responseCharactersMax) {
      await reader.cancel()
      throw new RequestProblem(status, {
        code: '',
        message: 'The result is too large for this page: it has more than 16 million characters.',
        nextStep:
          'Select fewer columns or rows, for example with LIMIT. rdb db:query accepts results of any size.',
      })
    }
  }
}

/** Parses JSON, and keeps integers that JavaScript cannot hold as text. */
export function parseExact(text: string): unknown {
  return JSON.parse(text, (_name, value: unknown, context?: { readonly source?: string }) =>
    typeof value === 'number' &&
    !Number.isSafeInteger(value) &&
    /^-?\d+$/.test(context?.source ?? '')
      ? context?.source
      : value,
  )
}
