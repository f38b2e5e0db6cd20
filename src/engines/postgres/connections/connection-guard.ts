/** Enforces the parameters of TLS and of the login that `pg` does not know, on its connections. */
import type { Duplex } from 'node:stream'
import { TLSSocket } from 'node:tls'
import type pg from 'pg'
import { textOf } from '../server-error.ts'
import type { ConnectionParameters } from '../target/connection-uri.ts'
import { type Login, loginRefusal, serverRefusal } from '../target/login-rules.ts'
import { guardSocket } from '../../../base/streams/guarded-events.ts'

/** The connection class of `pg`, with methods that its type definitions leave out. */
type Connection = pg.Connection & {
  upgradeToSSL(host: string, onError: unknown): void
  attachListeners(stream: Duplex): void
}

const ALPN = 'postgresql'
const WRONG_SERVER = 'Check that the URL leads to the right server.'

/**
 * Leaves the server name (SNI) to the endpoint's TLS options. `pg` overrides it with the host,
 * unless that is an address. The address given here is never dialled or checked.
 */
export function keepServerName(connection: pg.Connection): void {
  const own = connection as Connection
  const upgrade = own.upgradeToSSL.bind(own)
  own.upgradeToSSL = (_, onError) => {
    upgrade('0.0.0.0', onError)
  }
}

/**
 * Ends a login that the parameters forbid. Call it before connecting: these listeners then run
 * before those of `pg`, and the socket is closed before a password can be written to it.
 */
export function guardLogin(connection: pg.Connection, parameters: ConnectionParameters): void {
  let state: 'new' | 'scram' | 'answered' = 'new'
  const refuse = (error: Error): void => {
    connection.emit('error', error)
    connection.stream.destroy()
  }
  const begin = (login: Login, offersBinding = false): void => {
    state = login === 'scram-sha-256' ? 'scram' : 'answered'
    const { stream } = connection
    const isTls = stream instanceof TLSSocket
    const refusal = loginRefusal(parameters, login, isTls && offersBinding)
    if (refusal !== null) refuse(refusal)
    else if (isTls && parameters['sslnegotiation'] === 'direct' && stream.alpnProtocol !== ALPN)
      refuse(serverRefusal('the server accepts direct TLS, but not for PostgreSQL', WRONG_SERVER))
  }
  const end = (): void => {
    if (state === 'new') begin('none')
    else if (state === 'scram')
      refuse(serverRefusal('the server has not proved that it knows the password', WRONG_SERVER))
  }
  connection.on('authenticationCleartextPassword', () => {
    begin('password')
  })
  connection.on('authenticationMD5Password', () => {
    begin('md5')
  })
  connection.on('authenticationSASL', ({ mechanisms }: { readonly mechanisms: string[] }) => {
    if (mechanisms.some((name) => name.startsWith('SCRAM-SHA-256')))
      begin('scram-sha-256', mechanisms.includes('SCRAM-SHA-256-PLUS'))
    else refuse(unservedLogin(mechanisms.join(', ')))
  })
  // `pg` checks the server's proof in this message, and fails the login if it is wrong.
  connection.on('authenticationSASLFinal', () => {
    if (state === 'scram') state = 'answered'
  })
  connection.on('authenticationOk', end)
  connection.once('readyForQuery', end)
  catchUnreadableLogin(connection as Connection, refuse)
}

function unservedLogin(method: string): Error {
  return serverRefusal(
    `the server asks for a login that a node cannot make (${method})`,
    "Set scram-sha-256 for this role and the node's address in pg_hba.conf. The node's own role may also use cert.",
  )
}

/**
 * The parser of `pg` throws at a login by GSSAPI or SSPI, which gets an explanation here, and at
 * any later message that is malformed, which ends the connection.
 */
function catchUnreadableLogin(connection: Connection, refuse: (error: Error) => void): void {
  const attach = connection.attachListeners.bind(connection)
  connection.attachListeners = (stream) => {
    attach(guardSocket(stream))
    const parse = stream.listeners('data').at(-1) as (chunk: Buffer) => void
    const parseLogin = (chunk: Buffer): void => {
      try {
        parse(chunk)
      } catch (error) {
        refuse(unservedLogin(textOf(error)))
      }
    }
    stream.off('data', parse).on('data', parseLogin)
    connection.once('readyForQuery', () => stream.off('data', parseLogin).on('data', parse))
  }
}
