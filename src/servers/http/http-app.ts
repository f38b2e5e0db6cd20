/** Assembles the HTTP server before it listens: timeouts, limits, hooks and routes. */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Server } from 'node:tls'
import {
  fastify,
  type FastifyInstance,
  type FastifyReply,
  type FastifyRequest,
  type FastifyServerOptions,
} from 'fastify'
import { MeshError } from '../../base/errors.ts'
import { EventFeed } from './events/event-feed.ts'
import { EventStreams } from './events/event-streams.ts'
import { LiveState } from './events/live-state.ts'
import type { HttpDeps } from './http-context.ts'
import { watchRequest } from './http-observer.ts'
import { Connections, PIPELINED_MAX } from './protection/connections.ts'
import { Guard, SECURITY_HEADERS } from './protection/guard.ts'
import type { Protection } from './protection/protection.ts'
import { RequestSlots } from './protection/request-slots.ts'
import { Sessions } from './protection/sessions.ts'
import { TokenAttempts } from './protection/token-attempts.ts'
import { ErrorResponses } from './responses/error-responses.ts'
import { OpenResponses } from './responses/open-responses.ts'
import { addRoutes } from './routes/http-routes.ts'
import { KnownMethods } from './routes/known-methods.ts'
import { parseBody } from './routes/query-request.ts'

/** Timeout for a whole request, so that a trickle of bytes cannot hold a connection open. */
const requestTimeoutMs = 30_000
/** Timeout for the TLS handshake, and for the headers. */
const headersTimeoutMs = 5_000
const timeoutsCheckMs = 5_000
const keepAliveMs = 30_000
/** Limit for all bodies except queries: a token fits, however JSON escapes it. */
const otherBodyBytesMax = 32 << 10
/** Connections allowed in addition to those that run a query or an event stream. */
const otherConnectionsMax = 256

export interface HttpApp {
  readonly app: FastifyInstance
  /** Replaces the tokens and, if the server speaks HTTPS, the certificate. */
  protect(protection: Protection): void
  /** Waits up to `boundMs` for the responses that clients are still reading. */
  drain(boundMs: number): Promise<void>
  /** Ends the event streams, then every connection. */
  close(): Promise<void>
}

export async function createHttpApp(deps: HttpDeps, protection: Protection): Promise<HttpApp> {
  const { inspection, alerts, observer } = deps
  const { clock, log, options } = inspection
  const { requestsMax } = options.http
  const live = new LiveState(inspection, alerts)
  const feed = new EventFeed(inspection)
  const sessions = new Sessions({
    peerId: inspection.peerId,
    isSecure: protection.tls !== null,
    clock,
  })
  const guard = new Guard(protection, sessions, deps.owner)
  const attempts = new TokenAttempts({ clock, log, observer })
  const slots = new RequestSlots(requestsMax, observer)
  const streams = new EventStreams({ feed, live, clock, log })
  const max = 2 * requestsMax + otherConnectionsMax
  const addressMax = Math.ceil(max / 2)
  const connections = new Connections({ max, addressMax, clock, log, observer })
  const responses = new OpenResponses()
  const methods = new KnownMethods()
  const closing = new AbortController()

  const watch = (request: FastifyRequest, reply: FastifyReply): void =>
    watchRequest(request, reply, { observer, clock })

  const app = createServer(protection, {
    connections,
    errors: new ErrorResponses(observer, log),
    watch,
  })
  app.addHook('onRequest', async (request, reply) => {
    watch(request, reply)
    responses.add(reply.raw)
    reply.headers(SECURITY_HEADERS)
    // Make clients send their next request elsewhere: this connection is about to close.
    if (inspection.isDraining()) reply.header('connection', 'close')
    if (closing.signal.aborted) throw new MeshError('ERR_NODE_STOPPED', 'the node is stopping')
    if (connections.isExcess(request.raw))
      throw new MeshError(
        'ERR_OVERLOADED',
        `more than ${PIPELINED_MAX} requests wait on this connection`,
        { nextStep: 'Wait for responses, or open another connection.', details: { started: 'no' } },
      )
    checkRequest(request, guard, methods)
  })
  methods.follow(app)
  await addRoutes(app, { ...deps, guard, sessions, attempts, slots, live, streams })
  await app.ready()
  feed
    .followAlerts(alerts, closing.signal)
    .catch((error: unknown) =>
      log.warn({ err: error }, 'HTTP event streams no longer include alerts'),
    )
  return {
    app,
    protect: (next) => {
      guard.use(next)
      streams.handleTokensChanged()
      if (next.tls !== null && 'setSecureContext' in app.server)
        (app.server as unknown as Server).setSecureContext(next.tls)
    },
    drain: (boundMs) => responses.ended(clock, boundMs),
    close: async () => {
      closing.abort()
      streams.close()
      attempts.close()
      await app.close()
      connections.close()
    },
  }
}

/** Creates a Fastify server whose errors are all problem details, those of its parser included. */
function createServer(
  { tls }: Protection,
  {
    connections,
    errors,
    watch,
  }: {
    readonly connections: Connections
    readonly errors: ErrorResponses
    readonly watch: (request: FastifyRequest, reply: FastifyReply) => void
  },
): FastifyInstance {
  const server = {
    headersTimeout: headersTimeoutMs,
    connectionsCheckingInterval: timeoutsCheckMs,
    // checkRequest() refuses a missing Host header instead, with problem details.
    requireHostHeader: false,
  }
  // Routes check their input themselves. Fastify's schema compilers would take a third of the time
  // that HTTP needs to start.
  const noSchemas = (): never => {
    throw new TypeError('routes must not have schemas: no compiler is loaded')
  }
  const options: FastifyServerOptions = {
    ...(tls === null
      ? { http: server }
      : { https: { ...server, ...tls, handshakeTimeout: headersTimeoutMs } }),
    logger: false,
    bodyLimit: otherBodyBytesMax,
    requestTimeout: requestTimeoutMs,
    keepAliveTimeout: keepAliveMs,
    forceCloseConnections: true,
    return503OnClosing: false,
    schemaController: {
      compilersFactory: { buildValidator: noSchemas, buildSerializer: noSchemas },
    },
    // Fastify reports errors in a URL here, before it runs any hook.
    frameworkErrors: (error, request, reply) => {
      watch(request, reply)
      errors.send(error, request, reply)
    },
    clientErrorHandler: (error, socket) => {
      if (connections.hasResponded(socket)) socket.destroy()
      else errors.refuseUnparsed(error, socket)
    },
  }
  const app = fastify(options)
  connections.follow(app.server)
  app.server.on('checkExpectation', (request: IncomingMessage, response: ServerResponse) =>
    errors.refuseExpectation(request, response),
  )
  app.setErrorHandler((error: MeshError, request, reply) => errors.send(error, request, reply))
  // Accept only JSON. Forms of other sites cannot send it, and browsers make a preflight request
  // before a script sends JSON to another site.
  app.removeAllContentTypeParsers()
  app.addContentTypeParser('application/json', { parseAs: 'string' }, (_request, body, done) => {
    try {
      done(null, parseBody(body as string))
    } catch (error) {
      done(error as Error)
    }
  })
  return app
}

/** Refuses a request by its headers, before its body is read. */
function checkRequest(request: FastifyRequest, guard: Guard, methods: KnownMethods): void {
  const { headers, method, url, raw } = request
  const { 'content-encoding': encoding = 'identity' } = headers
  if (headers.host === undefined && raw.httpVersion !== '1.0')
    throw new MeshError('ERR_REQUEST_INVALID', 'the request has no Host header')
  guard.checkHost(headers)
  const allowed = request.is404 ? methods.of(url) : []
  if (allowed.length > 0)
    throw new MeshError('ERR_METHOD', `${url.slice(0, 300)} does not accept ${method}`, {
      nextStep: `Use ${allowed.join(' or ')}.`,
      details: { allow: allowed.join(', ') },
    })
  if (request.is404)
    throw new MeshError('ERR_RESOURCE_UNKNOWN', `there is no ${method} ${url.slice(0, 300)}`)
  if (encoding.toLowerCase() !== 'identity')
    throw new MeshError('ERR_MEDIA_TYPE', `the body is encoded with ${encoding.slice(0, 100)}`, {
      nextStep: 'Send uncompressed JSON, without the Content-Encoding header.',
    })
}
