/** Options for finding and joining a mesh. */
import { isIP } from 'node:net'
import { HOUR_MS } from '../../../base/options/core/ranges.ts'
import { type Form, inRange, onOff } from '../../../base/options/forms.ts'
import type { Fields, OptionSpecs } from '../../../base/options/specs.ts'
import { readHostPort } from '../../../base/options/values.ts'
import { isInvitation, readInvitation } from './wire/invitation.ts'

const anyMultiaddr = /^\/(?:ip[46]|dns[46]?|dnsaddr)\/[^/\s]+((?:\/[^/\s]+)+)$/
const bareDnsaddr = /^\/dnsaddr\/[^/\s]+$/
const plainUdp = /^(\/[^/]+\/[^/]+)\/udp(\/\d+(?:\/p2p\/[^/]+)?)$/

/**
 * Accepts a multiaddr, `host:port` with a port above 0, or `dns:host:port`. Returns `/udp/` as
 * `/tcp/`: a node has one port number for both, and a join begins with a connection.
 */
export function readSeed(value: unknown): string | null {
  if (typeof value !== 'string') return null
  if (bareDnsaddr.test(value)) return value
  if (value.startsWith('/')) {
    const address = value.replace(plainUdp, '$1/tcp$2')
    const transport = anyMultiaddr.exec(address)?.[1]
    // Other transports fail only when they are dialled, so the node can join through its next seed.
    if (transport === undefined || transport.startsWith('/udp/')) return null
    const port = Number(/^\/tcp\/(\d+)/.exec(transport)?.[1] ?? 1)
    return port >= 1 && port <= 65_535 ? address : null
  }
  const address = readHostPort(value.replace(/^dns:/, ''))
  if (address === null || address.port === 0) return null
  return value.startsWith('dns:') && isIP(address.host) !== 0 ? null : value
}

/** The target of `--join` for the node that this user runs on this host. */
export const LOCAL_TARGET = 'local'

/** Accepts an invitation, `local`, or any form of a seed. */
export function readJoinTarget(value: unknown): string | null {
  if (value === LOCAL_TARGET) return value
  return typeof value === 'string' && isInvitation(value)
    ? readInvitation(value) && value
    : readSeed(value)
}

const seed: Form<string> = {
  placeholder: 'address',
  allowed:
    'host:port, dns:host:port or a multiaddr, such as 10.0.0.1:7400, dns:mesh.local:7400 or /ip4/10.0.0.1/tcp/7400',
  read: readSeed,
}

const joinTarget: Form<string> = {
  placeholder: 'where',
  allowed: 'an invitation of rdb invite, the address of a node such as 10.0.0.1:7400, or local',
  read: readJoinTarget,
  problemOf: (value) =>
    typeof value === 'string' && isInvitation(value)
      ? 'is an incomplete invitation; copy the whole line that rdb invite printed'
      : null,
}

export const JOINING_OPTION_SPECS = {
  seeds: {
    form: seed,
    default: null,
    flag: 'seed',
    listMax: 64,
    help: 'Address of a node to join through. Set it on every node but the first; repeat it so that a join survives the loss of one. dns:host:port uses all addresses of a name, such as a headless service.',
  },
  join: {
    form: joinTarget,
    default: null,
    help: 'Mesh to join at the start: an invitation that rdb invite printed, the address of a node, or local for the node that you run on this host. An invitation also brings the cluster key. Unless listen is set, the node listens where the other one reaches it.',
  },
  discover: {
    form: onOff,
    default: false,
    help: 'Find nodes of the same cluster on the local network by multicast DNS, and join them. Set it on every node of an office or home network, together with a cluster key and listen beyond loopback. Anyone on that network sees that the node is there.',
  },
  seedRetryMax: {
    field: 'seedRetryMaxMs',
    form: inRange({ unit: 'ms', min: 1_000, max: HOUR_MS }),
    default: '30s',
    help: 'Longest pause between attempts to reach the seeds while this node is alone; they begin after a second and double, up to about half of this. Seeds with a host name are also tried every 2 s. Lower it to join sooner after an outage.',
  },
} as const satisfies OptionSpecs

export type JoiningOptions = Fields<typeof JOINING_OPTION_SPECS>
