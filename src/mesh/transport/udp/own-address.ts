import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { isIPv6 } from 'node:net'
import { lookup } from 'node:dns/promises'

/**
 * Returns the local address that the routing table chooses for a remote host. Nothing is sent.
 * Returns null if there is no route or the name does not resolve.
 */
export async function ownAddressTowards(
  host: string,
  port: number,
  family: 0 | 4 | 6 = 0,
): Promise<string | null> {
  let socket: ReturnType<typeof createSocket> | null = null
  try {
    const { address } = await lookup(host, { family })
    socket = createSocket(isIPv6(address) ? 'udp6' : 'udp4')
    socket.connect(port, address)
    await once(socket, 'connect')
    return socket.address().address
  } catch {
    // The dial that follows reports the error.
    return null
  } finally {
    socket?.close()
  }
}

/**
 * Asks the system whether a socket can listen on an IP address. The list of interfaces omits those
 * without a carrier, and includes IPv6 addresses that are not usable yet.
 */
export async function isOwnAddress(host: string): Promise<boolean> {
  const socket = createSocket(isIPv6(host) ? 'udp6' : 'udp4')
  try {
    await once(socket.bind({ address: host, port: 0, exclusive: true }), 'listening')
    return true
  } catch (error) {
    // Other errors say nothing about the address, and the listener reports them.
    return (error as NodeJS.ErrnoException).code !== 'EADDRNOTAVAIL'
  } finally {
    socket.close()
  }
}
