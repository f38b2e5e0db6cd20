/** Keeps the sockets and the member record of this node on the addresses that its host has. */
import { isLoopback } from '../../transport/host-addresses.ts'
import type { Log } from '../../../base/log.ts'
import { writeHostPort } from '../../../base/options/values.ts'
import type { MovableDatagrams } from '../../transport/datagrams.ts'
import { hostPort, parseAddress } from '../../transport/libp2p/connections/address.ts'
import type { Mesh } from '../../transport/libp2p/mesh.ts'
import type { HostChoice } from '../../transport/named-address.ts'
import type { MemberRecord } from '../core/types.ts'

interface FollowHostDeps {
  readonly mesh: Pick<Mesh, 'moveTo' | 'multiaddrs'>
  readonly datagrams: Pick<MovableDatagrams, 'moveTo' | 'local'>
  /** The address on which the sockets have opened. */
  readonly host: string
  readonly chooseHost: HostChoice | null
  /** Null without `--advertise`. */
  readonly advertised: HostChoice | null
  readonly record: () => MemberRecord
  readonly onMoved: (addresses: Pick<MemberRecord, 'udpHost' | 'tcpMultiaddrs'>) => void
  readonly log: Log
}

/** Returns the check for an `AddressWatch`. */
export function followHost(deps: FollowHostDeps): () => Promise<boolean> {
  const { mesh, datagrams, chooseHost, advertised, record, onMoved, log } = deps
  let bound = deps.host
  let isLost = false
  return async () => {
    const host = chooseHost === null ? bound : await chooseHost()
    if (host === null && !isLost && !isLoopback(bound))
      log.warn(
        { host: bound, nextStep: 'Bring the address back, or follow the advice of rdb doctor.' },
        `this host has lost the address ${bound}, so no other host reaches this node`,
      )
    isLost = host === null
    if (host === null) return false
    const hasMoved = host !== bound
    if (hasMoved) {
      await mesh.moveTo(host)
      await datagrams.moveTo(host)
      bound = host
      log.warn(
        { host },
        `the address of this host has changed: ${record().name} listens on ${writeHostPort(datagrams.local)} (TCP and UDP)`,
      )
    }
    const named = await advertised?.()
    const tcpMultiaddrs = mesh.multiaddrs()
    const [first] = tcpMultiaddrs.map((address) => hostPort(parseAddress(address)))
    const before = record()
    const udpHost = named ?? first?.host ?? before.udpHost
    if (
      hasMoved ||
      udpHost !== before.udpHost ||
      tcpMultiaddrs.join() !== before.tcpMultiaddrs.join()
    )
      onMoved({ udpHost, tcpMultiaddrs })
    return true
  }
}
