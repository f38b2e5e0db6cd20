/**
 * Lets a node listen on all addresses where a sandbox hides the network interfaces. libp2p and
 * Fastify call `os.networkInterfaces()` for such a listener, and have no option to do without.
 */
import os from 'node:os'

type Interfaces = ReturnType<typeof os.networkInterfaces>

const link = { mac: '00:00:00:00:00:00', internal: true }
const LOOPBACK: Interfaces = {
  lo: [
    { ...link, family: 'IPv4', address: '127.0.0.1', netmask: '255.0.0.0', cidr: '127.0.0.1/8' },
    {
      ...link,
      family: 'IPv6',
      address: '::1',
      netmask: 'ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff',
      cidr: '::1/128',
      scopeid: 0,
    },
  ],
}

/** Makes a failing or empty `os.networkInterfaces()` list loopback. Leaves a working one alone. */
export function tolerateHiddenInterfaces(): void {
  const list = os.networkInterfaces
  if (listed(list) === null) os.networkInterfaces = () => listed(list) ?? LOOPBACK
}

function listed(list: () => Interfaces): Interfaces | null {
  try {
    const interfaces = list()
    return Object.keys(interfaces).length > 0 ? interfaces : null
  } catch {
    return null
  }
}
