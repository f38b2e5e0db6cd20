/**
 * Opens and closes a TCP connection, to tell a stopped process from a hung one and from an
 * unreachable host.
 */
import { createConnection } from 'node:net'
import { multiaddr } from '@multiformats/multiaddr'
import type { PortProbe } from './port-probe.ts'

type Outcome = Awaited<ReturnType<PortProbe>>

/** Tries the first usable address: a node listens on one port. */
export const probePort: PortProbe = async (multiaddrs, timeoutMs) => {
  for (const text of multiaddrs) {
    const target = targetOf(text)
    if (target !== null) return await connectOnce(target, timeoutMs, true)
  }
  return null
}

/**
 * Connects to a port or a local socket, and disconnects. Null for an error of this host.
 * @param resets closes an open TCP connection at once, even if the other process hangs
 */
export function connectOnce(
  target: { readonly host: string; readonly port: number } | { readonly path: string },
  timeoutMs: number,
  resets = false,
): Promise<Outcome> {
  return new Promise((resolve) => {
    const socket = createConnection({ ...target, timeout: timeoutMs })
    const end = (outcome: Outcome): void => {
      // A connection in progress would delay a reset.
      if (outcome === 'open' && resets) socket.resetAndDestroy()
      else socket.destroy()
      resolve(outcome)
    }
    socket.once('connect', () => end('open'))
    socket.once('timeout', () => end('silent'))
    socket.once('error', (error: NodeJS.ErrnoException) => end(outcomeOf(error.code)))
  })
}

function outcomeOf(code: string | undefined): Outcome {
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

function targetOf(text: string): { readonly host: string; readonly port: number } | null {
  try {
    const [host, transport] = multiaddr(text).getComponents()
    const port = Number(transport?.value)
    if (
      host?.value === undefined ||
      !/^ip[46]$/.test(host.name) ||
      transport?.name !== 'tcp' ||
      !(port > 0 && port < 65_536)
    )
      return null
    return { host: host.value, port }
  } catch {
    // A member may announce anything, also addresses that do not parse.
    return null
  }
}
