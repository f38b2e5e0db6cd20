/** Opens invitations, discovery, and joining other meshes while the node runs. */
import type { MeshOptions } from '../../transport/libp2p/network.ts'
import type { Mesh } from '../../transport/libp2p/mesh.ts'
import type { Membership } from '../core/membership.ts'
import type { Datagrams } from '../../transport/datagrams.ts'
import type { TransportOptions } from '../../transport/options.ts'
import type { Closers } from '../../../base/closers.ts'
import type { PlaneDeps } from '../../../base/plane.ts'
import type { KeyringService } from '../keys/keyring.ts'
import type { PeerAccess } from '../access/peer-access.ts'
import type { Seeds } from './seeds.ts'
import { Discovery } from './discovery.ts'
import { InvitationService } from './invitations.ts'
import type { JoiningOptions } from './options.ts'
import { Joiner } from './joiner.ts'
import { isPresent } from './known-members.ts'

interface JoiningDeps extends PlaneDeps {
  readonly options: JoiningOptions & TransportOptions
  readonly identity: MeshOptions['privateKey']
  readonly mesh: Mesh
  readonly datagrams: Datagrams
  readonly members: Membership
  readonly access: PeerAccess
  readonly keys: KeyringService
  /** @throws MeshError ERR_PEER_VERSION */
  readonly sync: (peerId: string) => Promise<boolean>
  readonly seeds: Seeds
  readonly nameOf: (peerId: string) => string
}

export interface Joining {
  readonly invitations: InvitationService
  readonly joiner: Joiner
  /** Null unless the node looks for others on the local network. */
  readonly discovery: Discovery | null
  counters(): Readonly<Record<string, number>>
}

export function openJoining(deps: JoiningDeps, closers: Closers): Joining {
  const { options, dataDir, identity, clock, log } = deps
  const { mesh, datagrams, members, access, keys, sync, seeds, nameOf } = deps
  const { cluster, insecure } = options
  const invitations = new InvitationService({
    mesh,
    cluster,
    isInsecure: insecure,
    keys: () => keys.invitationKeys(),
    isAllowed: access.isAllowed,
    clock,
    log,
  })
  const joiner = new Joiner({
    dataDir,
    cluster,
    identity,
    mesh,
    keyring: keys,
    seeds,
    sync,
    get ownHost() {
      return datagrams.local.host
    },
    nameOf,
    aliveCount: () => members.aliveCount,
  })
  const discovery = options.discover
    ? closers.keep(
        'discovery',
        new Discovery({
          keys: () => mesh.clusterKeys,
          open: async (clusterKeys, onFound) => {
            const { openLocalNetwork } = await import('../../transport/libp2p/local-network.ts')
            const multiaddrs = (): readonly string[] => mesh.multiaddrs()
            return await openLocalNetwork({ clusterKeys, cluster, multiaddrs, onFound, log })
          },
          selfPeerId: mesh.peerId,
          isMember: (peerId) => {
            const member = members.member(peerId)
            return member !== undefined && isPresent(member)
          },
          join: (node) => joiner.joinFound(node),
          clock,
          log,
        }),
      )
    : null
  return {
    invitations: closers.keep('invitations', invitations),
    joiner,
    discovery,
    counters: () => ({ ...invitations.counters, ...discovery?.counters }),
  }
}
