/** Metrics of HTTP requests. */
import { Gauge, Registry } from '@prometheus-io/client'
import type { ErrorCode } from '../../base/errors.ts'
import type { CloseReason, EndedRequest, HttpObserver, SlotKind } from './http-observer.ts'
import {
  type Metrics,
  tallied,
  timed,
  type ObservedDefinition,
} from '../../base/metrics/definition.ts'
import { createHistogram, Tally } from '../../base/metrics/observing.ts'

const routeLabel = 'route: its pattern, such as /primary/:database, or none for an unknown path.'

const definitions = {
  requests: tallied(
    'http_requests',
    ['route', 'status'],
    `Finished HTTP requests. ${routeLabel} status: 2xx, 3xx, 4xx, 5xx, or none if the client left before the answer.`,
  ),
  durations: timed(
    'http_request_duration',
    ['route'],
    `Time from the arrival of an HTTP request to the end of its answer, including pauses of the client; without event streams. ${routeLabel}`,
    [0.001, 0.0025, 0.005, 0.01, 0.025, 0.1, 0.25, 1, 5, 30],
  ),
  refusals: tallied(
    'http_refusals',
    ['code'],
    'HTTP requests answered with an error. code: as listed in docs/ERRORS.md.',
  ),
  active: {
    name: 'reedbase_http_requests_active',
    type: 'gauge',
    unit: 'count',
    labels: ['kind'],
    help: 'Active HTTP requests, limited by http.requestsMax for each kind. kind: query (or explain) or event-stream.',
  },
  tokens: tallied(
    'http_wrong_tokens',
    ['outcome'],
    'Wrong tokens in HTTP requests. outcome: wrong or throttled (not checked, after too many wrong ones from that address).',
    ['wrong', 'throttled'],
  ),
  closedConnections: tallied(
    'http_connections_closed',
    ['reason'],
    'HTTP connections closed by this node. reason: stalled (the client stopped reading), full (idle, closed to make room) or refused (new, but no room).',
    ['stalled', 'full', 'refused'],
  ),
} satisfies Readonly<Record<string, ObservedDefinition>>

export const httpMetrics: Metrics = Object.values(definitions)

const NONE = 'none'

/** Counts HTTP requests. A node without an HTTP server has none of these series. */
export class HttpMetrics implements HttpObserver {
  readonly registry = new Registry()
  readonly #requests = new Tally(definitions.requests, this.registry)
  readonly #refusals = new Tally(definitions.refusals, this.registry)
  readonly #tokens = new Tally(definitions.tokens, this.registry)
  readonly #closedConnections = new Tally(definitions.closedConnections, this.registry)
  readonly #durations = createHistogram(definitions.durations, this.registry)
  readonly #active = new Gauge({
    name: definitions.active.name,
    help: definitions.active.help,
    labelNames: definitions.active.labels,
    registers: [this.registry],
  })

  handleRequest({ route, status, durationMs }: EndedRequest): void {
    this.#requests.add(1, route ?? NONE, status === null ? NONE : `${Math.floor(status / 100)}xx`)
    if (durationMs !== null) this.#durations.observe({ route: route ?? NONE }, durationMs / 1000)
  }

  handleRefusal(code: ErrorCode): void {
    this.#refusals.add(1, code)
  }

  handleActive(kind: SlotKind, count: number): void {
    this.#active.set({ kind }, count)
  }

  handleToken(outcome: 'wrong' | 'throttled'): void {
    this.#tokens.add(1, outcome)
  }

  handleConnectionClosed(reason: CloseReason): void {
    this.#closedConnections.add(1, reason)
  }
}
