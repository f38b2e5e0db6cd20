/** Sessions of browsers, whose event streams cannot send an Authorization header. */
import type { FastifyInstance, FastifyRequest } from 'fastify'
import * as z from 'zod'
import { checkAllDatabases, type ClientRights } from '../../../query-protocol/core/client-rights.ts'
import { MeshError } from '../../../base/errors.ts'
import type { HttpContext } from '../http-context.ts'

const credentials = z.strictObject({ token: z.string() })

/**
 * Checks the token or session of a request, and returns the client's rights; null if it has
 * neither, and the node has no tokens. Only requests with a token count as guesses.
 * @throws MeshError ERR_TOKEN, ERR_TOKEN_THROTTLED
 */
export function checkToken(
  { guard, attempts }: Pick<HttpContext, 'guard' | 'attempts'>,
  { headers, ip }: Pick<FastifyRequest, 'headers' | 'ip'>,
): ClientRights | null {
  const check = (): ClientRights | null => guard.checkToken(headers)
  return headers.authorization === undefined ? check() : attempts.judge(ip, check)
}

export function addSessionRoutes(app: FastifyInstance, context: HttpContext): void {
  const { guard, owner, sessions, attempts, streams } = context
  const needsToken = async ({ socket }: FastifyRequest): Promise<boolean> =>
    guard.requiresToken || !(await owner.isOwnUser(socket))
  const hasToken = (request: FastifyRequest): boolean => {
    try {
      return checkToken(context, request) !== null
    } catch (error) {
      if (error instanceof MeshError && error.code === 'ERR_TOKEN') return false
      throw error
    }
  }
  app.addHook('onRequest', async ({ headers }, reply) => {
    guard.checkOrigin(headers)
    reply.header('cache-control', 'no-store')
  })

  app.get('/api/v1/session', async (request) => {
    const tokenRequired = await needsToken(request)
    return { tokenRequired, open: !tokenRequired || hasToken(request) }
  })
  app.post('/api/v1/session', async (request, reply) => {
    const outcome = credentials.safeParse(request.body)
    if (!outcome.success)
      throw new MeshError('ERR_REQUEST_INVALID', 'the body must be {"token": "…"}')
    const tokenRequired = await needsToken(request)
    if (tokenRequired) {
      const token = attempts.judge(request.ip, () => {
        const found = guard.find(outcome.data.token)
        if (found !== null) return found
        throw guard.refusal('the token is wrong')
      })
      // The dashboard shows the whole mesh.
      checkAllDatabases(token.rights, 'open the dashboard')
      reply.header('set-cookie', sessions.open(token))
    }
    return { tokenRequired, open: true }
  })
  app.delete('/api/v1/session', async (request, reply) => {
    reply.header('set-cookie', sessions.end(request.headers.cookie))
    streams.handleTokensChanged()
    const tokenRequired = await needsToken(request)
    return { tokenRequired, open: !tokenRequired }
  })
}
