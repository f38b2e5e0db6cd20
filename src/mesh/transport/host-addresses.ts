/** The IP addresses of this host, and those that a listener on every address announces. */
import { BlockList, isIP } from 'node:net'
import { networkInterfaces } from 'node:os'

export interface HostAddress {
  /** Name of the interface. */
  readonly link: string
  readonly host: string
  /** Length of the subnet's prefix, if the system reports it. */
  readonly prefixBits?: number
}

/** Most addresses that a member record holds. */
const ANNOUNCED_MAX = 8
/** Interfaces of container runtimes and hypervisors, which other hosts rarely reach. */
const virtualLink = /^(?:docker|br-|veth|virbr|cni|podman|lx[cd]br|flannel|kube-|vmnet|vboxnet)/
const linkLocal = /^(?:169\.254\.|fe80:)/

export function isLoopback(host: string): boolean {
  return host === 'localhost' || host === '::1' || /^127\.\d+\.\d+\.\d+$/.test(host)
}

export function isWildcard(host: string): boolean {
  return host === '0.0.0.0' || host === '::'
}

/** The addresses of the interfaces that are up; none where a sandbox forbids listing them. */
export function hostAddresses(): HostAddress[] {
  try {
    return Object.entries(networkInterfaces()).flatMap(([link, addresses = []]) =>
      addresses.map(({ address, cidr }) => ({
        link,
        host: address,
        ...(cidr ? { prefixBits: Number(cidr.split('/')[1]) } : {}),
      })),
    )
  } catch {
    // Peers then take this node's address from its connections and datagrams.
    return []
  }
}

/** Whether other hosts can reach this one by IPv6 alone. */
function isIpv6Only(addresses: readonly HostAddress[]): boolean {
  const outside = addresses.filter(
    ({ link, host }) => !isLoopback(host) && !linkLocal.test(host) && !virtualLink.test(link),
  )
  return outside.length > 0 && outside.every(({ host }) => isIP(host) === 6)
}

/** Whether an IP address is one of these, however it is spelt. */
export function isAmong(address: string, addresses: readonly HostAddress[]): boolean {
  const familyOf = (host: string): 'ipv4' | 'ipv6' => (isIP(host) === 6 ? 'ipv6' : 'ipv4')
  const list = new BlockList()
  for (const { host } of addresses) list.addAddress(host, familyOf(host))
  return list.check(address, familyOf(address))
}

/**
 * Returns why other hosts would come by IPv6, and so miss a listener on `0.0.0.0`; otherwise null.
 * @param advertised the host in `--advertise`
 */
export function reasonForIpv6(
  advertised: string | undefined,
  addresses: readonly HostAddress[],
): string | null {
  if (advertised !== undefined && isIP(advertised) === 6 && isAmong(advertised, addresses))
    return `this node advertises the IPv6 address ${advertised}`
  return isIpv6Only(addresses) ? 'this host has only IPv6 addresses' : null
}

/**
 * The hosts that a listener on `0.0.0.0` or `::` announces, the most promising first. Loopback
 * comes last, and shows peers that the node listens on every address.
 * @param preferred the address that is known to reach other members
 */
export function announcedHosts(
  wildcard: string,
  addresses: readonly HostAddress[],
  preferred: string | null,
): string[] {
  const family = isIP(wildcard)
  const rank = ({ link, host }: HostAddress): number =>
    host === preferred ? 0 : 1 + (virtualLink.test(link) ? 2 : 0) + (isIP(host) === family ? 0 : 1)
  const outside = addresses
    .filter(({ host }) => !isLoopback(host) && !linkLocal.test(host))
    .filter(({ host }) => family === 6 || isIP(host) === 4)
    .sort((one, other) => rank(one) - rank(other))
    .map(({ host }) => host)
  return [...[...new Set(outside)].slice(0, ANNOUNCED_MAX - 1), family === 6 ? '::1' : '127.0.0.1']
}
