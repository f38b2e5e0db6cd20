/**
 * Calls etcd's JSON gateway. A call moves on to the next server when one is unreachable, slow, a
 * learner or without a leader, so every call must be safe to repeat.
 */
import type { HostPort } from '../../base/options/values.ts'
import { readFile } from 'node:fs/promises'
import type { IncomingMessage } from 'node:http'
import { anySignal } from '../../base/any-signal.ts'
import { hasTimedOut } from '../../base/core/time-limit.ts'
import { MeshError } from '../../base/errors.ts'
import { decodeSettings } from '../../base/files/settings-text.ts'
import { type Clock, pause } from '../../base/time/clock.ts'
import type { Log } from '../../base/log.ts'
import type { EtcdView } from '../views.ts'
import {
  errorOf,
  EtcdRefusal,
  grpcCode,
  isRefusal,
  needsLogin,
  nextStepFor,
  refused,
  unavailable,
  WrongServer,
} from './errors.ts'
import type { EtcdAnswer, EtcdHttp } from './http.ts'
import { JsonObjects } from './json-objects.ts'
import type { EtcdTarget } from './target.ts'
import { tlsProblemOf } from './tls.ts'

/** Maximum time for one answer. */
const ANSWER_MS_MAX = 2_000
/** Maximum time for a call with its repetitions: longer than etcd takes to elect a leader. */
const CALL_MS_MAX = 6_000
/** Shortest pause after every server has failed once. */
const PAUSE_MS_MIN = 50
const PAUSE_MS_MAX = 500

/** Error codes of connections that failed before anything reached etcd. */
const unsentCodes: ReadonlySet<string> = new Set([
  'ECONNREFUSED',
  'EHOSTUNREACH',
  'ENETUNREACH',
  'ENOTFOUND',
  'EAI_AGAIN',
])

const NO_SPACE =
  'etcd is full and refuses leases and changes (alarm NOSPACE); compact and defragment it, then run etcdctl alarm disarm'

export interface Called<Result> {
  /** Results of the call: one, or several from a stream. */
  readonly results: readonly Result[]
  /** True if an earlier attempt may have run although etcd did not answer it. */
  readonly isRepeated: boolean
}

export type EtcdStatus = EtcdView['etcd']

interface WireAlarms {
  readonly alarms?: ReadonlyArray<{ readonly alarm?: string }>
}

interface GatewayDeps {
  readonly target: EtcdTarget
  readonly http: EtcdHttp
  readonly clock: Clock
  readonly log: Log
}

export class EtcdGateway {
  readonly #deps: GatewayDeps
  readonly #servers: readonly HostPort[]
  /** Index of the server in use. Nodes start at different servers, to spread the load. */
  #current: number
  #token: string | null = null
  #problem: string | null = null
  #isFull = false

  constructor(deps: GatewayDeps) {
    this.#deps = deps
    this.#servers = deps.target.hosts
    this.#current = Math.floor(Math.random() * this.#servers.length)
  }

  get status(): EtcdStatus {
    return {
      server: nameOf(this.#server),
      problem: this.#problem ?? (this.#isFull ? NO_SPACE : null),
    }
  }

  /**
   * @throws EtcdRefusal when etcd answers with an error
   * @throws MeshError ERR_NO_COORDINATION, also when the signal is a timeout; the reason of another
   * signal
   */
  async call<Result>(
    path: string,
    body: object | string,
    signal: AbortSignal,
  ): Promise<Called<Result>> {
    const { clock, target } = this.#deps
    const untilMs = clock.nowMs() + CALL_MS_MAX
    const text = typeof body === 'string' ? body : JSON.stringify(body)
    let isRepeated = false
    let lastProblem: string | null = null
    for (let tries = 1; ; tries++) {
      const server = this.#server
      if (hasTimedOut(signal)) {
        const problem = lastProblem ?? `${nameOf(server)}: no answer in time`
        throw unavailable(problem, nextStepFor(problem, target))
      }
      signal.throwIfAborted()
      try {
        const results = await this.#try(server, path, text, signal)
        this.#report(null)
        // A full etcd refuses exactly these calls.
        if (path === 'lease/grant' || text.includes('"request_put"')) this.#reportFull(false)
        return { results: results as Result[], isRepeated }
      } catch (error) {
        if (signal.aborted) {
          // The server may hang: the next caller tries another one.
          this.#leave(server)
          continue
        }
        if (isRefusal(error, 'exhausted', /database space exceeded/)) this.#reportFull(true)
        if (error instanceof EtcdRefusal) throw error
        if (error instanceof MeshError) {
          // A file with the password or for TLS cannot be read.
          this.#report(error.message)
          throw error
        }
        const tlsProblem = tlsProblemOf(error, target)
        const isUnsent =
          error instanceof WrongServer ||
          unsentCodes.has((error as NodeJS.ErrnoException).code ?? '')
        isRepeated ||= tlsProblem === null && !isUnsent
        const problem = `${nameOf(server)}: ${tlsProblem?.reason ?? reasonOf(error)}`
        lastProblem = problem
        this.#report(problem)
        this.#leave(server)
        // Each server gets a second try, with TLS files that may have been renewed.
        const isLasting = tlsProblem !== null && tries >= 2 * this.#servers.length
        if (isLasting || clock.nowMs() >= untilMs)
          throw unavailable(problem, tlsProblem?.nextStep ?? nextStepFor(problem, target))
      }
      const rounds = Math.floor(tries / this.#servers.length)
      if (tries % this.#servers.length === 0)
        await pause(clock, Math.min(PAUSE_MS_MAX, PAUSE_MS_MIN * 2 ** (rounds - 1)), signal)
    }
  }

  /**
   * Makes small calls, after which `status` shows whether etcd answers this node and has room.
   * @param key any key that the node may read
   * @throws MeshError ERR_NO_COORDINATION; the signal's reason
   */
  async check(key: string, signal: AbortSignal): Promise<void> {
    try {
      await this.call('kv/range', { key, count_only: true }, signal)
    } catch (error) {
      if (!(error instanceof EtcdRefusal)) throw error
      // Other callers expect some refusals, so only a refusal of this check shows in the status.
      const refusal = refused(error, this.#deps.target.user)
      this.#report(refusal.message)
      throw refusal
    }
    await this.#checkAlarms(signal)
  }

  async #checkAlarms(signal: AbortSignal): Promise<void> {
    try {
      const { results } = await this.call<WireAlarms>(
        'maintenance/alarm',
        { action: 'GET' },
        signal,
      )
      this.#reportFull(results[0]?.alarms?.some(({ alarm }) => alarm === 'NOSPACE') === true)
    } catch (error) {
      if (!(error instanceof EtcdRefusal)) throw error
      // Some versions show alarms to root only. The outcome of each write then decides.
      this.#deps.log.debug({ err: error }, 'etcd does not list its alarms')
    }
  }

  /** Returns the one result of a call whose refusal nobody expects. @throws MeshError */
  async ask<Result>(
    path: string,
    body: object,
    signal: AbortSignal,
  ): Promise<{ readonly result: Result; readonly isRepeated: boolean }> {
    try {
      const { results, isRepeated } = await this.call<Result>(path, body, signal)
      return { result: results[0] as Result, isRepeated }
    } catch (error) {
      throw error instanceof EtcdRefusal ? refused(error, this.#deps.target.user) : error
    }
  }

  /**
   * Opens a streaming response at the server in use. After a failure, the next call uses another
   * server.
   */
  async open(path: string, body: object, signal: AbortSignal): Promise<IncomingMessage> {
    const server = this.#server
    try {
      const headers = await this.#headers(server, signal)
      const response = await this.#inTime(
        signal,
        async (inTime) =>
          await this.#deps.http.open({
            host: server,
            path,
            body: JSON.stringify(body),
            headers,
            signal: inTime,
          }),
      )
      if (response.statusCode === 200) return response
      response.resume()
      if (response.statusCode === 401) this.#token = null
      throw new Error(`${nameOf(server)} answers with the status ${String(response.statusCode)}`)
    } catch (error) {
      this.#leave(server)
      throw error
    }
  }

  #leave(server: HostPort): void {
    if (this.#server === server) this.#current = (this.#current + 1) % this.#servers.length
  }

  get #server(): HostPort {
    return this.#servers[this.#current] as HostPort
  }

  async #try(
    server: HostPort,
    path: string,
    body: string,
    signal: AbortSignal,
  ): Promise<unknown[]> {
    const headers = await this.#headers(server, signal)
    try {
      return await this.#post(server, path, body, headers, signal)
    } catch (error) {
      if (this.#deps.target.user === null || !needsLogin(error)) throw error
      // Another call may have logged in meanwhile.
      if (this.#token === (headers.authorization ?? '')) this.#token = null
      return await this.#post(server, path, body, await this.#headers(server, signal), signal)
    }
  }

  async #post(
    server: HostPort,
    path: string,
    body: string,
    headers: Readonly<Record<string, string>>,
    signal: AbortSignal,
  ): Promise<unknown[]> {
    const answer = await this.#inTime(
      signal,
      async (inTime) =>
        await this.#deps.http.post({ host: server, path, body, headers, signal: inTime }),
    )
    return resultsOf(answer)
  }

  /** Aborts the signal that `run` gets unless it settles in time. */
  async #inTime<Result>(
    signal: AbortSignal,
    run: (inTime: AbortSignal) => Promise<Result>,
  ): Promise<Result> {
    const late = new AbortController()
    const timer = this.#deps.clock.setTimer(ANSWER_MS_MAX, () =>
      late.abort(new Error(`no answer within ${ANSWER_MS_MAX} ms`)),
    )
    try {
      return await run(anySignal([signal, late.signal]))
    } catch (error) {
      late.signal.throwIfAborted()
      throw error
    } finally {
      timer.cancel()
    }
  }

  async #headers(server: HostPort, signal: AbortSignal): Promise<Record<string, string>> {
    // Makes a server without a leader refuse at once, instead of waiting for one.
    const headers = { 'grpc-metadata-hasleader': 'true' }
    if (this.#deps.target.user === null) return headers
    this.#token ??= await this.#logIn(server, this.#deps.target.user, signal)
    if (this.#token === '') return headers
    // etcd 3.1 and 3.2 read the token from the second header only.
    return { ...headers, authorization: this.#token, 'grpc-metadata-token': this.#token }
  }

  /** Returns a token, or an empty string if etcd runs without authentication. */
  async #logIn(server: HostPort, name: string, signal: AbortSignal): Promise<string> {
    const { password, passwordFile } = this.#deps.target
    const body = JSON.stringify({ name, password: password ?? (await readPassword(passwordFile)) })
    try {
      const [answer] = await this.#post(server, 'auth/authenticate', body, {}, signal)
      return (answer as { readonly token?: string }).token ?? ''
    } catch (error) {
      if (isRefusal(error, 'precondition', /authentication is not enabled/)) return ''
      throw error
    }
  }

  #reportFull(isFull: boolean): void {
    const { log } = this.#deps
    if (isFull && !this.#isFull) log.warn({}, NO_SPACE)
    if (!isFull && this.#isFull) log.info({}, 'etcd has room again')
    this.#isFull = isFull
  }

  #report(problem: string | null): void {
    const { log } = this.#deps
    if (problem !== null && this.#problem === null) log.warn({ problem }, 'an etcd server failed')
    if (problem === null && this.#problem !== null)
      log.info({ server: nameOf(this.#server) }, 'etcd answers again')
    this.#problem = problem
  }
}

/** An error as the gateway sends it. Before etcd 3.6, streams name the code `grpc_code`. */
interface WireError {
  readonly code?: number
  readonly grpc_code?: number
  readonly message?: string
  readonly error?: string | WireError
}

/** @throws EtcdRefusal, Error */
function resultsOf(answer: EtcdAnswer): unknown[] {
  // Some refusals come from the HTTP server in front of the gateway.
  if ([400, 421].includes(answer.status) && !answer.text.startsWith('{'))
    throw new EtcdRefusal(grpcCode.invalid, answer.text.trim())
  const results = new JsonObjects().push(answer.text)
  if (results.length === 0) throw new Error(`an empty answer with the status ${answer.status}`)
  // A stream reports its errors in the body, after a successful status.
  const inStream = (results as WireError[])
    .map(({ error }) => error)
    .find((error) => typeof error === 'object')
  if (inStream === undefined && answer.status === 200) return results
  const { code, grpc_code: streamCode, message, error } = inStream ?? (results[0] as WireError)
  const text = message ?? (typeof error === 'string' ? error : `status ${answer.status}`)
  throw errorOf(code ?? streamCode ?? 0, text)
}

async function readPassword(path: string | null): Promise<string> {
  if (path === null) return ''
  try {
    return decodeSettings(await readFile(path), path, 'ERR_NO_COORDINATION').trimEnd()
  } catch (error) {
    if (error instanceof MeshError) throw error
    throw new MeshError('ERR_NO_COORDINATION', `the password file for etcd cannot be read`, {
      nextStep: `Create ${path}, readable for this user, or correct the option coordination.`,
      cause: error,
    })
  }
}

function nameOf({ host, port }: HostPort): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}

function reasonOf(error: unknown): string {
  const { message, code } = error as NodeJS.ErrnoException
  // A host with several addresses fails with an AggregateError, whose message is empty.
  return message === '' ? (code ?? 'unknown error') : message
}
