/**
 * Turns multiaddrs with host names into ones with IP addresses. libp2p would count the look-up
 * against the time for a dial, and ignore the IP version of `/dns4` and `/dns6`.
 */
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { MeshError } from '../../../../base/errors.ts'
import { type Attempts, chooseAddress } from '../../../../base/net/connect-first.ts'
import { type Lookup, resolveTexts } from '../../../../base/net/resolve-name.ts'
import { familyOf, hostPort, parseAddress, tcpMultiaddr } from './address.ts'

/** Most addresses that are taken from one `/dnsaddr`. */
const LISTED_MAX = 16
/** Most look-ups for one `/dnsaddr`, whose records may name further ones. */
const LISTS_MAX = 8
const RECORD_PREFIX = 'dnsaddr='

function isNamed(address: Multiaddr): boolean {
  return address.getComponents()[0]?.name.startsWith('dns') === true
}

/** Splits a peer's addresses into dials, in order. A name is alone, so that it delays no other. */
export function dialsOf(addresses: readonly Multiaddr[]): Multiaddr[][] {
  const dials: Multiaddr[][] = []
  for (const address of addresses) {
    const last = dials.at(-1)
    if (last === undefined || isNamed(address) || last.some(isNamed)) dials.push([address])
    else last.push(address)
  }
  return dials
}

/**
 * Replaces the name in an address, if it has one.
 * @throws LookupError; the network's errors, if none of several addresses answers
 */
export async function withIpAddress(
  address: Multiaddr,
  attempts: Omit<Attempts, 'port'>,
): Promise<Multiaddr> {
  const target = hostPort(address)
  if (target === null || !isNamed(address)) return address
  const { host, port } = target
  const ip = await chooseAddress(host, { ...attempts, port, family: familyOf(address.toString()) })
  return tcpMultiaddr(ip, port).encapsulate(multiaddr(address.getComponents().slice(2)))
}

/**
 * Returns the addresses that the TXT records of a `/dnsaddr` list. If more follows the name, such
 * as `/p2p/…`, only the records with that part count.
 * @throws LookupError; MeshError ERR_PEER_UNREACHABLE if no record can be dialled
 */
export async function listedAddresses(dnsaddr: string, lookup: Lookup): Promise<Multiaddr[]> {
  const wanted = dnsaddr.replace(/^\/dnsaddr\/[^/]+/, '')
  const lists = new Set([listName(dnsaddr)])
  const found: Multiaddr[] = []
  const failures: unknown[] = []
  for (const list of lists) {
    const texts = await resolveTexts(list, lookup).catch((error: unknown) => {
      failures.push(error)
      return []
    })
    for (const text of texts.filter((one) => one.startsWith(RECORD_PREFIX))) {
      const entry = text.slice(RECORD_PREFIX.length)
      if (isDnsaddr(entry)) {
        if (lists.size < LISTS_MAX) lists.add(listName(entry))
      } else if (`${entry}/`.includes(`${wanted}/`)) found.push(...dialable(entry))
    }
  }
  if (found.length > 0) return found.slice(0, LISTED_MAX)
  if (failures.length > 0) throw failures[0]
  throw new MeshError(
    'ERR_PEER_UNREACHABLE',
    `${dnsaddr} cannot be reached: no TXT record of ${listName(dnsaddr)} has a TCP address for it.`,
    { nextStep: 'Add a record such as dnsaddr=/ip4/10.0.0.5/tcp/7400.', details: { dnsaddr } },
  )
}

export function isDnsaddr(address: string): boolean {
  return address.startsWith('/dnsaddr/')
}

function listName(dnsaddr: string): string {
  return `_dnsaddr.${dnsaddr.split('/')[2] ?? ''}`
}

function dialable(entry: string): Multiaddr[] {
  try {
    return [parseAddress(entry)]
  } catch (error) {
    // A list may also hold addresses of other transports.
    if (error instanceof MeshError) return []
    throw error
  }
}
