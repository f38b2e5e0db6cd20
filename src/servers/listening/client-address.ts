import { BlockList, isIPv6 } from 'node:net'

const loopback = new BlockList()
loopback.addSubnet('127.0.0.0', 8, 'ipv4')
loopback.addAddress('::1', 'ipv6')

export function isLoopback(address: string): boolean {
  return loopback.check(address, isIPv6(address) ? 'ipv6' : 'ipv4')
}

/**
 * Maps an address to the client that limits apply to. IPv6 clients usually own a whole /64 network,
 * so its addresses share their limits.
 */
export function sourceOf(remoteAddress: string): string {
  const [address = ''] = remoteAddress.replace(/^::ffff:(?=\d+\.)/i, '').split('%')
  if (!isIPv6(address) || isLoopback(address)) return address
  const [head = [], tail = []] = address
    .split('::')
    .map((half) => half.split(':').filter((group) => group !== ''))
  const zeros = Array.from({ length: Math.max(0, 8 - head.length - tail.length) }, () => '0')
  return `${[...head, ...zeros, ...tail].slice(0, 4).join(':')}::/64`
}
