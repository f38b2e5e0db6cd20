import { isIP } from 'node:net'
import { isLoopback } from '../../base/net/loopback.ts'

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
