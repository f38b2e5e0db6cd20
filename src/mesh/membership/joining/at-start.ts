/**
 * Joins at the start of a node, before its sockets open: redeems the invitation, which brings the
 * cluster keys, and chooses the address to listen on.
 */
import { firstHost } from '../../transport/address-watch.ts'
import { followListenHost, type HostChoice } from '../../transport/named-address.ts'
import { type Joined, type JoinedRoute, readJoined, writeJoined } from './joined-file.ts'
import { loadKeyring, saveKeyring } from '../keys/keyring-file.ts'
import { familyOf, hostPort, parseAddress } from '../../transport/libp2p/connections/address.ts'
import { invitationId } from '../../transport/libp2p/handshake/invitations.ts'
import type { MeshOptions } from '../../transport/libp2p/network.ts'
import { isOwnAddress, ownAddressTowards } from '../../transport/udp/own-address.ts'
import type { Log } from '../../../base/log.ts'
import { keyFingerprint } from '../../transport/cluster.ts'
import { type InvitationText, isInvitation } from './wire/invitation.ts'
import type { KeysAnswer } from '../keys/wire/keys.ts'
import type { TransportOptions } from '../../transport/options.ts'
import { type JoiningOptions, LOCAL_TARGET } from './options.ts'
import { isLoopback } from '../../transport/host-addresses.ts'
import { removeMemberRecords } from '../snapshot/member-records.ts'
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
  /** Chooses the address anew when the network changes. Null if the address is fixed. */
  readonly chooseHost: HostChoice | null
  /** Null when this node joins through its seeds alone. */
  readonly target: JoinTarget | null
}

/**
 * @throws MeshError ERR_INVITATION, ERR_CLUSTER_KEY, ERR_PEER_UNREACHABLE when the inviting node
 * does not answer, ERR_NO_NODE when `local` finds none
 */
export async function joinAtStart(deps: StartDeps): Promise<JoinedStart> {
  const target = await targetAtStart(deps)
  const { listen, isListenGiven } = deps.options
  const { dataDir, log } = deps
  const route = isListenGiven ? null : await routeAtStart(target, deps)
  const chooseHost =
    route === null
      ? await followListenHost(listen.host, { flag: '--listen', dataDir, log })
      : followRoute(route, deps)
  const host = await firstHost(route?.host ?? listen.host, chooseHost, log)
  return { listen: { ...listen, host }, chooseHost, target }
}

/**
 * Returns the route to the joined node, or that of an earlier start. Its host is loopback if there
 * has never been a route. Null if the node has not joined another host.
 */
async function routeAtStart(
  target: JoinTarget | null,
  { options, dataDir }: StartDeps,
): Promise<JoinedRoute | null> {
  const { route: kept } = await readJoined(dataDir)
  const towards = target?.addresses[0]
  const found = await routeTowards(towards)
  // A node whose keyring was taken away has left its mesh, and may listen only on loopback.
  if (!options.insecure && (await loadKeyring(dataDir)).keys.length === 0) return found
  // The first address of an invitation need not be the one that answered.
  const isKept = kept !== null && target?.addresses.includes(kept.towards) === true
  const isRemote = towards !== undefined && !isLoopback(endpointOf(towards)?.host ?? '')
  return (
    (isKept ? kept : found) ?? kept ?? (isRemote ? { host: options.listen.host, towards } : null)
  )
}

/**
 * Chooses the address of this host at which the joined node reaches it, and remembers it for starts
 * without `--join`.
 */
function followRoute(first: JoinedRoute, { dataDir, log }: StartDeps): HostChoice {
  const { towards } = first
  let chosen: string | null = null
  return async () => {
    const last = chosen ?? first.host
    const host = (await routeTowards(towards))?.host ?? ((await isOwnAddress(last)) ? last : null)
    if (host === null || host === chosen || isLoopback(host)) return host
    chosen = host
    const joined = await readJoined(dataDir)
    if (host !== joined.route?.host || towards !== joined.route.towards)
      await writeJoined(dataDir, { ...joined, route: { host, towards } }).catch(
        (error: unknown) => {
          log.warn({ err: error }, `${host} was not saved; the next start needs --join or --listen`)
        },
      )
    log.info(
      { host, address: towards },
      `listens on ${host}, where ${endpointOf(towards)?.host ?? towards} reaches this node; set --listen for another address`,
    )
    return host
  }
}

/** Returns null without an address, without a route to it, or if it is on this host's loopback. */
async function routeTowards(towards: string | undefined): Promise<JoinedRoute | null> {
  if (towards === undefined) return null
  const endpoint = endpointOf(towards)
  const host =
    endpoint === null
      ? null
      : await ownAddressTowards(endpoint.host, endpoint.port, familyOf(towards))
  return host === null || isLoopback(host) ? null : { host, towards }
}

function endpointOf(address: string): ReturnType<typeof hostPort> {
  return hostPort(parseAddress(address.replace(/^dns:/, '')))
}

async function targetAtStart(deps: StartDeps): Promise<JoinTarget | null> {
  const { options, dataDir, log } = deps
  const { join, cluster } = options
  if (join === null) return null
  if (join !== LOCAL_TARGET && !isInvitation(join)) return addressTarget(join)
  const joined = await readJoined(dataDir)
  if (join !== LOCAL_TARGET) return await redeemOnce(checkInvitation(join, cluster), joined, deps)
  const text = await inviteFromLocalNode(dataDir, { isNeeded: joined.invitation === null })
  if (text !== null) return await redeemOnce(checkInvitation(text, cluster), joined, deps)
  log.info({}, 'no other node of yours runs on this host; this one joins the members it knows')
  return null
}

/** Redeems an invitation, unless this node has already used it before a restart. */
async function redeemOnce(
  invitation: InvitationText,
  joined: Joined,
  { dataDir, identity, log }: StartDeps,
): Promise<JoinTarget> {
  const id = invitationId(invitation.secret, invitation.label)
  if (joined.invitation === id) return targetOf(invitation)
  const target = await redeem(invitation, {
    identity,
    accept: async (keys) => {
      await storeKeys(dataDir, keys)
      await writeJoined(dataDir, { invitation: id, route: null })
    },
  })
  log.info({ peerId: invitation.peerId }, `invited by the node at ${invitation.addresses[0] ?? ''}`)
  return target
}

async function storeKeys(dataDir: string, answer: KeysAnswer): Promise<void> {
  const { keys, removed, useVersion } = await loadKeyring(dataDir)
  const own = keys.map((key) => ({ key, fingerprint: keyFingerprint(key) }))
  const ring = joinRings(own.length === 0 ? null : { keys: own, removed, useVersion }, answer)
  // A node that gets its first key has left the mesh that it knew.
  if (ring !== null && own.length === 0) await removeMemberRecords(dataDir)
  if (ring !== null) await saveKeyring(dataDir, { ...ring, keys: ring.keys.map(({ key }) => key) })
}
