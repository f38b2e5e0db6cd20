/** All HTTP routes; docs/openapi.yaml describes them. */
import type { FastifyInstance } from 'fastify'
import type { HttpContext } from '../http-context.ts'
import { compressResponses } from '../responses/compressed.ts'
import { addEventRoutes } from './event-routes.ts'
import { addFileRoutes } from './file-routes.ts'
import { addHealthRoutes } from './health-routes.ts'
import { addHistoryRoutes } from './history-routes.ts'
import { addQueryRoutes } from './query-routes.ts'
import { addRoleRoutes } from './role-routes.ts'
import { guardRoutes } from './request-rights.ts'
import { addSessionRoutes } from './session-routes.ts'
import { addSlowQueryRoutes } from './slow-query-routes.ts'
import { addViewRoutes } from './view-routes.ts'

export async function addRoutes(app: FastifyInstance, context: HttpContext): Promise<void> {
  addHealthRoutes(app, context)
  addRoleRoutes(app, context)
  addFileRoutes(app, context)
  // Each register() has hooks of its own.
  await app.register(async (open) => addSessionRoutes(open, context))
  await app.register(async (guarded) => {
    guardRoutes(guarded, context)
    compressResponses(guarded)
    addQueryRoutes(guarded, context)
    addViewRoutes(guarded, context)
    addHistoryRoutes(guarded, context)
    addSlowQueryRoutes(guarded, context)
    addEventRoutes(guarded, context)
    addMetricsRoute(guarded, context)
  })
}

function addMetricsRoute(app: FastifyInstance, { metrics }: HttpContext): void {
  app.get('/metrics', { config: { isForAnyUser: true } }, async (_request, reply) => {
    return reply
      .headers({ 'content-type': metrics.contentType, 'cache-control': 'no-store' })
      .send(await metrics.text())
  })
}
