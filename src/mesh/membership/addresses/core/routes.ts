/**
 * Chooses the addresses at which this node reaches a member.
 *
 * A member's record cannot say that. A node that listens on every address announces them all: its
 * loopback, a Docker bridge that has the same address on every host, a network that this host is
 * not on. A node behind NAT announces none that works. So the choice follows evidence: where the
 * member's authenticated datagrams and connections come from, and where it answered a dial.
 */

interface HostPort {
  readonly host: string
  readonly port: number
}

/** The addresses in a member's signed record. */
export interface Announced {
  readonly tcp: readonly HostPort[]
  readonly udp: HostPort
  /** True if the member listens on every address of its host. */
  readonly isEverywhere: boolean
}

/** Authenticated observations of one run of a member. */
export interface AddressEvidence {
  /** Source of its latest datagram. */
  readonly datagramFrom: HostPort | null
  /** Host that its latest connection to this node came from. */
  readonly connectionFrom: string | null
  /** Address at which it answered a dial of this node. */
  readonly dialled: HostPort | null
  /** True if a ping was lost since its latest datagram. */
  readonly isUnheard: boolean
}

export const NO_EVIDENCE: AddressEvidence = {
  datagramFrom: null,
  connectionFrom: null,
  dialled: null,
  isUnheard: false,
}

export interface LocalHost {
  /** Whether the address leads to this node's own host. */
  isOwn(host: string): boolean
  /** Whether the datagram socket can address the host, by its IP version. */
  canSendTo(host: string): boolean
}

export interface Routes {
  /**
   * The member's listener, where evidence shows it. Only this address may be probed: a refusal or
   * silence at any other says nothing about the member.
   */
  readonly listener: HostPort | null
  /** Addresses to dial, the most promising first. The handshake rejects a wrong one. */
  readonly dial: readonly HostPort[]
  /** Each datagram goes to all of these. There are several only while none is known to work. */
  readonly datagrams: readonly HostPort[]
  /** True if NAT lies between the nodes, and only a dial can show where the member listens. */
  readonly needsDial: boolean
}

export function routesOf(
  announced: Announced,
  evidence: AddressEvidence,
  local: LocalHost,
): Routes {
  return announced.isEverywhere
    ? routesToEveryAddress(announced, evidence, local)
    : routesToNamedAddress(announced, evidence)
}

/** The operator named the address, so it holds unless the member's datagrams come from another. */
function routesToNamedAddress(
  { tcp, udp }: Announced,
  { datagramFrom, dialled }: AddressEvidence,
): Routes {
  const [named = null] = tcp
  const asNamed = { dial: tcp, datagrams: [udp], needsDial: false }
  if (datagramFrom === null || named === null) return { ...asNamed, listener: named }
  // `udp` has the IP address where `named` has a DNS name.
  if (datagramFrom.host === udp.host || dialled?.host === udp.host)
    return { ...asNamed, listener: { host: udp.host, port: named.port } }
  return {
    listener: dialled,
    dial: distinct([dialled, ...tcp, { host: datagramFrom.host, port: udp.port }]),
    datagrams: [datagramFrom, udp],
    needsDial: dialled === null,
  }
}

function routesToEveryAddress(
  { tcp, udp }: Announced,
  { datagramFrom, connectionFrom, dialled, isUnheard }: AddressEvidence,
  local: LocalHost,
): Routes {
  const isOnThisHost =
    datagramFrom === null
      ? tcp.every(({ host }) => local.isOwn(host)) &&
        (connectionFrom === null || local.isOwn(connectionFrom))
      : local.isOwn(datagramFrom.host)
  const candidates = isOnThisHost ? tcp : tcp.filter(({ host }) => !local.isOwn(host))
  // An announced address outranks another dialled one, which may belong to a load balancer.
  const seen = [datagramFrom?.host, dialled?.host, connectionFrom].flatMap((host) =>
    candidates.filter((candidate) => candidate.host === host),
  )
  const listener = seen[0] ?? dialled
  const sourceHost = datagramFrom?.host ?? connectionFrom
  const forwarded = sourceHost === null ? null : { host: sourceHost, port: udp.port }
  const dial = distinct([listener, forwarded, ...candidates])
  const known = datagramFrom ?? seen.find(({ host }) => local.canSendTo(host)) ?? null
  const datagrams =
    known !== null && !isUnheard
      ? [known]
      : distinct([known, ...dial]).filter(({ host }) => local.canSendTo(host))
  return { listener, dial, datagrams, needsDial: listener === null && sourceHost !== null }
}

function distinct(addresses: ReadonlyArray<HostPort | null>): HostPort[] {
  const given = addresses.filter((address) => address !== null)
  return given.filter(
    ({ host, port }, index) =>
      given.findIndex((other) => other.host === host && other.port === port) === index,
  )
}
