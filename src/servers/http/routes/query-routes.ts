import { Readable } from 'node:stream'
import type { FastifyInstance, FastifyRequest, RouteShorthandOptions } from 'fastify'
import { checkDatabase } from '../../../query-protocol/core/client-rights.ts'
import { notStarted } from '../../../base/errors.ts'
import type { QueryResponse } from '../../../query-protocol/types.ts'
import type { RouteReport } from '../../../query-protocol/wire/types.ts'
import type { HttpContext } from '../http-context.ts'
import { boundResult } from '../responses/bounded-result.ts'
import { inSlices, RESULT_FORMATS, rowsOf } from '../responses/result-writers.ts'
import {
  escapesFormulas,
  readDecimals,
  readExplain,
  readFirstRows,
  readQuery,
} from './query-request.ts'
import { preferredType } from './request-input.ts'
import { FOR_ANY_CLIENT, rightsOf } from './request-rights.ts'
import { startRequestSpan } from './request-span.ts'
import { loggedError } from '../../../query-protocol/logged-error.ts'
import { warningHeaders } from '../responses/warning-headers.ts'

const acceptedTypes = Object.keys(RESULT_FORMATS) as Array<keyof typeof RESULT_FORMATS>

export function addQueryRoutes(
  app: FastifyInstance,
  { inspection, slots, tracing }: HttpContext,
): void {
  const {
    clock,
    log,
    options: { http },
  } = inspection
  const signals = new WeakMap<FastifyRequest, AbortSignal>()
  const signalOf = (request: FastifyRequest): AbortSignal => signals.get(request) as AbortSignal
  const options: RouteShorthandOptions = {
    ...FOR_ANY_CLIENT,
    bodyLimit: http.bodyBytesMax,
    // Take the slot before reading the body, so that the slots limit bodies in memory, too.
    onRequest: async (request, reply) => signals.set(request, slots.hold('query', reply)),
    // Check after the body has arrived, because the node may begin to stop meanwhile.
    preHandler: async () => {
      if (inspection.isDraining())
        throw notStarted('ERR_DRAINING', 'the node is shutting down and takes no new query')
    },
  }

  app.post('/api/v1/query', options, async (request, reply) => {
    const startedMs = clock.nowMs()
    const type = preferredType(request.headers.accept, acceptedTypes)
    const { contentType, write } = RESULT_FORMATS[type]
    const traceparent = startRequestSpan(request, reply, tracing)
    const asked = readQuery(request.body, http)
    const firstRows = readFirstRows(request.body, type)
    const query = {
      ...asked,
      ...(traceparent === null ? {} : { traceparent }),
      ...(firstRows === null ? {} : { rowsWanted: firstRows }),
    }
    const signal = signalOf(request)
    const isPositioned = query.after !== undefined
    const response = await inspection.query(query, signal, rightsOf(request))
    const result = await boundResult(
      isPositioned ? response : withoutPosition(response),
      http.rowsMax,
      { decimals: readDecimals(request.body), firstRows },
    )
    const body = Readable.from(
      inSlices(
        write(result, () => clock.nowMs() - startedMs, {
          escapeFormulas: escapesFormulas(request.body),
        }),
        () => clock.nowMs(),
      ),
      // Stream bytes, not objects, so that the buffer is limited by size.
      { objectMode: false },
    )
    signal.addEventListener('abort', () => body.destroy())
    body.once('error', (error) =>
      log.debug(
        { err: loggedError(error, query), database: query.database },
        'Broke off an HTTP response',
      ),
    )
    reply.headers({
      'content-type': contentType,
      ...routeHeaders(result.route),
      ...warningHeaders(result.warnings),
    })
    const hasTrailers = request.raw.httpVersion !== '1.0'
    if (hasTrailers && isPositioned)
      reply.trailer('X-Reedbase-Position', () => Promise.resolve(result.trailer()?.position ?? ''))
    // This trailer shows clients that the response is complete.
    if (hasTrailers && type !== 'application/vnd.apache.arrow.stream')
      reply.trailer('X-Reedbase-Rows', () =>
        Promise.resolve(String(rowsOf(result) ?? 'incomplete')),
      )
    return reply.send(body)
  })

  app.post('/api/v1/explain', options, async (request) => {
    const query = readExplain(request.body)
    const rights = rightsOf(request)
    if (rights !== null) checkDatabase(rights, query.database)
    return await inspection.explain(query, signalOf(request))
  })
}

/** A response has a position only if its request has `after`. */
function withoutPosition(response: QueryResponse): QueryResponse {
  return {
    ...response,
    trailer: () => {
      const trailer = response.trailer()
      if (trailer === null) return null
      const { rows, engineMs, load } = trailer
      return { rows, engineMs, load }
    },
  }
}

function routeHeaders(route: RouteReport | null): Readonly<Record<string, string>> {
  if (route === null) return {}
  const { decision, executedBy, latencyMs, reason } = route
  const latency = latencyMs === null ? '' : `; latency=${latencyMs.toFixed(3)}ms`
  return {
    // The name comes from another node, so encode it.
    'x-reedbase-route': `${decision}; node=${encodeURIComponent(executedBy.name.toWellFormed())}${latency}`,
    // Headers are ASCII.
    'x-reedbase-reason': reason.replace(/[^\x20-\x7e]/g, '?'),
  }
}
