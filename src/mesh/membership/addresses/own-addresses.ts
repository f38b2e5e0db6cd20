/**
 * Corrects the first address of a node that listens on every address. At its start the node can
 * only guess which one other hosts reach; the route to the first member on another host shows it.
 * Invitations and `rdb members` use that address.
 */
import { background } from '../../../base/background.ts'
import type { HostPort } from '../../../base/options/values.ts'
import { isLoopback } from '../../transport/host-addresses.ts'
import type { Mesh } from '../../transport/libp2p/mesh.ts'
import type { RecordPatch } from '../core/membership.ts'
import type { MemberRecord } from '../core/types.ts'

export interface OwnAddressesDeps {
  readonly mesh: Pick<Mesh, 'announcesEveryAddress' | 'preferHost' | 'multiaddrs'>
  readonly addressTowards: (host: string, port: number) => Promise<string | null>
  readonly record: () => MemberRecord
  readonly update: (patch: RecordPatch) => void
}

export class OwnAddresses {
  readonly #deps: OwnAddressesDeps
  /** The address is corrected only once, so that members on two networks cannot make it flap. */
  #isSettled: boolean

  constructor(deps: OwnAddressesDeps) {
    this.#deps = deps
    this.#isSettled = !deps.mesh.announcesEveryAddress
  }

  /** A member listens at this address. */
  handleReached(address: HostPort): void {
    if (!this.#isSettled) background(this.#settle(address))
  }

  /** The host has lost the first address, so the next member that is reached shows it anew. */
  handleMoved(): void {
    this.#isSettled = !this.#deps.mesh.announcesEveryAddress
  }

  stop(): void {
    this.#isSettled = true
  }

  async #settle({ host, port }: HostPort): Promise<void> {
    const { mesh, addressTowards, record, update } = this.#deps
    const own = await addressTowards(host, port)
    const isSameHost = own === null || own === host || isLoopback(own)
    if (this.#isSettled || isSameHost || !mesh.preferHost(own)) return
    this.#isSettled = true
    if (own !== record().udpHost) update({ udpHost: own, tcpMultiaddrs: mesh.multiaddrs() })
  }
}
