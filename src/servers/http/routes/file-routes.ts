/** Serves the dashboard. Its files need no token, since they hold the login form and no secrets. */
import { createHash } from 'node:crypto'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { MeshError } from '../../../base/errors.ts'
import type { DashboardFiles } from '../../../monitoring/dashboard/dashboard-files.ts'
import type { HttpContext } from '../http-context.ts'

export function addFileRoutes(app: FastifyInstance, { files }: HttpContext): void {
  let served: Promise<DashboardFiles> | null = null
  const etags = new Map<string, string>()

  const send = async (
    path: string,
    { headers }: FastifyRequest,
    reply: FastifyReply,
  ): Promise<unknown> => {
    served ??= files().catch((error: unknown) => {
      // Let the next request try again.
      served = null
      throw error
    })
    const file = (await served).get(path)
    if (file === undefined)
      throw new MeshError('ERR_RESOURCE_UNKNOWN', `there is no file ${path.slice(0, 300)}`)
    const etag = etags.get(path) ?? etagOf(file.body)
    etags.set(path, etag)
    // File names don't change between releases, so browsers must revalidate.
    reply.headers({ etag, 'cache-control': 'no-cache' })
    const isKnown = (headers['if-none-match'] ?? '')
      .split(',')
      .some((tag) => tag.trim().replace(/^W\//, '') === etag)
    return isKnown
      ? reply.status(304).send()
      : reply.header('content-type', file.contentType).send(file.body)
  }

  app.get('/', async (request, reply) => await send('/', request, reply))
  app.get<{ readonly Params: { readonly '*': string } }>(
    '/assets/*',
    async (request, reply) =>
      await send(`/assets/${request.params['*']}`, request as FastifyRequest, reply),
  )
}

function etagOf(body: Buffer): string {
  return `"${createHash('sha256').update(body).digest('base64url').slice(0, 27)}"`
}
