/** Sends a CancelRequest with the connection's backend key. This works through poolers, too. */
import pg from 'pg'
import { keepServerName } from './connection-guard.ts'

interface KeyedClient {
  readonly host: string
  readonly port: number
  readonly ssl: unknown
  readonly sslNegotiation: 'postgres' | 'direct'
  readonly processID: number | null
  readonly secretKey: number | null
}

/** The connection class of `pg`, with methods that its type definitions leave out. */
type CancelConnection = pg.Connection & {
  connect(port: number | string, host?: string): void
  requestSsl(): void
  cancel(processID: number, secretKey: number): void
}

const TIMEOUT_MS = 5_000

/** Returns whether the request was sent. The server closes the connection without a response. */
export async function cancelByKey(client: pg.Client): Promise<boolean> {
  const { host, port, ssl, sslNegotiation, processID, secretKey } = client as unknown as KeyedClient
  if (processID === null || secretKey === null) return false
  const connection = new pg.Connection({
    ssl,
    sslNegotiation,
  } as pg.ConnectionConfig) as CancelConnection
  keepServerName(connection)
  const { promise, resolve } = Promise.withResolvers<boolean>()
  const timer = setTimeout(() => {
    connection.stream.destroy()
  }, TIMEOUT_MS)
  let isSent = false
  const send = (): void => {
    connection.cancel(processID, secretKey)
    isSent = true
  }
  connection.on('error', () => undefined)
  connection.on('end', () => {
    clearTimeout(timer)
    resolve(isSent)
  })
  if (Boolean(ssl)) {
    connection.on('connect', () => {
      if (sslNegotiation !== 'direct') connection.requestSsl()
    })
    connection.on('sslconnect', send)
  } else connection.on('connect', send)
  if (host.startsWith('/')) connection.connect(`${host}/.s.PGSQL.${port}`)
  else connection.connect(port, host)
  return await promise
}
