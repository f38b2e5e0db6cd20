/**
 * The server behind a copy in a member record. Fields that follow from the rest of the record are
 * left out, so that the record stays small with many databases of one server.
 */
import type { CopyServer, PrimaryInUse, ServerReport } from '../core/types.ts'
import { labelForm } from '../../../base/name-forms.ts'
import type * as wire from './generated/membership.ts'
import { isCount } from './decoding.ts'
import { peerIdOfPublicKey, publicKeyOfPeerId } from './peer-id.ts'

interface Author {
  readonly peerId: string
  readonly name: string
}

const states = ['', 'primary', 'standby', 'recovering'] as const
/** PostgreSQL's system identifiers have up to 20 digits. */
const systemForm = /^[0-9A-Za-z-]{1,40}$/
const settingsForm = /^\w[\w. ]{0,399}$/
const timelineMax = 0xffff_ffff

export function copyServerToWire(
  { report, isOrphaned, inUse, cluster, mayCancelReads, otherSettings }: CopyServer,
  author: Author,
): wire.CopyServer {
  return {
    state: report === null ? 0 : states.indexOf(report.state),
    system: report?.system ?? '',
    timeline: report?.timeline ?? 0,
    startedUs: report?.startedUs ?? 0,
    orphaned: isOrphaned,
    ...(mayCancelReads && { mayCancelReads }),
    ...(otherSettings && { otherSettings: otherSettings.join(' ') }),
    ...(inUse === null ? {} : { inUse: inUseToWire(inUse, report, author) }),
    ...(cluster && { cluster: cluster.id, clusterGroup: cluster.group }),
  }
}

function inUseToWire(
  { peerId, name, system, ...inUse }: PrimaryInUse,
  report: ServerReport | null,
  author: Author,
): wire.PrimaryInUse {
  const isAuthor = peerId === author.peerId && name === author.name
  return {
    ...inUse,
    system: system === report?.system ? '' : system,
    publicKey: isAuthor ? new Uint8Array(0) : new Uint8Array(publicKeyOfPeerId(peerId)),
    name: isAuthor ? '' : name,
  }
}

/** Null for a malformed message. */
export function copyServerFromWire(
  { state, system, timeline, startedUs, orphaned, inUse: sent, ...member }: wire.CopyServer,
  author: Author,
): CopyServer | null {
  const name = states[state]
  const isOrphaned = orphaned
  // A later version may know more states.
  const report =
    name === undefined || name === '' ? null : { state: name, system, timeline, startedUs }
  if (report !== null && !isValidTimeline(report)) return null
  if (report !== null && !isCount(startedUs)) return null
  const { cluster: id, clusterGroup: group = 0, mayCancelReads, otherSettings = '' } = member
  if (id !== undefined && !systemForm.test(id)) return null
  const server = {
    report,
    isOrphaned,
    ...(mayCancelReads === true && { mayCancelReads }),
    ...(settingsForm.test(otherSettings) && { otherSettings: otherSettings.split(' ') }),
    ...(id !== undefined && { cluster: { id, group } }),
  }
  if (sent === undefined) return { ...server, inUse: null }
  const inUse = inUseFromWire(sent, system, author)
  return inUse === null ? null : { ...server, inUse }
}

function inUseFromWire(
  { publicKey, name, system, ...sent }: wire.PrimaryInUse,
  reported: string,
  author: Author,
): PrimaryInUse | null {
  const isAuthor = publicKey.length === 0
  const peerId = isAuthor ? author.peerId : peerIdOfPublicKey(publicKey)
  if (peerId === null) return null
  const inUse = {
    ...sent,
    peerId,
    name: isAuthor ? author.name : name,
    system: system === '' ? reported : system,
  }
  return isValidTimeline(inUse) &&
    labelForm.test(inUse.name) &&
    isCount(inUse.sinceMs) &&
    isCount(inUse.foundedMs)
    ? inUse
    : null
}

export function isValidTimeline({
  system,
  timeline,
}: Pick<ServerReport, 'system' | 'timeline'>): boolean {
  return systemForm.test(system) && timeline >= 1 && timeline <= timelineMax
}
