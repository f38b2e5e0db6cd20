import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { isIPv6 } from 'node:net'
import { lookup } from 'node:dns/promises'

/**
 * The address of this host from which it reaches another one, as the routing table has it. Nothing
 * is sent. Returns null without a route or an address of the name.
 */
export async function ownAddressTowards(host: string, port: number): Promise<string | null> {
  let socket: ReturnType<typeof createSocket> | null = null
  try {
    const { address } = await lookup(host)
    socket = createSocket(isIPv6(address) ? 'udp6' : 'udp4')
    socket.connect(port, address)
    await once(socket, 'connect')
    return socket.address().address
  } catch {
    // The dial that follows tells what is wrong.
    return null
  } finally {
    socket?.close()
  }
}
