/**
 * Follows an address that an option names. An address that has never worked for this data folder
 * is an error, since it may be mistyped. One that has worked is awaited, because a host may boot
 * before its network. `addresses.json` holds, by flag, what has worked.
 */
import { lookup } from 'node:dns/promises'
import { BlockList, isIP } from 'node:net'
import { join } from 'node:path'
import { errorMessage } from '../../base/errors.ts'
import { areTexts, readJsonFile, writeJsonFile } from '../../base/files/json-file.ts'
import { type Fields, isMapping } from '../../base/json-fields.ts'
import type { Log } from '../../base/log.ts'
import { type HostAddress, hostAddresses, isLoopback, isWildcard } from './host-addresses.ts'
import { isOwnAddress } from './udp/own-address.ts'

const fileName = 'addresses.json'

/** Returns the address to use now, or null while the host has none that fits. */
export type HostChoice = () => Promise<string | null>

interface NamedDeps {
  readonly flag: string
  readonly dataDir: string
  readonly log: Log
}

/**
 * Chooses the address of a listener: the named one, or else the one that has replaced it. Returns
 * null if there is nothing to follow. The listeners of a node must call this one after the other.
 */
export async function followListenHost(named: string, deps: NamedDeps): Promise<HostChoice | null> {
  if (isLoopback(named) || isWildcard(named)) return null
  const now = (await isOwnAddress(named)) ? neighboursOf(named, hostAddresses()) : null
  const neighbours = await remembered(named, now, deps)
  if (neighbours === null) return null
  return async () =>
    (await isOwnAddress(named)) ? named : replacementOf(named, neighbours, hostAddresses())
}

/**
 * Resolves an advertised name, to its last address while the name server gives none. Returns null
 * for an IP address, and for a name that has never resolved.
 */
export async function followName(name: string, deps: NamedDeps): Promise<HostChoice | null> {
  if (isIP(name) !== 0) return null
  const resolve = (): Promise<string[] | null> =>
    lookup(name, { all: true }).then(
      (found) => found.map(({ address }) => address),
      (error: unknown) => {
        deps.log.warn({ name }, `${deps.flag} ${name} does not resolve: ${errorMessage(error)}`)
        return null
      },
    )
  const [first] = (await remembered(name, await resolve(), deps)) ?? []
  if (first === undefined) return null
  let current = first
  return async () => {
    const found = (await resolve()) ?? []
    // A name server may rotate several addresses.
    if (!found.includes(current)) current = found[0] ?? current
    return current
  }
}

/**
 * Finds the one new address in the subnet of a lost one, as after a new DHCP lease. Any other
 * address may open the listener to a network that the operator did not mean.
 * @param neighbours the addresses that the host had in that subnet together with the lost one
 */
export function replacementOf(
  lost: string,
  neighbours: readonly string[],
  addresses: readonly HostAddress[],
): string | null {
  const fresh = neighboursOf(lost, addresses).filter((host) => !neighbours.includes(host))
  return fresh.length === 1 ? (fresh[0] ?? null) : null
}

function neighboursOf(named: string, addresses: readonly HostAddress[]): string[] {
  const family = isIP(named) === 6 ? 'ipv6' : 'ipv4'
  return addresses.flatMap(({ host, prefixBits }) => {
    if (prefixBits === undefined || isIP(host) !== isIP(named)) return []
    const subnet = new BlockList()
    subnet.addSubnet(host, prefixBits, family)
    return subnet.check(named, family) ? [host] : []
  })
}

/** Stores the port that has replaced a taken default port. With null, returns the stored one. */
export async function rememberedPort(
  defaultPort: number,
  chosen: number | null,
  deps: Omit<NamedDeps, 'flag'>,
): Promise<number | null> {
  const found = chosen === null ? null : [String(chosen)]
  const stored = await remembered(String(defaultPort), found, { ...deps, flag: 'port' })
  const port = Number(stored?.[0])
  return Number.isInteger(port) && port > 0 && port < 65_536 ? port : null
}

/** Stores the addresses found for an option's value. Without any, returns the stored ones. */
async function remembered(
  named: string,
  hosts: readonly string[] | null,
  { flag, dataDir, log }: NamedDeps,
): Promise<readonly string[] | null> {
  const path = join(dataDir, fileName)
  const warn = (error: unknown): null => {
    log.warn({ err: error }, `a start before the network is up may fail: ${errorMessage(error)}`)
    return null
  }
  const all = await readJsonFile<Fields>(path, {
    bytesMax: 64 << 10,
    read: (fields) => fields,
    nextStep: 'Remove it.',
  }).catch(warn)
  const last = all?.[flag]
  const stored =
    isMapping(last) && last['named'] === named && areTexts(last['hosts']) ? last['hosts'] : null
  if (hosts !== null && hosts.join() !== stored?.join())
    await writeJsonFile(path, { ...all, [flag]: { named, hosts } }).catch(warn)
  return hosts ?? stored
}
