// The frequent frames of wire/messages.ts, for any codec of Frame. They have the fields that the
// reads of bench codecs use.
import { RESULT_FORMATS } from '../../../dist/query-protocol/results/encoded-result.js'
import { encodeRoute } from '../../../dist/query-protocol/wire/routes.js'
import { encodeValue } from '../../../dist/query-protocol/wire/values.js'
import { encodeHints } from '../../../dist/sql/hints.js'

const ACCESSES = ['read', 'write', 'unknown']
const PRIORITIES = ['critical', 'high', 'normal', 'low']

export function framesOf(encode) {
  return {
    encodeRequest: (id, request, timeoutMs, credit, compressions = request.compressions ?? 0) =>
      encode({
        request: {
          id,
          database: request.database,
          sql: request.sql,
          parameters: request.parameters.map(encodeValue),
          access: ACCESSES.indexOf(request.access),
          priority: PRIORITIES.indexOf(request.priority),
          timeoutMs,
          credit,
          hints: encodeHints(request.hints) || undefined,
          compressions: compressions || undefined,
          formats: request.formats,
          after: request.after,
          timeZone: request.timeZone,
        },
      }),
    encodeResponse: (id, { format, header, route, compression }, batches, end) =>
      encode({
        response: {
          id,
          format: RESULT_FORMATS.indexOf(format),
          header,
          route: route === null ? undefined : encodeRoute(route),
          parts: batches.map(({ rows, bytes, rawBytes }) => ({ rows, data: bytes, rawBytes })),
          end: end ?? undefined,
          compression: compression || undefined,
        },
      }),
    encodeBatch: (id, rows, data, more, rawBytes) =>
      encode({ batch: { id, rows, data, more, rawBytes } }),
  }
}
