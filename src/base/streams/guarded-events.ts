/**
 * Contains errors in all listeners of a socket, those of libraries included, and `error` events
 * that nobody listens to. Such an error is reported, and destroys only that socket.
 */
import type { EventEmitter } from 'node:events'
import { Stream } from 'node:stream'
import { reportUnexpected } from '../background.ts'

/** A socket, or a request or response of HTTP. */
type Destroyable = EventEmitter & { destroy(): unknown; readonly socket?: Destroyable | null }

/** Guards the listeners of a socket, also later ones. A second call changes nothing. */
export function guardSocket<Socket extends Destroyable>(socket: Socket): Socket {
  socket.emit = emitGuarded
  return socket
}

function emitGuarded(this: Destroyable, ...args: Parameters<EventEmitter['emit']>): boolean {
  try {
    return (Object.getPrototypeOf(this) as EventEmitter).emit.apply(this, args)
  } catch (error) {
    reportUnexpected(error, () => destroy(this))
    return true
  }
}

/** A request that has been read to its end does not destroy its socket by itself. */
function destroy(stream: Destroyable): void {
  stream.socket?.destroy()
  stream.destroy()
}

/** Guards the listeners of a server, and every socket, request and response that it passes them. */
export function guardServer(server: Pick<EventEmitter, 'emit'>): void {
  const emit = server.emit.bind(server)
  server.emit = (event, ...args: unknown[]) => {
    const passed = args.filter((arg): arg is Destroyable => arg instanceof Stream).map(guardSocket)
    try {
      return emit(event, ...args)
    } catch (error) {
      reportUnexpected(error, () => passed.forEach(destroy))
      return true
    }
  }
}
