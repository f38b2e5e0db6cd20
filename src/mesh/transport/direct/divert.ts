/**
 * Serves libp2p and direct streams on one port: a connection whose first byte starts a TLS
 * handshake goes to the direct streams. Until that handshake ends, libp2p counts it as a silent
 * inbound connection, so that all limits on those apply to it.
 */
import { Socket } from 'node:net'
import type { MultiaddrConnection } from '@libp2p/interface'
import { TLS_FIRST_BYTE } from './handshake.ts'
import { toError } from '../../../base/errors.ts'
import { guardSocket } from '../../../base/streams/guarded-events.ts'

/**
 * Silence after which the kernel probes a connection, once a second and ten times. Without it, the
 * socket of a client whose host or cable failed would stay open for ever.
 */
const KEEP_ALIVE_MS = 15_000

/** A connection of libp2p's TCP transport, and how it learns what happens to its socket. */
type SocketConnection = MultiaddrConnection & {
  readonly socket: Socket
  onData(bytes: Uint8Array): void
  onTransportClosed(): void
}

/**
 * Upgrades an inbound connection to libp2p, unless it turns out to be a direct one. Call it before
 * the socket has delivered anything. `accept` resolves when it has taken over the socket; otherwise
 * it destroys the socket.
 */
export async function upgradeUnlessDirect(
  connection: MultiaddrConnection,
  upgrade: () => Promise<void>,
  accept: (socket: Socket) => Promise<void>,
): Promise<void> {
  let isDirect = false
  if (isOnSocket(connection)) {
    guardSocket(connection.socket).setKeepAlive(true, KEEP_ALIVE_MS)
    watchFirstByte(connection, async (socket) => {
      await accept(socket)
      isDirect = true
    })
  }
  try {
    await upgrade()
  } catch (error) {
    if (!isDirect) throw error
  }
}

function isOnSocket(connection: MultiaddrConnection): connection is SocketConnection {
  const { socket, onData, onTransportClosed } = connection as Partial<SocketConnection>
  return (
    socket instanceof Socket &&
    typeof onData === 'function' &&
    typeof onTransportClosed === 'function'
  )
}

function watchFirstByte(
  connection: SocketConnection,
  accept: (socket: Socket) => Promise<void>,
): void {
  const { socket } = connection
  socket.removeAllListeners('data')
  socket.once('data', (first: Buffer) => {
    if (first[0] !== TLS_FIRST_BYTE) {
      socket.on('data', (bytes) => connection.onData(bytes))
      connection.onData(first)
      return
    }
    socket.pause()
    socket.unshift(first)
    accept(socket).then(
      () => {
        // For libp2p the connection has ended, and with it the timeout that libp2p set.
        socket.setTimeout(0)
        connection.onTransportClosed()
      },
      (error: unknown) => connection.abort(toError(error)),
    )
  })
}
