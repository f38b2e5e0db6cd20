/** One interface over the three kinds of client: the PostgreSQL port, the library and HTTP. */
import pg from 'pg'
import type { Client } from '../../../src/index.ts'
import { collect } from '../../../test/support/collect.ts'
import { DATABASE } from '../takeover/voting-hosts.ts'
import type { LoopbackSite } from './site.ts'

export type Kind = 'port' | 'library' | 'http'
export type Rows = ReadonlyArray<Record<string, unknown>>
export type Send = (sql: string) => Promise<Rows>

/** The timeout of a statement that is not meant to time out. */
export const TIMEOUT_MS = 30_000
/** A node that has not answered by then has missed its own timeout. */
const GIVE_UP_MS = 100_000

/** The state of the current change, which its client and its connection share. */
export interface Progress {
  /** The timeout of a single statement that writes. */
  timeoutMs: number
  commit: 'unsent' | 'sent' | 'acknowledged'
}

export interface Connection {
  /** Sends a statement that changes no row. */
  readonly read: Send
  /** Sends a statement that commits by itself. */
  readonly write: Send
  transaction(isSerializable: boolean, work: (send: Send) => Promise<void>): Promise<void>
  /** Rolls back and releases all locks after an error. Returns false if it had to close instead. */
  recover(): Promise<boolean>
  close(): Promise<void>
}

export function connect(
  kind: Kind,
  site: LoopbackSite,
  host: number,
  progress: Progress,
): Promise<Connection> {
  if (kind === 'port') return connectToPort(site.portsOf(host).postgres, progress)
  const client = site.node(host).running
  if (client === null)
    return Promise.reject(Object.assign(new Error('the node is down'), { code: 'ERR_NO_NODE' }))
  return Promise.resolve(
    kind === 'library'
      ? overLibrary(client, progress)
      : overHttp(site.portsOf(host).http, progress),
  )
}

async function committing(progress: Progress, commit: () => Promise<Rows>): Promise<Rows> {
  progress.commit = 'sent'
  const rows = await commit()
  progress.commit = 'acknowledged'
  return rows
}

async function connectToPort(port: number, progress: Progress): Promise<Connection> {
  const client = new pg.Client({
    ...{ host: '127.0.0.1', port, database: DATABASE, user: 'lab' },
    ...{ query_timeout: GIVE_UP_MS, connectionTimeoutMillis: GIVE_UP_MS },
  })
  // The next statement fails, too.
  client.on('error', () => undefined)
  await client.connect()
  const send: Send = async (sql) => (await client.query<Record<string, unknown>>(sql)).rows
  let currentMs: number | null = null
  const setTimeoutTo = async (timeoutMs: number): Promise<void> => {
    if (timeoutMs !== currentMs) await send(`SET statement_timeout = ${timeoutMs}`)
    currentMs = timeoutMs
  }
  return {
    read: async (sql) => {
      await setTimeoutTo(TIMEOUT_MS)
      return await send(sql)
    },
    write: async (sql) => {
      await setTimeoutTo(progress.timeoutMs)
      return await committing(progress, () => send(sql))
    },
    transaction: async (isSerializable, work) => {
      await setTimeoutTo(TIMEOUT_MS)
      await send(isSerializable ? 'BEGIN ISOLATION LEVEL SERIALIZABLE' : 'BEGIN')
      await work(send)
      await committing(progress, () => send('COMMIT'))
    },
    recover: async () => {
      const reset = async (): Promise<void> => {
        await send('ROLLBACK')
        await setTimeoutTo(TIMEOUT_MS)
        await send('SELECT pg_advisory_unlock_all()')
      }
      const [{ status }] = await Promise.allSettled([reset()])
      if (status === 'rejected') await client.end()
      return status === 'fulfilled'
    },
    close: () => client.end(),
  }
}

function overLibrary(client: Client, progress: Progress): Connection {
  const send = async (sql: string, timeoutMs: number): Promise<Rows> =>
    await collect((await client.query(sql, { database: DATABASE, timeoutMs })).rows())
  return {
    read: (sql) => send(sql, TIMEOUT_MS),
    write: (sql) => committing(progress, () => send(sql, progress.timeoutMs)),
    transaction: async (isSerializable, work) => {
      await client.transaction(
        DATABASE,
        async (transaction) => {
          await work(async (sql) => await collect((await transaction.query(sql)).rows()))
          progress.commit = 'sent'
        },
        { timeoutMs: GIVE_UP_MS, ...(isSerializable ? { isolation: 'serializable' } : {}) },
      )
      progress.commit = 'acknowledged'
    },
    // The client belongs to the node, and is another one after a restart.
    recover: () => Promise.resolve(false),
    close: () => Promise.resolve(),
  }
}

interface Problem {
  readonly code: string
  readonly detail: string
}

function overHttp(port: number, progress: Progress): Connection {
  const send = async (sql: string, timeoutMs: number): Promise<Rows> => {
    const response = await fetch(`http://127.0.0.1:${port}/api/v1/query`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ database: DATABASE, sql, timeoutMs }),
      signal: AbortSignal.timeout(GIVE_UP_MS),
    })
    const body = (await response.json()) as Partial<Problem> & { rows: Rows; error?: Problem }
    // An error after the first rows is a field of a response with status 200.
    const problem = response.ok ? body.error : body
    if (problem !== undefined)
      throw Object.assign(new Error(problem.detail), { code: problem.code })
    return body.rows
  }
  return {
    read: (sql) => send(sql, TIMEOUT_MS),
    write: (sql) => committing(progress, () => send(sql, progress.timeoutMs)),
    transaction: () => Promise.reject(new Error('HTTP has no transactions')),
    recover: () => Promise.resolve(false),
    close: () => Promise.resolve(),
  }
}
