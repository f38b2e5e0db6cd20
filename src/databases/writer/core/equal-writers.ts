/**
 * Decides whether all servers of a database take writes, and which servers belong to it.
 *
 * Each copy announces its cluster: `writers=all`, one Citus cluster, or none. If copies disagree,
 * the cluster of the primary in use counts, as primary-choice.ts orders the claims. So a wrong
 * address or setting at a new node never splits a database that works.
 *
 * A primary and its standbys form a **group**. Timelines and positions compare only within one.
 */
import { COORDINATOR_GROUP, isCitus, UNKNOWN_CLUSTER } from '../../../base/core/clusters.ts'
import type { CopyServer, PrimaryInUse } from '../../../mesh/membership/core/types.ts'
import { isNewer } from './primary-choice.ts'

/** The last announcement of a copy. Its `report` is the last one that the server gave. */
export interface AnnouncedServer extends CopyServer {
  readonly peerId: string
  readonly name: string
  /** False once the member has failed, left, or stopped serving the database. */
  readonly isPresent: boolean
}

type Servers = readonly AnnouncedServer[]

/**
 * Returns the cluster whose servers take writes; null if the database has a single primary. A Citus
 * coordinator is such a primary until a node serves one of its workers.
 */
export function clusterInUse(servers: Servers, own: AnnouncedServer | undefined): string | null {
  const id = claimedCluster(servers, own)
  const isWorker = ({ cluster }: AnnouncedServer): boolean =>
    (cluster?.id === id || cluster?.id === UNKNOWN_CLUSTER) && cluster.group !== COORDINATOR_GROUP
  return isCitus(id) && !servers.some(isWorker) ? null : id
}

function claimedCluster(servers: Servers, own: AnnouncedServer | undefined): string | null {
  const present = servers.filter(({ isPresent }) => isPresent)
  const member = present.find((server) => knownCluster(server) !== null)
  if (member === undefined) return null
  const claims = present
    .flatMap(({ inUse }) => inUse ?? [])
    .sort((one, other) => (isNewer(one, other) ? -1 : 1))
  for (const claim of claims) {
    const holder = holderOf(claim, servers)
    // A node knows nothing of Citus before its server has answered.
    const isKnown = holder !== undefined && (holder.cluster ?? holder.report) !== null
    if (isKnown && holder.cluster?.id !== UNKNOWN_CLUSTER) return knownCluster(holder)
  }
  // No known member holds a claim. A server that has bowed to another system must not take over.
  const judge = own ?? member
  const hasBowed = judge.inUse !== null && judge.inUse.system !== judge.report?.system
  return hasBowed ? null : knownCluster(judge)
}

/** A standby belongs to the cluster of its primary, whatever the settings of its node. */
export function isMember(server: AnnouncedServer, cluster: string, servers: Servers): boolean {
  if (server.cluster?.id === cluster) return true
  return (
    isStandby(server) &&
    knownCluster(server) === null &&
    servers.some((other) => other.cluster?.id === cluster && isSameGroup(server, other))
  )
}

/**
 * Whether the reports of `other` bear on who is the primary of the group of `own`. Two primaries
 * that began as copies of one data folder share a system, but neither has replaced the other.
 */
export function bearsOn(own: AnnouncedServer, other: AnnouncedServer): boolean {
  return isSameGroup(own, other) && (isStandby(own) || isStandby(other) || hasFailedOver(other))
}

/** Whether a standby of the server has taken over from it. */
export function isReplaced(server: AnnouncedServer, servers: Servers): boolean {
  const timeline = server.report?.timeline ?? Infinity
  return servers.some(
    (other) =>
      isSameGroup(server, other) && hasFailedOver(other) && (other.inUse?.timeline ?? 0) > timeline,
  )
}

/** Whether a claim may be about the group of `own`, as far as that is known. */
export function isClaimOf(own: AnnouncedServer, claim: PrimaryInUse, servers: Servers): boolean {
  if (own.report === null) return true
  const holder = holderOf(claim, servers)
  return claim.system === own.report.system && (!holder?.report || isSameGroup(own, holder))
}

function isSameGroup(one: AnnouncedServer, other: AnnouncedServer): boolean {
  return (
    one.report !== null &&
    one.report.system === other.report?.system &&
    (one.cluster === undefined ||
      other.cluster === undefined ||
      one.cluster.group === other.cluster.group)
  )
}

function holderOf({ peerId, name }: PrimaryInUse, servers: Servers): AnnouncedServer | undefined {
  // A node that lost its data folder comes back under its name.
  const named = servers.filter((server) => server.peerId === peerId || server.name === name)
  return named.find(({ isPresent }) => isPresent) ?? named[0]
}

function knownCluster({ cluster }: AnnouncedServer): string | null {
  return cluster === undefined || cluster.id === UNKNOWN_CLUSTER ? null : cluster.id
}

function isStandby({ report }: AnnouncedServer): boolean {
  return report !== null && report.state !== 'primary'
}

function hasFailedOver({ inUse, report }: AnnouncedServer): boolean {
  return inUse !== null && inUse.system === report?.system && inUse.sinceMs !== inUse.foundedMs
}
