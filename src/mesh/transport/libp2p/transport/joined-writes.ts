/**
 * Joins everything that one turn of the event loop writes to a socket into one system call.
 * libp2p's TCP transport makes a call for each piece, several for a small message under Noise and
 * yamux. Joining them more than doubles the small messages that a connection carries.
 *
 * The first write of a turn corks the socket and `setImmediate` uncorks it. That runs right after
 * the callbacks of the poll phase, when everything that they caused, also through microtasks, has
 * been written. `process.nextTick` would run before those microtasks.
 */
import { Socket } from 'node:net'
import type { MultiaddrConnection } from '@libp2p/interface'

/**
 * Bytes in a corked socket that are sent within the turn: enough to pay for a system call, so that
 * the remote side can start on them. This is two thirds of what a query stream joins into a send.
 */
const corkedBytesMax = 4 << 10
/** Messages up to this size cost less to copy into one piece than to hand over in several. */
const copiedBytesMax = 16 << 10

/** Leaves connections that do not use a `net.Socket` as they are. */
export function joinWrites(connection: MultiaddrConnection): MultiaddrConnection {
  const { socket } = connection as MultiaddrConnection & { readonly socket?: unknown }
  if (!(socket instanceof Socket)) return connection
  corkTurns(socket)
  const send = connection.send.bind(connection)
  connection.send = (data) =>
    send(data instanceof Uint8Array || data.byteLength > copiedBytesMax ? data : data.subarray())
  return connection
}

function corkTurns(socket: Socket): void {
  const write = socket.write.bind(socket) as Socket['write']
  let corked = false
  const uncork = (): void => {
    corked = false
    socket.uncork()
  }
  socket.write = ((...args: Parameters<Socket['write']>) => {
    if (!corked && !socket.destroyed) {
      corked = true
      socket.cork()
      setImmediate(uncork)
    }
    const writable = write(...args)
    if (corked && socket.writableLength >= corkedBytesMax) {
      socket.uncork()
      socket.cork()
    }
    return writable
  }) as Socket['write']
}
