/**
 * Records the rights of each request's client. Most routes reveal every database. A client that is
 * limited to some databases may use only the routes that declare `isForAnyClient` and filter their
 * response.
 */
import type { FastifyInstance, FastifyRequest } from 'fastify'
import { isAllowed } from '../../../base/core/allowed.ts'
import { checkAllDatabases, type ClientRights } from '../../../query-protocol/core/client-rights.ts'
import type { HttpContext } from '../http-context.ts'
import { checkToken } from './session-routes.ts'
import { seesStatement } from '../../../queries/log/recorded-statement.ts'
import type { QueryRecord } from '../../../queries/log/views.ts'

declare module 'fastify' {
  interface FastifyContextConfig {
    readonly isForAnyClient?: true
    /** While the node has no tokens, other Unix users need none for this route. */
    readonly isForAnyUser?: true
  }
}

/** Options of a route that checks or filters by `rightsOf`. */
export const FOR_ANY_CLIENT = { config: { isForAnyClient: true } } as const

const known = new WeakMap<FastifyRequest, ClientRights>()

/** Returns the rights of the request's client; null for the node's own user without a token. */
export function rightsOf(request: FastifyRequest): ClientRights | null {
  return known.get(request) ?? null
}

/** Whether the client may see a database. */
export function sees(request: FastifyRequest, database: string): boolean {
  const rights = rightsOf(request)
  return rights === null || isAllowed(rights.databases, database)
}

/** Whether the client may read a record of the query log. */
export function seesQuery(request: FastifyRequest, query: QueryRecord): boolean {
  return sees(request, query.database) && seesStatement(rightsOf(request), query)
}

/** Makes every route of `app` require a token or the node's own user, and check the rights. */
export function guardRoutes(app: FastifyInstance, context: HttpContext): void {
  app.addHook('onRequest', async (request) => {
    context.guard.checkOrigin(request.headers)
    const rights = checkToken(context, request)
    const { config, url } = request.routeOptions
    if (rights === null) {
      if (config.isForAnyUser !== true) await context.guard.checkUser(request.socket)
      return
    }
    known.set(request, rights)
    if (config.isForAnyClient !== true) checkAllDatabases(rights, `read ${url}`)
  })
}
