import { BlockList, isIP } from 'node:net'

const loopback = new BlockList()
loopback.addSubnet('127.0.0.0', 8, 'ipv4')
loopback.addAddress('::1', 'ipv6')

export function isLoopback(address: string): boolean {
  // `isIPv6` would compile its large pattern for an IPv4 address too, which slows a node's start.
  return loopback.check(address, isIP(address) === 6 ? 'ipv6' : 'ipv4')
}
