/** Control methods of `rdb peers:…`. */
import { flag, invalid, oneOf } from '../../../base/control/fields.ts'
import { method } from '../../../base/control/methods.ts'
import { peerIdPattern } from '../../transport/cluster.ts'
import type { PeerAccess } from './peer-access.ts'
import { peersMax } from './peer-lists-file.ts'

export interface Deps {
  readonly membership: { readonly access: PeerAccess }
}

export const accessMethods = {
  'peers-list': method({}, ({ membership }: Deps) => membership.access.list()),
  'peers-change': method(
    { list: oneOf(['allow', 'deny'], 'the list of peers'), peerIds, remove: flag, force: flag },
    ({ membership }: Deps, change) => membership.access.change(change),
  ),
}

function peerIds(value: unknown): readonly string[] {
  const list: readonly unknown[] = Array.isArray(value) ? value : []
  const checked = list.map((item) => {
    if (typeof item === 'string' && peerIdPattern.test(item)) return item
    throw invalid(
      `${JSON.stringify(item).slice(0, 80)} is no PeerId of a node`,
      'rdb members --wide shows whole PeerIds.',
    )
  })
  if (checked.length === 0 || checked.length > peersMax)
    throw invalid(`between 1 and ${peersMax} PeerIds are needed`)
  return checked
}
