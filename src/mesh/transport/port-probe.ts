/**
 * Opens and closes a TCP connection, to tell a stopped process from a hung one and from an
 * unreachable host.
 */
import { multiaddr } from '@multiformats/multiaddr'
import { connectOnce, type ConnectOutcome } from '../../base/streams/connect-once.ts'

/** Checks whether anything listens at a TCP address. */
export type PortProbe = (
  multiaddrs: readonly string[],
  timeoutMs: number,
) => Promise<ConnectOutcome>

/** Tries the first usable address. Returns null without one. */
export const probePort: PortProbe = async (multiaddrs, timeoutMs) => {
  for (const text of multiaddrs) {
    const target = targetOf(text)
    if (target !== null) return await connectOnce(target, timeoutMs, true)
  }
  return null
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
