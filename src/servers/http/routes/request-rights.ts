/**
 * Remembers what the client of a request may do. Most routes tell about every database, so a client
 * that is limited to some gets only those that declare `isForAnyClient` and filter their answer.
 */
import type { FastifyInstance, FastifyRequest } from 'fastify'
import { isAllowed } from '../../../base/core/allowed.ts'
import { checkAllDatabases, type ClientRights } from '../../../query-protocol/core/client-rights.ts'
import type { HttpContext } from '../http-context.ts'
import { checkToken } from './session-routes.ts'

declare module 'fastify' {
  interface FastifyContextConfig {
    readonly isForAnyClient?: true
  }
}

/** Options of a route that checks or filters by `rightsOf`. */
export const FOR_ANY_CLIENT = { config: { isForAnyClient: true } } as const

const known = new WeakMap<FastifyRequest, ClientRights>()

/** Null if the server asks for no token. */
export function rightsOf(request: FastifyRequest): ClientRights | null {
  return known.get(request) ?? null
}

/** Whether the client may see a database. */
export function sees(request: FastifyRequest, database: string): boolean {
  const rights = rightsOf(request)
  return rights === null || isAllowed(rights.databases, database)
}

/** Has every route of `app` ask for a token and check its rights. */
export function guardRoutes(app: FastifyInstance, context: HttpContext): void {
  app.addHook('onRequest', async (request) => {
    context.guard.checkOrigin(request.headers)
    const rights = checkToken(context, request)
    if (rights === null) return
    known.set(request, rights)
    const { config, url } = request.routeOptions
    if (config.isForAnyClient !== true) checkAllDatabases(rights, `read ${url}`)
  })
}
