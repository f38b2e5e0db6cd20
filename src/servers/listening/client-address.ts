import { BlockList, isIP } from 'node:net'

const loopback = new BlockList()
loopback.addSubnet('127.0.0.0', 8, 'ipv4')
loopback.addAddress('::1', 'ipv6')

export function isLoopback(address: string): boolean {
  // `isIPv6` would compile its large pattern for an IPv4 address too, which slows a node's start.
  return loopback.check(address, isIP(address) === 6 ? 'ipv6' : 'ipv4')
}

/**
 * Maps an address to the client that limits apply to. IPv6 clients usually own a whole /64 network,
 * so its addresses share their limits.
 */
export function sourceOf(remoteAddress: string): string {
  const [address = ''] = remoteAddress.replace(/^::ffff:(?=\d+\.)/i, '').split('%')
  if (isIP(address) !== 6 || isLoopback(address)) return address
  const [head = [], tail = []] = address
    .split('::')
    .map((half) => half.split(':').filter((group) => group !== ''))
  const zeros = Array.from({ length: Math.max(0, 8 - head.length - tail.length) }, () => '0')
  return `${[...head, ...zeros, ...tail].slice(0, 4).join(':')}::/64`
}
