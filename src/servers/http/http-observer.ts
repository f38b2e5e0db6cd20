/** Events that the HTTP server reports for its metrics. */
import type { FastifyReply, FastifyRequest } from 'fastify'
import type { ErrorCode } from '../../base/errors.ts'
import type { Clock } from '../../base/time/clock.ts'
import { isEventStream } from './responses/open-responses.ts'

/** Requests that hold a slot while they run. */
export type SlotKind = 'query' | 'event-stream'

/**
 * Why the node closed a connection: `stalled` when the client read nothing for too long, `full`
 * when it made room for a new connection, `refused` when the new one found no room.
 */
export type CloseReason = 'stalled' | 'full' | 'refused'

export interface EndedRequest {
  /** Pattern of the route, such as `/primary/:database`; null if no route matched. */
  readonly route: string | null
  /** Null if the client disconnected before the response began. */
  readonly status: number | null
  /** Time from the request's arrival to the end of its response; null for event streams. */
  readonly durationMs: number | null
}

export interface HttpObserver {
  handleRequest(request: EndedRequest): void
  handleRefusal(code: ErrorCode): void
  handleActive(kind: SlotKind, count: number): void
  handleToken(outcome: 'wrong' | 'throttled'): void
  handleConnectionClosed(reason: CloseReason): void
}

/** Reports the request when its response closes, complete or not. */
export function watchRequest(
  { routeOptions }: FastifyRequest,
  { raw }: FastifyReply,
  { observer, clock }: { readonly observer: HttpObserver; readonly clock: Pick<Clock, 'nowMs'> },
): void {
  const startedMs = clock.nowMs()
  raw.once('close', () => {
    observer.handleRequest({
      route: routeOptions.url ?? null,
      status: raw.headersSent ? raw.statusCode : null,
      durationMs: isEventStream(raw) ? null : clock.nowMs() - startedMs,
    })
  })
}
