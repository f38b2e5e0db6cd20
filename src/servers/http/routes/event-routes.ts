import type { FastifyInstance } from 'fastify'
import * as z from 'zod'
import { FEED_ITEMS_MAX } from '../events/event-feed.ts'
import type { HttpContext } from '../http-context.ts'
import { preferredType, readParameters } from './request-input.ts'
import { rightsOf } from './request-rights.ts'

const parameters = z.strictObject({
  state: z.enum(['0', '1']).default('0'),
  recent: z.coerce.number().int().min(0).max(FEED_ITEMS_MAX).default(0),
})

export function addEventRoutes(
  app: FastifyInstance,
  { inspection, guard, slots, streams }: HttpContext,
): void {
  app.get('/api/v1/events', (request, reply) => {
    const { state, recent } = readParameters(parameters, request.query)
    const { accept, 'last-event-id': lastId } = request.headers
    if (preferredType(accept, ['text/event-stream', 'application/json']) === 'application/json')
      return reply.send({ events: inspection.recentEvents() })
    const signal = slots.hold('event-stream', reply)
    const rights = rightsOf(request)
    const body = streams.open({
      withState: state === '1',
      lastId: typeof lastId === 'string' && lastId !== '' ? lastId : null,
      recent,
      rights,
      isAdmitted: () => guard.stillGrants(request.headers, rights),
    })
    // A HEAD request never reads the body, so close it with the response.
    signal.addEventListener('abort', () => body.destroy())
    return reply
      .headers({
        'content-type': 'text/event-stream',
        'cache-control': 'no-store',
        'x-accel-buffering': 'no',
      })
      .send(body)
  })
}
