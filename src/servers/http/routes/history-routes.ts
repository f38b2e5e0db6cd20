/** Recorded figures and events of a time range, for charts. */
import type { FastifyInstance } from 'fastify'
import * as z from 'zod'
import { MeshError } from '../../../base/errors.ts'
import { HISTORY_METRICS, type HistoryEventsView } from '../../../monitoring/history/views.ts'
import type { HttpContext } from '../http-context.ts'
import { readParameters } from './request-input.ts'

const HOUR_MS = 3_600_000
/** Ten years, the longest retention of the history. */
const RANGE_MS_MAX = 87_600 * HOUR_MS

/** A time in ISO 8601, or in milliseconds since 1970. */
const time = z
  .string()
  .transform((text) => (/^\d{1,15}$/.test(text) ? Number(text) : Date.parse(text)))
  .refine((wallMs) => Number.isFinite(wallMs), {
    error: 'use a time such as 2026-01-31T12:00:00Z, or milliseconds since 1970',
  })

const rangeParameters = z.strictObject({ from: time.optional(), to: time.optional() })
const parameters = rangeParameters.extend({
  metric: z.enum(HISTORY_METRICS).default('latency'),
  points: z.coerce.number().int().min(10).max(1_000).default(360),
  peer: z.string().min(1).max(200).optional(),
})

export function addHistoryRoutes(
  app: FastifyInstance,
  { inspection: { clock }, history, slots }: HttpContext,
): void {
  app.get('/api/v1/history', async (request, reply) => {
    const { metric, points, peer = null, ...given } = readParameters(parameters, request.query)
    const range = readRange(given, clock.wallMs())
    slots.hold('query', reply)
    const view = await history.figures.read({ metric, ...range, pointsMax: points, selected: peer })
    return reply.header('cache-control', 'no-store').send(view)
  })

  app.get('/api/v1/history/events', async (request, reply) => {
    const { fromWallMs, toWallMs } = readRange(
      readParameters(rangeParameters, request.query),
      clock.wallMs(),
    )
    const view: HistoryEventsView = { events: await history.events.between(fromWallMs, toWallMs) }
    return reply.header('cache-control', 'no-store').send(view)
  })
}

/**
 * Returns the requested time range; the default is the last hour.
 * @throws MeshError ERR_REQUEST_INVALID
 */
function readRange(
  { from, to }: { readonly from?: number | undefined; readonly to?: number | undefined },
  nowWallMs: number,
): { readonly fromWallMs: number; readonly toWallMs: number } {
  const toWallMs = to ?? nowWallMs
  const fromWallMs = from ?? toWallMs - HOUR_MS
  if (fromWallMs >= toWallMs || toWallMs - fromWallMs > RANGE_MS_MAX)
    throw new MeshError(
      'ERR_REQUEST_INVALID',
      `the range from ${textOf(fromWallMs)} to ${textOf(toWallMs)} is ${fromWallMs >= toWallMs ? 'empty' : 'longer than ten years'}`,
      { nextStep: 'Send a time for from that is before to, or leave out both.' },
    )
  return { fromWallMs, toWallMs }
}

function textOf(wallMs: number): string {
  const date = new Date(wallMs)
  return Number.isNaN(date.getTime()) ? String(wallMs) : date.toISOString()
}
