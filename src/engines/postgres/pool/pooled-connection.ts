/** Opens, resets and closes one connection of a pool. */
import type { Socket } from 'node:net'
import type pg from 'pg'
import { background, guarded } from '../../../base/background.ts'
import { endsWithReady } from '../../../postgres-protocol/wire/message-fields.ts'
import { cancelledError } from '../../engine-errors.ts'
import { codeOf } from '../error-fields.ts'
import type { MeshClient } from '../connections/mesh-client.ts'
import { cut, type RunClient } from '../connections/query-run.ts'
import type { RoleLogin } from '../connections/role-login.ts'
import {
  HAS_FORMATS,
  INTERRUPTED,
  INTERRUPTIONS_MAX,
  NO_TIMEOUT,
  SESSION_USER_OID,
} from '../connections/session-check.ts'
import type { LinkState } from '../links/server-link.ts'
import { ServerSession } from '../connections/server-session.ts'
import type { Slot } from './core/connection-queue.ts'
import { STARTED_US } from '../server-reading.ts'
import { sharesSessions } from './pooler-mode.ts'
import type { Occupant } from './server-budget.ts'

/** Timeout for the pool's own queries, such as the first on a new connection. */
const ANSWER_TIMEOUT_MS = 5_000
/** A statement without a client is cancelled this often, and its connection cut at last. */
const CANCEL_MS = 1_000
const ABANDONED_MS = 600_000
/** The first query may run as a client's role, with a timeout and no right to `pg_roles`. */
const FIRST_QUERY = `${NO_TIMEOUT}; SELECT pg_catalog.pg_backend_pid(), ${HAS_FORMATS},
  ${SESSION_USER_OID}, pg_catalog.current_database()`
/** A file's folder is named by its database's OID, and needs no right to `pg_database`. */
const SOME_FILE = "pg_catalog.pg_relation_filepath('pg_catalog.pg_class')"
const DENIED = '42501'

interface OpenConnection extends RunClient {
  readonly client: MeshClient
  readonly session: ServerSession
  /** The connection has its own server session (no pooler), whose process is `backendPid`. */
  readonly isDirect: boolean
  /** When its server started; null if it was not asked. */
  readonly startedUs: number | null
  /** Identifies the client's role that it is logged in as; null for the role of the URL. */
  readonly roleId: string | null
  readonly database: { readonly name: string; readonly oid: string }
  /** Settings that the server has reported, as they are now. */
  readonly reported: Map<string, string>
  /** Whether the session prints values in the node's formats, by its login or by default. */
  readonly showsFormats: boolean
}

export interface PooledConnection extends OpenConnection, Occupant {
  readonly slot: Slot
  readonly user: string
  /** Identifies the defaults that its login got; null if they are not known. */
  readonly defaults: string | null
  /** The `ServerDefaults.epoch` of its login. */
  readonly defaultsEpoch: number
  /** Its login has set the node's formats, without which it serves only sessions. */
  readonly hasFormats: boolean
  /** Whether a query of the mesh has run on it. */
  isUsed: boolean
  /** Interrupts the read that runs on the connection; null if there is none. */
  interrupt: (() => void) | null
  /** State that client sessions have left; null if none has used it since the last reset. */
  linkState: LinkState | null
}

/** @throws the server's or the network's error; MeshError if a role is refused */
export async function logIn(
  client: MeshClient,
  role: RoleLogin | undefined,
  asksStart: boolean,
  signal?: AbortSignal,
): Promise<OpenConnection> {
  const reported = new Map<string, string>()
  client.connection.on(
    'parameterStatus',
    (status: { readonly parameterName: string; readonly parameterValue: string }) =>
      reported.set(status.parameterName, status.parameterValue),
  )
  try {
    await (role === undefined ? client.connectChecked() : client.connectAs(role))
    const askWith = (file: string): Promise<readonly string[][]> =>
      insist<string[]>(client, `${FIRST_QUERY}, ${file}, ${asksStart ? STARTED_US : 0}`, signal)
    const [first = []] = await askWith(SOME_FILE).catch((error: unknown) => {
      if (codeOf(error) !== DENIED) throw error
      return askWith('NULL')
    })
    const [pid, showsFormats, roleId, name = '', file, startedUs] = first
    // A pooler reports a process ID of its own.
    const isDirect = Number(pid) === client.processID
    client.isPooled = !isDirect
    client.isShared = !isDirect && (await sharesSessions(client, insist))
    return {
      client,
      session: new ServerSession(client, isDirect),
      backendPid: Number(pid),
      isDirect,
      startedUs: asksStart ? Number(startedUs) : null,
      roleId: role === undefined ? null : `${roleId} ${role.user}`,
      database: { name, oid: file?.split('/').at(-2) ?? '' },
      reported,
      showsFormats: showsFormats === 't',
    }
  } catch (error) {
    cut(client)
    throw error
  }
}

/**
 * Runs a query. Cuts the connection on a timeout or an abort, so that nobody waits for a silent
 * server.
 */
export async function ask<Row extends unknown[]>(
  client: pg.ClientBase,
  text: string,
  signal?: AbortSignal,
): Promise<readonly Row[]> {
  const { promise: silence, reject } = Promise.withResolvers<never>()
  const giveUp = (error: Error): void => {
    cut(client)
    reject(error)
  }
  const timer = setTimeout(() => {
    giveUp(new Error(`no answer within ${ANSWER_TIMEOUT_MS} ms`))
  }, ANSWER_TIMEOUT_MS)
  const onAbort = (): void => giveUp(cancelledError())
  if (signal?.aborted === true) onAbort()
  signal?.addEventListener('abort', onAbort, { once: true })
  const asking = client.query<Row>({ text, rowMode: 'array' })
  const results = await Promise.race([asking, silence]).finally(() => {
    clearTimeout(timer)
    signal?.removeEventListener('abort', onAbort)
  })
  // Several statements have a result each.
  return [results].flat().at(-1)?.rows ?? []
}

/** Like `ask`, but repeats the query if a timeout of the session's role interrupts it. */
export async function insist<Row extends unknown[]>(
  client: pg.ClientBase,
  text: string,
  signal?: AbortSignal,
): Promise<readonly Row[]> {
  for (let repeats = 0; ; repeats++)
    try {
      return await ask<Row>(client, text, signal)
    } catch (error) {
      if (repeats === INTERRUPTIONS_MAX || !INTERRUPTED.has(codeOf(error))) throw error
    }
}

export async function discardAll(on: PooledConnection, signal?: AbortSignal): Promise<void> {
  const { client, session, hasFormats } = on
  await insist(client, 'DISCARD ALL', signal)
  if (hasFormats && client.isPooled)
    await insist(client, `SET DateStyle = '${client.dateStyle}'`, signal)
  session.handleDiscarded()
  on.linkState = null
}

/** Resolves when the server has closed its side, which it does as its process ends. */
export async function logOut({ client }: PooledConnection): Promise<void> {
  const timer = setTimeout(() => cut(client), ANSWER_TIMEOUT_MS)
  await client.end().finally(() => clearTimeout(timer))
}

/**
 * Closes a connection and cancels its statement, which would not notice a closed socket. A server
 * that goes on to further batches is cut off, or it would commit a pipeline that nobody awaits.
 */
export async function abandon(
  on: PooledConnection,
  isBusy: boolean,
  cancel: () => Promise<unknown>,
): Promise<void> {
  const ask = guarded(() => background(cancel()))
  let answers = 0
  const socket: Socket = on.session.handOver({
    handleData: (chunk) => {
      if (!endsWithReady(chunk) || ++answers !== 2) return
      socket.destroy()
      ask()
    },
  })
  if (socket.destroyed) return
  const timers = [setInterval(ask, CANCEL_MS), setTimeout(() => socket.destroy(), ABANDONED_MS)]
  if (isBusy) ask()
  await new Promise((resolve) => socket.once('close', resolve).resume().end())
  timers.forEach(clearTimeout)
}
