/**
 * Tests paths for `rdb doctor`, for faults that small pings do not show: NAT, a closed TCP port and
 * the loss of large packets. Both ends test a path, because a node cannot see its own NAT.
 */
import { MeshError } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { isLoopback } from '../../transport/host-addresses.ts'
import { checkLargeSegments } from '../../transport/large-segments.ts'
import type { MemberAddresses } from '../addresses/member-addresses.ts'
import { isActive } from '../core/members/member-table.ts'
import type { Member } from '../core/types.ts'
import { PeerRequests, type RequestMesh } from '../peer-requests.ts'
import type { LargeDatagrams } from './large-datagrams.ts'
import { PATH_CHECK_REQUESTS, type PathCheck } from './wire/path-check.ts'

/** Most members tested, all at once. Those with databases come first. */
const membersMax = 32

export interface PathCheckView {
  readonly name: string
  /** The findings of this node about the member. */
  readonly outbound: PathCheck
  /** The findings of the member about this node; null if it is silent. */
  readonly inbound: PathCheck | null
}

interface PathChecksDeps {
  readonly mesh: RequestMesh
  readonly addresses: Pick<MemberAddresses, 'observed'>
  readonly largeDatagrams: Pick<LargeDatagrams, 'areDropped'>
  readonly members: () => readonly Member[]
  readonly isAllowed: (peerId: string) => boolean
  readonly nameOf: (peerId: string) => string
  readonly log: Log
}

export class PathChecks {
  readonly #deps: PathChecksDeps
  readonly #requests: PeerRequests<null, PathCheck>

  constructor(deps: PathChecksDeps) {
    this.#deps = deps
    this.#requests = new PeerRequests(deps.mesh, PATH_CHECK_REQUESTS)
  }

  async start(): Promise<void> {
    await this.#requests.serve((from) => this.#check(from))
  }

  async run(): Promise<PathCheckView[]> {
    const { members, isAllowed, nameOf } = this.#deps
    const views = members()
      .filter(isActive)
      .map(({ signed }) => signed.record)
      .filter(({ peerId }) => isAllowed(peerId))
      .sort((one, other) => other.databases.length - one.databases.length)
      .slice(0, membersMax)
      .map(async ({ peerId }) => {
        const [outbound, inbound] = await Promise.all([this.#check(peerId), this.#ask(peerId)])
        return { name: nameOf(peerId), outbound, inbound }
      })
    return await Promise.all(views)
  }

  async #ask(peerId: string): Promise<PathCheck | null> {
    try {
      return await this.#requests.ask(peerId, null)
    } catch (error) {
      this.#deps.log.debug({ peerId, err: error }, 'a member did not test its path to this node')
      return null
    }
  }

  async #check(peerId: string): Promise<PathCheck> {
    const { addresses, largeDatagrams } = this.#deps
    const observed = addresses.observed(peerId)
    if (observed === null) throw new MeshError('ERR_PROTOCOL', `${peerId} is not a member`)
    const { announcedHosts, sourceHost, listener } = observed
    const [segments, dropsLargeUdp] = await Promise.all([
      listener === null ? 'unreachable' : checkLargeSegments(listener),
      largeDatagrams.areDropped(peerId),
    ])
    const isTranslated =
      sourceHost !== null && !isLoopback(sourceHost) && !announcedHosts.includes(sourceHost)
    const isReachedAsAnnounced =
      listener !== null && segments !== 'unreachable' && announcedHosts.includes(listener.host)
    return {
      natHost: isTranslated && !isReachedAsAnnounced ? sourceHost : null,
      isUndialable: sourceHost !== null && segments === 'unreachable',
      dropsLargeTcp: segments === 'dropped',
      dropsLargeUdp,
    }
  }
}
