/**
 * Compresses responses with gzip for clients that accept it. Results are not compressed on
 * loopback, where compression costs more time than it saves.
 */
import { type Readable, pipeline } from 'node:stream'
import { promisify } from 'node:util'
import { constants, createGzip, gzip } from 'node:zlib'
import type { FastifyInstance } from 'fastify'
import { isLoopback } from '../../../base/net/loopback.ts'

/** Shorter responses fit into a few packets and are not compressed. */
const BYTES_MIN = 4 << 10
/** The fastest level already gives most of the savings on text. */
const level = 1
const compress = promisify(gzip)

export function compressResponses(app: FastifyInstance): void {
  app.addHook('onSend', async (request, reply, payload) => {
    const type = String(reply.getHeader('content-type'))
    if (type.startsWith('text/event-stream')) return payload
    const isStream = typeof payload === 'object' && payload !== null && 'pipe' in payload
    const isWorth = isStream
      ? !isLoopback(request.ip)
      : typeof payload === 'string' && payload.length >= BYTES_MIN
    if (!isWorth || !acceptsGzip(request.headers['accept-encoding'])) return payload
    reply
      .headers({ 'content-encoding': 'gzip', vary: 'accept-encoding' })
      .removeHeader('content-length')
    if (!isStream) return await compress(payload as string, { level })
    // Flush every chunk, so that clients can follow a slow query.
    const zip = createGzip({ level, flush: constants.Z_SYNC_FLUSH })
    // A failure of either stream destroys the other, and Fastify aborts the response.
    return pipeline(payload as Readable, zip, () => undefined)
  })
}

export function acceptsGzip(accepted: string | string[] | undefined): boolean {
  return String(accepted ?? '')
    .split(',')
    .some((text) => /^\s*(?:gzip|\*)\s*(?:;\s*q=(?!0(?:\.0*)?\s*$).*)?$/i.test(text))
}
