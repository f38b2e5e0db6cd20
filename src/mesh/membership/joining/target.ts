/** The mesh that a user names to join, and its cluster keys, which an invitation brings. */
import { hostPort, parseAddress, tcpMultiaddr } from '../../transport/libp2p/connections/address.ts'
import { redeemInvitation } from '../../transport/libp2p/redeem-invitation.ts'
import type { MeshOptions } from '../../transport/libp2p/network.ts'
import { mergeRing, type Ring } from '../keys/core/ring.ts'
import { MeshError } from '../../../base/errors.ts'
import { type InvitationText, readInvitation } from './wire/invitation.ts'
import { decodeKeysAnswer, type KeysAnswer } from '../keys/wire/keys.ts'
import { RING_BOUNDS } from '../keys/keyring-store.ts'

/** A node of the mesh to join. */
export interface JoinTarget {
  /** Addresses in the form that `Mesh.dial` takes. The one that answered comes first. */
  readonly addresses: readonly string[]
  /** Null when only an address is known. */
  readonly peerId: string | null
}

interface RedeemDeps {
  readonly identity: MeshOptions['privateKey']
  /** Stores the keys of the mesh. */
  readonly accept: (keys: KeysAnswer) => Promise<void>
  readonly signal?: AbortSignal
}

export function addressTarget(address: string): JoinTarget {
  return { addresses: [address], peerId: null }
}

/** @throws MeshError ERR_INVITATION, ERR_OPTION_INVALID for another cluster */
export function checkInvitation(text: string, cluster: string): InvitationText {
  const invitation = readInvitation(text)
  if (invitation === null)
    throw new MeshError('ERR_INVITATION', 'the invitation is incomplete or was changed', {
      nextStep: 'Copy the whole line that rdb invite printed.',
    })
  const { label } = invitation
  if (label === cluster) return invitation
  throw new MeshError(
    'ERR_OPTION_INVALID',
    `the invitation is for the cluster ${label}, and this node belongs to ${cluster}`,
    { nextStep: `Start the node with --cluster ${label}.`, details: { cluster: label } },
  )
}

/** @throws MeshError ERR_INVITATION, ERR_PEER_UNREACHABLE, ERR_PROTOCOL; any error of `accept` */
export async function redeem(
  invitation: InvitationText,
  { identity, accept, signal }: RedeemDeps,
): Promise<JoinTarget> {
  const answered = await redeemInvitation(invitation, {
    privateKey: identity,
    accept: async (bytes) => {
      const answer = decodeKeysAnswer(bytes)
      if (!answer.ok)
        throw new MeshError('ERR_PROTOCOL', `the keys of the inviting node are ${answer.reason}`)
      await accept(answer.value)
    },
    ...(signal === undefined ? {} : { signal }),
  })
  return targetOf(invitation, answered)
}

/** The inviting node as a target, with the address that answered first. */
export function targetOf(
  { peerId, addresses }: Pick<InvitationText, 'peerId' | 'addresses'>,
  answered: string | null = null,
): JoinTarget {
  const ordered =
    answered === null
      ? addresses
      : [answered, ...addresses.filter((address) => address !== answered)]
  return {
    peerId,
    addresses: ordered.flatMap((address) => {
      const parts = hostPort(parseAddress(address))
      return parts === null
        ? []
        : [`${tcpMultiaddr(parts.host, parts.port).toString()}/p2p/${peerId}`]
    }),
  }
}

/**
 * Merges the keyring of the inviting mesh into this node's. Returns null when neither has a key.
 * @throws MeshError ERR_CLUSTER_KEY when the node has the key of another mesh, ERR_KEYRING_DAMAGED
 * when it would hold too many keys
 */
export function joinRings(own: Ring | null, { ring, keys }: KeysAnswer): Ring | null {
  const [first, ...others] = keys
  if (own === null) return first === undefined ? null : { ...ring, keys: [first, ...others] }
  // A removed key belongs to a node that was down while the mesh replaced it.
  const known = [...ring.fingerprints, ...ring.removed]
  if (!own.keys.some(({ fingerprint }) => known.includes(fingerprint)))
    throw new MeshError(
      'ERR_CLUSTER_KEY',
      `this node has the cluster key ${own.keys[0]?.fingerprint ?? ''}, and the mesh that invites it ${first === undefined ? 'has none' : `uses ${first.fingerprint}`}`,
      {
        nextStep:
          'Start the node with another --data-dir, or move the keyring file and the folder coordination out of this one to leave its old mesh for good.',
      },
    )
  const merged = mergeRing(own, ring, keys, RING_BOUNDS)
  if (merged.ok) return merged.ring
  throw new MeshError('ERR_KEYRING_DAMAGED', 'the keyring would hold too many keys', {
    nextStep: 'Take old keys out with rdb keys:remove on a member of the mesh, then join again.',
  })
}
