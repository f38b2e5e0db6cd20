/**
 * Sockets that read into one buffer for all connections. Node.js otherwise allocates 64 KiB for
 * each read, which costs a proxy of small messages a fifth of its processor time.
 */
import { Socket, type SocketConstructorOpts } from 'node:net'
import { guardSocket } from './guarded-events.ts'

/** The shared buffer, of the size that Node.js itself reads at once. */
const readBuffer = Buffer.allocUnsafeSlow(64 << 10)

/** Creates a socket to connect with, which behaves like any other. */
export function directSocket(): Socket {
  return open({})
}

/** The undocumented field of a socket that holds its native connection. */
interface WithHandle {
  _handle?: object | null
}

/**
 * Returns a socket for a connection that a server has just accepted, in place of the server's own.
 * Call it before anything else has used the socket.
 */
export function readDirectly(accepted: Socket): Socket {
  const former = accepted as unknown as WithHandle
  const handle = former._handle
  // Without the handle, which Node.js does not document, the connection works as it is.
  if (handle === undefined || handle === null) return accepted
  const socket = open({ handle } as SocketConstructorOpts)
  former._handle = null
  // The server counts the connections that it has accepted.
  socket.once('close', () => accepted.destroy())
  return socket
}

function open(options: SocketConstructorOpts): Socket {
  const socket: Socket = new Socket({
    ...options,
    onread: {
      buffer: readBuffer,
      callback: (bytes: number) => {
        const chunk = Buffer.from(readBuffer.subarray(0, bytes))
        // Emit directly while the socket flows: `push` does the same, but more slowly.
        if (socket.readableFlowing !== true || socket.readableLength > 0) return socket.push(chunk)
        socket.emit('data', chunk)
        return true
      },
    },
  })
  return guardSocket(socket)
}
