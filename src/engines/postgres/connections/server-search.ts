/**
 * Finds the server among the URL's endpoints, as libpq does: the first that accepts the login and
 * has the requested session attributes (manual, "Specifying Multiple Hosts"). All other connections
 * then use that endpoint.
 */
import pg from 'pg'
import type { Log } from '../../../base/log.ts'
import { codeOf } from '../error-fields.ts'
import { isConnectionLost, textOf } from '../server-error.ts'
import { parametersOf } from '../target/connection-parameters.ts'
import { serverRefusal } from '../target/login-rules.ts'
import type { SessionAttributes } from '../target/parameter-names.ts'
import { addressOf, endpointsOf, type ServerEndpoint } from '../target/server-addresses.ts'
import type { QueryEnd } from '../watch/query-queue.ts'
import { RepeatedQueries } from '../watch/repeated-queries.ts'
import { StatementNames } from '../watch/statement-names.ts'
import type { WatchClient, WatchLogin } from '../watch/watch-connection.ts'
import type { ConnectionTarget, FoundServer } from './connection-target.ts'
import { clientConfig, MeshClient } from './mesh-client.ts'
import { checkRole, checkSettings, dateOrderIn } from './session-check.ts'

type Listener = (error?: Error) => void

const SESSION_QUERY = `SELECT pg_catalog.current_setting('DateStyle'), pg_catalog.pg_backend_pid()`
/**
 * The right to read timeline histories is granted in each database. A server with Citus returns no
 * row: any of its databases may join a cluster, which only a poll in that database shows.
 */
const LOGIN_QUERY = `SELECT datname, oid, current_user,
    pg_catalog.has_function_privilege('pg_catalog.pg_read_file(text)', 'execute')
  FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database()
    AND pg_catalog.current_setting('citus.version', true) IS NULL`
/**
 * Classes of SQLSTATE that never refuse startup options: the login, the database, and a server that
 * is full or starting. Proxies use all sorts of others, such as 0A000 and 08P01.
 */
const NOT_ABOUT_OPTIONS = /^(?:28|3D|53|57)/
const NO_TLS = /does not support SSL/

export interface ServerSearchDeps {
  readonly target: ConnectionTarget
  /** Timeout for each query on the connection. */
  readonly answerTimeoutMs: number
  readonly onUnfit: (error: unknown) => void
  readonly random: () => number
  /** Null for a probe, which would repeat the warnings of the watch. */
  readonly log: Log | null
}

/** One connection of the watch. */
export class ServerSearch implements WatchClient {
  readonly #deps: ServerSearchDeps
  readonly #listeners: Array<readonly ['error' | 'end', Listener]> = []
  #client: pg.Client | null = null
  /** Null behind a pooler, which may lose prepared statements. */
  #prepared: StatementNames | null = null
  #repeated: RepeatedQueries | null = null
  #isPipelined = false
  login: WatchLogin | undefined

  constructor(deps: ServerSearchDeps) {
    this.#deps = deps
  }

  on(event: 'error' | 'end', listener: Listener): this {
    this.#listeners.push([event, listener])
    return this
  }

  /** @throws the server's or the network's error; ERR_DATABASE_PATH */
  async connect(): Promise<void> {
    const { target, random } = this.#deps
    const parameters = parametersOf(target)
    const wanted = (parameters['target_session_attrs'] ?? 'any') as SessionAttributes
    const named = endpointsOf(parameters)
    const endpoints =
      parameters['load_balance_hosts'] === 'random' ? shuffled(named, random) : named
    // A standby is preferred, and any server is better than none.
    const rounds: SessionAttributes[] = wanted === 'prefer-standby' ? ['standby', 'any'] : [wanted]
    const failures: FailedEndpoint[] = []
    for (const round of rounds) {
      for (const endpoint of endpoints) {
        const refused = failures.find(
          (failure) => addressOf(failure.endpoint) === addressOf(endpoint),
        )
        // Try a failed host again only if it refused the connection's TLS mode.
        if (refused !== undefined && !refused.mayDifferByTls) continue
        const failure = await this.#try(endpoint, round)
        if (failure === null) return
        failures.push(failure)
        if (failure.endsSearch) throw failure.error
      }
      if (round !== rounds.at(-1)) failures.length = 0
    }
    throw summaryOf(failures)
  }

  async #try(endpoint: ServerEndpoint, wanted: SessionAttributes): Promise<FailedEndpoint | null> {
    const { target } = this.#deps
    let client: MeshClient | null = null
    try {
      const opened = await this.#openAt(endpoint)
      client = opened.client
      await checkRole(client.ask, wanted)
      const differences = await checkSettings(client.ask, parametersOf(target))
      if (differences.length > 0)
        this.#deps.log?.warn(
          { server: target.shown },
          `The startup options do not reach ${target.shown}, where ${differences.join(', and ')}. Set the values for the node's role with ALTER ROLE.`,
        )
      const [dateStyle, pid] = (await client.ask(SESSION_QUERY))[0] ?? []
      // A pooler reports a process ID of its own.
      const isDirect = Number(pid) === client.processID
      this.#prepared = isDirect ? new StatementNames() : null
      this.login = isDirect ? await loginOf(client, endpoint) : undefined
      const found: FoundServer = {
        ...opened.found,
        ...preferenceOf(target, endpoint),
        moves: target.choice.moves,
        dateOrder: dateOrderIn(dateStyle),
        onUnfit: (error) => {
          if (target.choice.found === found) this.#deps.onUnfit(error)
        },
      }
      target.choice.found = found
      this.#client = client
      this.#repeated = new RepeatedQueries(client)
      for (const [event, listener] of this.#listeners) client.on(event, listener)
      return null
    } catch (error) {
      await client?.end()
      return failed(endpoint, error)
    }
  }

  /** Logs in with startup options, and without them if that may be why the login was refused. */
  async #openAt(endpoint: ServerEndpoint): Promise<{ client: MeshClient; found: FoundServer }> {
    const found: FoundServer = { endpoint, dateOrder: null, refusesOptions: false }
    try {
      return { client: await this.#open(found), found }
    } catch (error) {
      if (!(error instanceof pg.DatabaseError) || NOT_ABOUT_OPTIONS.test(codeOf(error))) throw error
      const without = { ...found, refusesOptions: true }
      const client = await this.#open(without)
      if ((parametersOf(this.#deps.target)['options'] ?? '') === '')
        return { client, found: without }
      // The user's own options must not be dropped.
      await client.end()
      throw serverRefusal(
        `the server refuses the startup options: ${textOf(error)}`,
        'Take options out of the URL, and set them for the role or the database, if a proxy stands in between; ignore_startup_parameters would only drop them. Otherwise correct them.',
      )
    }
  }

  async #open(found: FoundServer): Promise<MeshClient> {
    const { target, answerTimeoutMs } = this.#deps
    const client = new MeshClient({
      ...clientConfig(target, found),
      query_timeout: answerTimeoutMs,
      keepsDateStyle: true,
    })
    // Without a listener an error would end the process.
    client.on('error', () => undefined)
    try {
      await client.connect()
    } catch (error) {
      client.end().catch(() => undefined)
      throw error
    }
    return client
  }

  query(query: Parameters<WatchClient['query']>[0]): ReturnType<WatchClient['query']> {
    const client = this.#client
    if (client === null) return Promise.reject(new Error('not connected'))
    const repeated = this.#isPipelined ? null : this.#repeated?.query(query.text)
    if (repeated) return repeated
    const named = this.#prepared?.named(query) ?? query
    return client.query(named).then((result) => {
      if ('name' in named && query.values.length === 0)
        this.#repeated?.add(query.text, String(named.name))
      return result
    })
  }

  repeat(text: string, finish: QueryEnd): boolean {
    return !this.#isPipelined && this.#repeated?.repeat(text, finish) === true
  }

  /** Call it while no query is under way. A pooler may mix up the answers of a pipeline. */
  setPipelined(isWanted: boolean): boolean {
    const pipeline = isWanted && this.#prepared !== null
    if (pipeline !== this.#isPipelined) Object.assign(this.#client ?? {}, { pipeline })
    return (this.#isPipelined = pipeline)
  }

  async end(): Promise<void> {
    // With a pipeline, `pg` would wait for the answers of a silent server.
    this.setPipelined(false)
    this.#repeated?.tell()
    await this.#client?.end()
  }
}

function preferenceOf(target: ConnectionTarget, at: ServerEndpoint): Partial<FoundServer> {
  const parameters = parametersOf(target)
  if ((parameters['sslmode'] ?? 'prefer') !== 'prefer') return {}
  const endpoint = endpointsOf(parameters).find(
    (other) => other.tls !== null && addressOf(other) === addressOf(at),
  )
  return endpoint === undefined ? {} : { preferred: { endpoint, isUsed: at.tls !== null } }
}

async function loginOf(client: MeshClient, at: ServerEndpoint): Promise<WatchLogin | undefined> {
  try {
    const [database, oid, ...rights] = (await client.ask(LOGIN_QUERY))[0] ?? []
    return database && oid ? { database, oid, key: [addressOf(at), ...rights].join() } : undefined
  } catch (error) {
    // Other products that speak the protocol may lack these functions.
    if (isConnectionLost(error)) throw error
    return undefined
  }
}

interface FailedEndpoint {
  readonly endpoint: ServerEndpoint
  readonly error: unknown
  readonly mayDifferByTls: boolean
  /** The server refused the password, so no other host is tried. */
  readonly endsSearch: boolean
}

function failed(endpoint: ServerEndpoint, error: unknown): FailedEndpoint {
  const code = codeOf(error)
  const mayDifferByTls = code === '28000' || NO_TLS.test(textOf(error))
  return { endpoint, error, mayDifferByTls, endsSearch: code === '28P01' }
}

/** Returns the last error. With several hosts, its message lists the error of each. */
function summaryOf(failures: readonly FailedEndpoint[]): unknown {
  const relevant = failures.filter(({ error }) => !NO_TLS.test(textOf(error)))
  const shown = relevant.length === 0 ? failures : relevant
  const last = shown.at(-1)?.error
  if (new Set(shown.map(({ endpoint }) => addressOf(endpoint))).size < 2) return last
  const message = shown
    .map(({ endpoint, error }) => `${addressOf(endpoint)}: ${textOf(error)}`)
    .join('; ')
  return Object.assign(new Error(message, { cause: last }), { code: codeOf(last) })
}

/** Shuffles the hosts; the endpoints of one host stay together. */
function shuffled(endpoints: readonly ServerEndpoint[], random: () => number): ServerEndpoint[] {
  const turns = new Map(endpoints.map((endpoint) => [addressOf(endpoint), random()]))
  const turnOf = (endpoint: ServerEndpoint): number => turns.get(addressOf(endpoint)) ?? 0
  return endpoints.toSorted((one, other) => turnOf(one) - turnOf(other))
}
