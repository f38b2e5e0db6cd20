/** Checks whether anything listens at an address, by connecting and disconnecting. */
import { createConnection } from 'node:net'

/**
 * `open`: the host accepts the connection, also for a hung process. `refused`: nothing listens.
 * `silent`: no answer in time. Null: this host could not try.
 */
export type ConnectOutcome = 'open' | 'refused' | 'silent' | null

/**
 * Connects to a port or a local socket, and disconnects.
 * @param resets closes an open TCP connection at once, even if the other process hangs
 */
export function connectOnce(
  target: { readonly host: string; readonly port: number } | { readonly path: string },
  timeoutMs: number,
  resets = false,
): Promise<ConnectOutcome> {
  return new Promise((resolve) => {
    const socket = createConnection({ ...target, timeout: timeoutMs })
    const end = (outcome: ConnectOutcome): void => {
      // A connection in progress would delay a reset.
      if (outcome === 'open' && resets) socket.resetAndDestroy()
      else socket.destroy()
      resolve(outcome)
    }
    socket.once('connect', () => end('open'))
    // A busy process runs its timers before it reads the answer that has long been there.
    socket.once('timeout', () => setImmediate(end, 'silent'))
    socket.once('error', (error: NodeJS.ErrnoException) => end(outcomeOf(error.code)))
  })
}

function outcomeOf(code: string | undefined): ConnectOutcome {
  switch (code) {
    case 'ECONNREFUSED':
    case 'ECONNRESET':
      return 'refused'
    case 'ETIMEDOUT':
    case 'EHOSTUNREACH':
    case 'EHOSTDOWN':
    case 'ENETUNREACH':
      return 'silent'
    default:
      return null
  }
}
