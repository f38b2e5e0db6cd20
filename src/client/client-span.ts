/**
 * The client's span of a query, if the program has registered OpenTelemetry's SDK. It is a child of
 * the active span, and the node continues it. Without an SDK the API is not even loaded.
 */
import type { Span } from '@opentelemetry/api'
import { MeshError, errorMessage } from '../base/errors.ts'
import { PassedBatches } from '../query-protocol/passed-batches.ts'
import { spanForm } from '../query-protocol/span-form.ts'
import type { QueryResponse } from '../query-protocol/types.ts'
import type { QueryRequest } from '../query-protocol/wire/types.ts'
import { writeTraceparent } from '../query-protocol/wire/traceparent.ts'
import { loggedError } from '../query-protocol/logged-error.ts'

/** The global registry of OpenTelemetry's API. */
const telemetryRegistry = Symbol.for('opentelemetry.js.api.1')

export function isTelemetryRegistered(): boolean {
  // The registry also exists without a tracer, once a program has used the API.
  const registry = (
    globalThis as Readonly<Record<symbol, { readonly trace?: unknown } | undefined>>
  )[telemetryRegistry]
  return registry?.trace !== undefined
}

/**
 * Sends the request inside a client span.
 * @throws the errors of `send`
 */
export async function withClientSpan(
  request: QueryRequest,
  send: (request: QueryRequest) => Promise<QueryResponse>,
): Promise<QueryResponse> {
  if (!isTelemetryRegistered()) return await send(request)
  const { isSpanContextValid, SpanKind, trace } = await import('@opentelemetry/api')
  const { name, attributes } = spanForm(request)
  const span = trace
    .getTracer('reedbase-mesh')
    .startSpan(name, { kind: SpanKind.CLIENT, attributes })
  // Without an SDK the API makes spans with an invalid context.
  if (!isSpanContextValid(span.spanContext())) return await send(request)
  const { traceId, spanId, traceFlags } = span.spanContext()
  try {
    const response = await send({
      ...request,
      traceparent: writeTraceparent({ traceId, spanId, flags: traceFlags }),
    })
    if (response.route !== null)
      span.setAttributes({
        'reedbase.decision': response.route.decision,
        'reedbase.executed_by': response.route.executedBy.name,
      })
    return {
      ...response,
      batches: new PassedBatches(response.batches, {
        explain: (error) => {
          fail(span, loggedError(error, request))
          return error
        },
        handleEnded: () => {
          span.end()
        },
      }),
    }
  } catch (error) {
    fail(span, loggedError(error, request))
    span.end()
    throw error
  }
}

/** `SpanStatusCode.ERROR`, without loading its module. */
const statusError = 2

function fail(span: Span, error: unknown): void {
  const code = error instanceof MeshError ? error.code : 'ERR_INTERNAL'
  span.setAttributes({ 'error.type': code, 'db.response.status_code': code })
  span.setStatus({
    code: statusError,
    message: errorMessage(error),
  })
}
