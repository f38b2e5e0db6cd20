import type { FastifyInstance } from 'fastify'
import * as z from 'zod'
import { SLOW_QUERIES_MAX } from '../../../queries/log/slow-queries.ts'
import type { HttpContext } from '../http-context.ts'
import { readParameters } from './request-input.ts'
import { FOR_ANY_CLIENT, seesQuery } from './request-rights.ts'

const parameters = z.strictObject({
  database: z.string().min(1).optional(),
  order: z.enum(['newest', 'slowest']).default('newest'),
  limit: z.coerce.number().int().min(1).max(SLOW_QUERIES_MAX).default(100),
})

export function addSlowQueryRoutes(app: FastifyInstance, { inspection }: HttpContext): void {
  app.get('/api/v1/slow-queries', FOR_ANY_CLIENT, (request, reply) => {
    const { database, order, limit } = readParameters(parameters, request.query)
    const queries = inspection
      .slowQueries()
      .filter((query) => database === undefined || query.database === database)
      .filter((query) => seesQuery(request, query))
      .reverse()
    if (order === 'slowest') queries.sort((one, other) => other.durationMs - one.durationMs)
    return reply.header('cache-control', 'no-store').send({ queries: queries.slice(0, limit) })
  })
}
