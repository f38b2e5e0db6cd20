/** Reports NAT, closed TCP ports and paths that drop large packets. */
import { isIPv6 } from 'node:net'
import type { PathCheckView } from '../../../mesh/membership/reachability/path-checks.ts'
import type { PathCheck } from '../../../mesh/membership/reachability/wire/path-check.ts'
import { listed } from '../../output/format.ts'
import { fail, type Finding, ok, warn } from './finding.ts'

const listedMax = 5

export function pathCheckFindings(checks: readonly PathCheckView[]): Finding[] {
  const aboutHere = checks.flatMap(({ name, inbound }) =>
    inbound === null ? [] : addressFindings(inbound, { from: name, to: 'this node' }),
  )
  const aboutPeers = checks.flatMap(({ name, outbound }) =>
    addressFindings(outbound, { from: 'this node', to: name }),
  )
  return [
    ...worstFirst(aboutHere).slice(0, 1),
    ...worstFirst(aboutPeers).slice(0, listedMax),
    ...(['TCP', 'UDP'] as const).flatMap((protocol) => {
      const drops = protocol === 'TCP' ? 'dropsLargeTcp' : 'dropsLargeUdp'
      const names = checks
        .filter(({ outbound, inbound }) => outbound[drops] || inbound?.[drops] === true)
        .map(({ name }) => name)
      return names.length === 0 ? [] : largePacketFinding(protocol, listed(names, listedMax))
    }),
  ]
}

export function largePacketFinding(protocol: 'TCP' | 'UDP', peers: string): Finding {
  const consequence = protocol === 'TCP' ? 'joins and large results hang' : 'news arrives late'
  return fail(
    'reachability',
    `the path between this node and ${peers} drops large packets over ${protocol}, although small ones pass, so ${consequence}`,
    'Find the MTU of the path with tracepath, and set it on both hosts: ip link set DEVICE mtu BYTES. Let IP fragments and ICMP "packet too big" through the firewalls.',
  )
}

function addressFindings(
  { natHost, isUndialable }: PathCheck,
  { from, to }: { readonly from: string; readonly to: string },
): Finding[] {
  if (natHost === null) {
    const text = `${from} cannot open a connection to ${to}`
    const remedy = `Open the TCP port of ${to}. If it is behind NAT, name the forwarded host and port with --advertise.`
    return isUndialable ? [warn('reachability', text, remedy)] : []
  }
  const text = `${to} is behind NAT: ${from} sees it at ${natHost}`
  const flag = `--advertise ${isIPv6(natHost) ? `[${natHost}]` : natHost}:PORT`
  return [
    isUndialable
      ? warn(
          'reachability',
          `${text}, and cannot open a connection to it`,
          `Forward a port for TCP and UDP to ${to}, and start it with ${flag}. Until then, members behind another NAT cannot reach it.`,
        )
      : ok('reachability', `${text} and reaches it there; to invite others it needs ${flag}`),
  ]
}

function worstFirst(findings: readonly Finding[]): Finding[] {
  return findings.toSorted(
    (one, other) => Number(one.level === 'ok') - Number(other.level === 'ok'),
  )
}
