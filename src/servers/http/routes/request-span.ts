import type { FastifyReply, FastifyRequest } from 'fastify'
import type { Tracing } from '../../../base/tracing.ts'
import { readTraceparent } from '../../../query-protocol/wire/traceparent.ts'

/**
 * Starts a server span that ends with the response, following OpenTelemetry's HTTP conventions.
 * Returns the traceparent for the query: the span's, or the client's if this node traces nothing.
 */
export function startRequestSpan(
  request: FastifyRequest,
  reply: FastifyReply,
  tracing: Tracing | null,
): string | null {
  const { traceparent } = request.headers
  const parent =
    typeof traceparent === 'string' && readTraceparent(traceparent) !== null ? traceparent : null
  if (tracing === null) return parent
  const {
    method,
    protocol,
    routeOptions: { url = '' },
  } = request
  const span = tracing.start(`${method} ${url}`, {
    kind: 'server',
    parent: parent ?? '',
    attributes: {
      'http.request.method': method,
      'http.route': url,
      'url.path': url,
      'url.scheme': protocol,
    },
  })
  reply.header('x-reedbase-trace-id', span.traceId)
  reply.raw.once('close', () => {
    const { statusCode } = reply.raw
    span.set({
      'http.response.status_code': statusCode,
      ...(statusCode >= 500 ? { 'error.type': String(statusCode) } : {}),
    })
    span.end()
  })
  return span.traceparent
}
