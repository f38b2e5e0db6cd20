/**
 * Joins at the start of a node, before its sockets open: redeems the invitation, which brings the
 * cluster keys, and chooses the address to listen on.
 */
import { readJoined, writeJoined } from './joined-file.ts'
import { loadKeyring, saveKeyring } from '../keys/keyring-file.ts'
import { hostPort, parseAddress } from '../../transport/libp2p/connections/address.ts'
import { invitationId } from '../../transport/libp2p/handshake/invitations.ts'
import type { MeshOptions } from '../../transport/libp2p/network.ts'
import { ownAddressTowards } from '../../transport/udp/own-address.ts'
import type { Log } from '../../../base/log.ts'
import { keyFingerprint } from '../../transport/cluster.ts'
import { type InvitationText, isInvitation } from './wire/invitation.ts'
import type { KeysAnswer } from '../keys/wire/keys.ts'
import type { TransportOptions } from '../../transport/options.ts'
import { type JoiningOptions, LOCAL_TARGET } from './options.ts'
import { isLoopback } from '../../transport/host-addresses.ts'
import { inviteFromLocalNode } from './local-node.ts'
import {
  addressTarget,
  checkInvitation,
  joinRings,
  type JoinTarget,
  redeem,
  targetOf,
} from './target.ts'

interface StartDeps {
  readonly options: JoiningOptions & TransportOptions
  readonly dataDir: string
  readonly identity: MeshOptions['privateKey']
  readonly log: Log
}

interface JoinedStart {
  /** The address to listen on, which the joined node can reach. */
  readonly listen: TransportOptions['listen']
  /** Null when this node joins through its seeds alone. */
  readonly target: JoinTarget | null
}

/**
 * @throws MeshError ERR_INVITATION, ERR_CLUSTER_KEY, ERR_PEER_UNREACHABLE when the inviting node
 * does not answer, ERR_NO_NODE when `local` finds none
 */
export async function joinAtStart(deps: StartDeps): Promise<JoinedStart> {
  const target = await targetAtStart(deps)
  const { options, log } = deps
  const { listen } = options
  const [address] = target?.addresses ?? []
  if (address === undefined || options.isListenGiven) return { listen, target }
  const endpoint = hostPort(parseAddress(address.replace(/^dns:/, '')))
  const host = endpoint === null ? null : await ownAddressTowards(endpoint.host, endpoint.port)
  if (host === null || isLoopback(host)) return { listen, target }
  log.info(
    { host, address },
    `listens on ${host}, endpoint ${endpoint?.host ?? address} reaches this node; set --listen for another address`,
  )
  return { listen: { ...listen, host }, target }
}

async function targetAtStart(deps: StartDeps): Promise<JoinTarget | null> {
  const { options, dataDir, log } = deps
  const { join, cluster } = options
  if (join === null) return null
  if (join !== LOCAL_TARGET && !isInvitation(join)) return addressTarget(join)
  const joined = await readJoined(dataDir)
  if (join !== LOCAL_TARGET) return await redeemOnce(checkInvitation(join, cluster), joined, deps)
  const text = await inviteFromLocalNode(dataDir, { isNeeded: joined === null })
  if (text !== null) return await redeemOnce(checkInvitation(text, cluster), joined, deps)
  log.info({}, 'no other node of yours runs on this host; this one joins the members it knows')
  return null
}

/** Redeems an invitation, unless this node has already used it before a restart. */
async function redeemOnce(
  invitation: InvitationText,
  joined: string | null,
  { dataDir, identity, log }: StartDeps,
): Promise<JoinTarget> {
  const id = invitationId(invitation.secret, invitation.label)
  if (joined === id) return targetOf(invitation)
  const target = await redeem(invitation, {
    identity,
    accept: async (keys) => {
      await storeKeys(dataDir, keys)
      await writeJoined(dataDir, id)
    },
  })
  log.info({ peerId: invitation.peerId }, `invited by the node at ${invitation.addresses[0] ?? ''}`)
  return target
}

async function storeKeys(dataDir: string, answer: KeysAnswer): Promise<void> {
  const { keys, removed, useVersion } = await loadKeyring(dataDir)
  const own = keys.map((key) => ({ key, fingerprint: keyFingerprint(key) }))
  const ring = joinRings(own.length === 0 ? null : { keys: own, removed, useVersion }, answer)
  if (ring !== null) await saveKeyring(dataDir, { ...ring, keys: ring.keys.map(({ key }) => key) })
}
