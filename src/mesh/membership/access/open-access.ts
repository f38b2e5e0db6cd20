/** Opens access control: peer lists, permissions, cluster keys. */
import type { Keyring } from '../keys/keyring-file.ts'
import type { Mesh } from '../../transport/libp2p/mesh.ts'
import type { Membership } from '../core/membership.ts'
import type { Datagrams } from '../../transport/datagrams.ts'
import type { Closers } from '../../../base/closers.ts'
import type { PlaneDeps } from '../../../base/plane.ts'
import type { Listeners } from '../../../base/listeners.ts'
import type { MemberListener } from '../driver.ts'
import { KeyringService } from '../keys/keyring.ts'
import { OldPeers } from './old-peers.ts'
import type { AccessOptions } from './options.ts'
import { PeerAccess, allowedMembers } from './peer-access.ts'
import { PeerPermissions } from './peer-permissions.ts'

export interface AccessControl {
  readonly access: PeerAccess
  readonly oldPeers: OldPeers
  readonly permissions: PeerPermissions
  readonly keyring: KeyringService
}

interface AccessDeps extends PlaneDeps {
  readonly options: AccessOptions
  readonly mesh: Mesh
  readonly datagrams: Datagrams
  readonly members: Membership
  readonly nameOf: (peerId: string) => string
  readonly loaded: Keyring
  readonly listeners: Listeners<MemberListener>
}

/** @throws MeshError ERR_DATA_DIR_UNUSABLE */
export async function openAccess(deps: AccessDeps, closers: Closers): Promise<AccessControl> {
  const { options, dataDir: folderPath, clock, random, log } = deps
  const { mesh, datagrams, members, nameOf, loaded, listeners } = deps
  const others = () => allowedMembers({ members, nameOf, access: { isAllowed: () => true } })
  const shared = { folderPath, mesh, datagrams, log }
  const permissions = new PeerPermissions({
    rules: options.peers,
    nameOf,
    selfName: () => nameOf(mesh.peerId),
  })
  const oldPeers = new OldPeers({
    incarnationOf: (peerId) => members.member(peerId)?.signed.record.incarnation,
    handleChange: () => access.apply(),
    clock,
    log,
  })
  const access: PeerAccess = await PeerAccess.open({
    ...shared,
    oldPeers,
    permissions,
    self: mesh.peerId,
    options: { allow: options.allowPeers, deny: options.denyPeers },
    nameOf,
    members: others,
    onDenied: (peerId) => {
      listeners.notify((listener) => listener.handleUnreachable?.(peerId))
    },
  })
  const keyring = new KeyringService({
    ...shared,
    keyring: loaded,
    self: { peerId: mesh.peerId },
    clock,
    random,
    members: () => others().filter(({ peerId }) => access.isAllowed(peerId)),
    mayChange: (peerId) => permissions.allows('keys', [peerId]),
  })
  return { access, oldPeers, permissions, keyring: closers.keep('keyring', keyring) }
}
