/** Sends errors as problem details, also for requests that fail before they reach a route. */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { FastifyError, FastifyReply, FastifyRequest } from 'fastify'
import { MeshError } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import type { HttpObserver } from '../http-observer.ts'
import { SECURITY_HEADERS } from '../protection/guard.ts'
import { type Problem, problemHeaders, problemOf } from './problem.ts'

const { STATUS_CODES, validateHeaderValue } = process.getBuiltinModule('node:http')

export class ErrorResponses {
  readonly #observer: Pick<HttpObserver, 'handleRefusal'>
  readonly #log: Pick<Log, 'error'>

  constructor(observer: Pick<HttpObserver, 'handleRefusal'>, log: Pick<Log, 'error'>) {
    this.#observer = observer
    this.#log = log
  }

  send(error: FastifyError | MeshError, request: FastifyRequest, reply: FastifyReply): void {
    const { url, bodyLimit } = request.routeOptions
    const problem = problemOf(fromFastify(error, bodyLimit))
    if (!reply.raw.destroyed) this.#observer.handleRefusal(problem.code)
    if (problem.status === 500)
      this.#log.error({ err: error, method: request.method, url }, 'HTTP request failed')
    dropInvalidHeaders(reply)
    reply
      .status(problem.status)
      .headers({ ...SECURITY_HEADERS, ...problemHeaders(problem) })
      .send(JSON.stringify(problem))
  }

  /** Refuses a request whose Expect header is not `100-continue`. */
  refuseExpectation({ headers }: IncomingMessage, response: ServerResponse): void {
    const expected = JSON.stringify(headers.expect?.slice(0, 100))
    const problem = invalid(`the header Expect is ${expected}`, 417)
    this.#observer.handleRefusal(problem.code)
    response
      .writeHead(problem.status, { ...SECURITY_HEADERS, ...problemHeaders(problem) })
      .end(JSON.stringify(problem))
  }

  /** Answers a request that the HTTP parser rejected, and closes the connection. */
  refuseUnparsed(
    error: NodeJS.ErrnoException,
    socket: Pick<Socket, 'write' | 'destroy' | 'destroySoon'>,
  ): void {
    const problem = parserProblem(error)
    if (problem === null) {
      socket.destroy()
      return
    }
    this.#observer.handleRefusal(problem.code)
    const body = JSON.stringify(problem)
    const headers = Object.entries({
      ...SECURITY_HEADERS,
      ...problemHeaders(problem),
      'content-length': Buffer.byteLength(body),
      connection: 'close',
    }).map(([name, value]) => `${name}: ${value}\r\n`)
    socket.write(
      `HTTP/1.1 ${problem.status} ${STATUS_CODES[problem.status]}\r\n${headers.join('')}\r\n${body}`,
    )
    // Don't wait for the client to close its side: it may never do so.
    socket.destroySoon()
  }
}

/** Returns null for a broken connection, and for errors that are not the HTTP parser's. */
function parserProblem({ code = '', message }: NodeJS.ErrnoException): Problem | null {
  switch (code) {
    case 'ERR_HTTP_REQUEST_TIMEOUT':
      return invalid('the request did not arrive in time', 408)
    case 'HPE_HEADER_OVERFLOW':
      return {
        ...problemOf(
          new MeshError('ERR_REQUEST_TOO_LARGE', 'the request headers are longer than 16 KiB', {
            nextStep: 'Shorten the URL or the headers.',
          }),
        ),
        status: 431,
      }
    case 'HPE_CHUNK_EXTENSIONS_OVERFLOW':
      return problemOf(
        new MeshError('ERR_REQUEST_TOO_LARGE', 'the chunk extensions of the body are too long', {
          nextStep: 'Send the body without chunk extensions.',
        }),
      )
    default:
      return code.startsWith('HPE_') ? invalid(`the request is not valid HTTP: ${message}`) : null
  }
}

function invalid(detail: string, status = 400): Problem {
  return { ...problemOf(new MeshError('ERR_REQUEST_INVALID', detail)), status }
}

/** Removes invalid headers that the failed route set: one of them may have caused the error. */
function dropInvalidHeaders(reply: FastifyReply): void {
  for (const [name, value] of Object.entries(reply.getHeaders())) {
    try {
      validateHeaderValue(name, value as string)
    } catch {
      reply.removeHeader(name)
    }
  }
}

function fromFastify(error: FastifyError | MeshError, bodyBytesMax: number | undefined): Error {
  if (error instanceof MeshError) return error
  switch (error.code) {
    case 'FST_ERR_CTP_BODY_TOO_LARGE':
      return new MeshError('ERR_REQUEST_TOO_LARGE', `the body is larger than ${bodyBytesMax} bytes`)
    case 'FST_ERR_CTP_INVALID_MEDIA_TYPE':
      return new MeshError('ERR_MEDIA_TYPE', 'the body is not application/json')
    case 'FST_ERR_CTP_INVALID_CONTENT_LENGTH':
      return new MeshError(
        'ERR_REQUEST_INVALID',
        'Content-Length differs from the length of the body',
      )
    default:
      return error.statusCode !== undefined && error.statusCode < 500
        ? new MeshError('ERR_REQUEST_INVALID', error.message)
        : error
  }
}
