/** A PostgreSQL client that writes one row after another. It never sends a write again. */
import { setTimeout as delay } from 'node:timers/promises'
import pg from 'pg'
import { type Failure, idAt, type WriteEvent } from '../postgres/events.ts'

export interface PortClientSettings {
  readonly name: string
  /** Last digit of its ids, so that no two clients use the same. */
  readonly digit: number
  /** URLs of nodes. It connects to the first that answers, as libpq does with a list of hosts. */
  readonly urls: readonly string[]
  readonly writesPerSecond: number
}

const timeoutMs = 15_000
/** The node says with this code that nothing was committed. */
const NOT_COMMITTED = '40001'

/** Writes until the signal aborts, and resolves with the outcome of each write. */
export async function runPortClient(
  { name, digit, urls, writesPerSecond }: PortClientSettings,
  signal: AbortSignal,
): Promise<WriteEvent[]> {
  const writes: WriteEvent[] = []
  const open = new Set<pg.Client>()
  while (!signal.aborted) {
    const startedMs = Date.now()
    const id = idAt(startedMs, digit)
    let failure: Failure | null = null
    try {
      const [connection = await connectFirst(urls, open)] = open
      await connection.query('INSERT INTO log VALUES ($1, $2)', [id, name])
    } catch (error) {
      const { code = 'closed', message } = error as { code?: string; message: string }
      failure = { code, message, isUnstarted: code === NOT_COMMITTED }
    }
    const endedMs = Date.now()
    writes.push({ kind: 'write', client: name, id, startedMs, endedMs, failure, ranOn: null })
    await delay(1000 / writesPerSecond)
  }
  await Promise.all([...open].map((connection) => connection.end()))
  return writes
}

/** The connection stays in `open` for as long as it lasts. */
async function connectFirst(urls: readonly string[], open: Set<pg.Client>): Promise<pg.Client> {
  let lastError: unknown
  for (const connectionString of urls) {
    const connection = new pg.Client({
      connectionString,
      connectionTimeoutMillis: timeoutMs,
      query_timeout: timeoutMs,
    })
    connection.on('error', () => open.delete(connection))
    try {
      await connection.connect()
      open.add(connection)
      return connection
    } catch (error) {
      lastError = error
    }
  }
  throw lastError
}
