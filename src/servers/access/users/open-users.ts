/** The plane that replicates the users of database protocols to every node. */
import { createHash } from 'node:crypto'
import type { PrivateKey } from '@libp2p/interface'
import { loadKeyring } from '../../../mesh/membership/keys/keyring-file.ts'
import { openPlane, type Stoppable } from '../../../base/closers.ts'
import type { PlaneDeps } from '../../../base/plane.ts'
import type { MembershipPlane } from '../../../mesh/membership/open-membership.ts'
import { allowedMembers } from '../../../mesh/membership/access/peer-access.ts'
import type { Agreement } from '../../../coordination/agreement.ts'
import { UserService } from './user-service.ts'
import type { UserDirectory } from './user-directory.ts'
import { UserStore } from './user-store.ts'

interface UsersDeps extends PlaneDeps {
  readonly membership: Pick<
    MembershipPlane,
    'self' | 'mesh' | 'members' | 'nameOf' | 'access' | 'permissions'
  >
  readonly identity: Pick<PrivateKey, 'raw'>
}

export interface UsersPlane extends Stoppable {
  readonly service: UserService
  readonly directory: UserDirectory
  /** Starts to exchange users with peers. */
  start(agreement: Agreement): Promise<void>
}

/** @throws MeshError ERR_DATA_DIR_UNUSABLE */
export async function openUsers(deps: UsersDeps): Promise<UsersPlane> {
  const { dataDir: folderPath, membership, identity, clock, random, log } = deps
  const { mesh, permissions } = membership
  return await openPlane(log, async (closers) => {
    const store = await UserStore.open({ folderPath, log })
    const secret = (await loadKeyring(folderPath)).inUse ?? identity.raw
    const service = new UserService({
      self: membership.self,
      store,
      mesh,
      members: () => allowedMembers(membership),
      mayChange: (peerId) => permissions.allows('keys', [peerId]),
      clock,
      random,
      log,
    })
    closers.keep('users', service)
    return {
      service,
      start: (agreement) => service.start(agreement),
      directory: {
        get isEmpty() {
          return store.isEmpty
        },
        accessOf: (name) => store.users.get(name)?.access ?? null,
        observe: (listener) => store.listeners.add(listener),
        decoySecret: createHash('sha256').update('reedbase-mesh decoys').update(secret).digest(),
      },
    }
  })
}
