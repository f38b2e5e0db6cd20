/**
 * Messages of the membership protocol as bytes (membership.proto): a `Packet` is the payload of a
 * datagram, an `Announcement` a gossipsub message of at most 64 KiB. Both hold at most 64 updates.
 *
 * Decoders return the reason of a refusal and never throw. They leave out and count updates that
 * their subject did not sign. After four invalid signatures they refuse the whole message with the
 * reason `signatures`. Updates, probes and verdicts of an unknown kind come from a later version
 * and are skipped.
 */
import {
  CONFIRMERS_REPORTED_MAX,
  type Evidence,
  type Packet,
  type Probe,
  type Report,
  type Update,
} from '../core/types.ts'
import * as wire from './generated/membership.ts'
import { coordinateFromWire, coordinateToWire } from './coordinate.ts'
import { contain, count, type DecodedFromOthers, isCount, refuse } from './decoding.ts'
import { loadDigestFromWire, loadDigestToWire } from '../../load/wire/load.ts'
import { peerIdOfPublicKey, publicKeyOfPeerId } from './peer-id.ts'
import { toWire } from './record.ts'
import { MessageVerifier, type RecordVerifier } from './signatures.ts'

/** Size limit of a packet. The datagram layer has a tighter limit. */
const packetBytesMax = 1400
/** Largest size of an announcement. */
export const announcementBytesMax = 64 << 10
/** Updates in a packet or an announcement. */
const updatesMax = 64
/** Reports in a packet. */
const reportsMax = 16
/** Broken connections in a packet. */
export const BROKEN_MAX = 16

const updateKinds = { record: 1, suspect: 2, failed: 3, left: 4, removed: 5 } as const
const evidences: readonly (Evidence | null)[] = [
  null,
  'probe',
  'closed',
  'refused',
  'silent',
  'lossy',
  'table',
  'operator',
]
const verdicts: readonly (Report['verdict'] | null)[] = [null, 'dead', 'lossy', 'well']
const probeKinds = { ping: 1, ack: 2, 'ping-request': 3, nack: 4 } as const

export interface Announcement {
  readonly updates: readonly Update[]
  /**
   * Unix milliseconds at the sender. Receivers drop announcements that are too old, as replays, or
   * too far in the future.
   */
  readonly atWallMs: number
  /** Living members to which the author sends it directly; absent if the author does not say. */
  readonly recipients?: number
}

/** @throws RangeError when a number is out of range, which only a bug can cause */
export function encodePacket(packet: Packet): Uint8Array {
  const message: Partial<wire.Packet> = {}
  if (packet.probe !== null) message.probe = probeToWire(packet.probe)
  if (packet.updates.length > 0) message.updates = packet.updates.map(updateToWire)
  if (packet.load !== null) message.load = loadDigestToWire(packet.load)
  if (packet.reports.length > 0) message.reports = packet.reports.map(reportToWire)
  if (packet.coordinate !== null) message.coordinate = coordinateToWire(packet.coordinate)
  if (packet.broken !== undefined)
    message.broken = packet.broken.map((peerId) => toWire(publicKeyOfPeerId(peerId)))
  if (packet.probation !== undefined) {
    const { leftMs, evidence } = packet.probation
    message.probation = { leftMs, evidence: evidences.indexOf(evidence) }
  }
  return wire.Packet.encode(message)
}

/** Fills a short packet up to `bytes` with field 15, which receivers skip. */
export function padPacket(packet: Uint8Array, bytes: number): Uint8Array {
  // The field's tag takes one byte, and its length two.
  const length = bytes - packet.length - 3
  const head = Uint8Array.of((15 << 3) | 2, 0x80 | (length & 0x7f), length >> 7)
  return Buffer.concat([packet, head], bytes)
}

export function decodePacket(
  bytes: Uint8Array,
  verifier: RecordVerifier,
): DecodedFromOthers<Packet> {
  if (bytes.length > packetBytesMax) return refuse('the packet is longer than a datagram')
  const message = contain(() =>
    wire.Packet.decode(bytes, {
      limits: { updates: updatesMax, reports: reportsMax, broken: BROKEN_MAX },
    }),
  )
  if (!message.ok) return message
  const { probe, load, coordinate, probation } = message.value
  const updates = updatesFromWire(message.value.updates, verifier)
  if (!updates.ok) return updates
  const readProbe = probe === undefined ? null : probeFromWire(probe)
  if (readProbe === false) return refuse('the probe is malformed')
  const readLoad = load === undefined ? null : loadDigestFromWire(load)
  if (load !== undefined && readLoad === null) return refuse('the load digest is out of range')
  const reports = reportsFromWire(message.value.reports)
  if (reports === null) return refuse('a report is malformed')
  const readCoordinate = coordinate === undefined ? null : coordinateFromWire(coordinate)
  if (coordinate !== undefined && readCoordinate === null)
    return refuse('the coordinate is out of range')
  const broken = message.value.broken.flatMap((key) => peerIdOfPublicKey(key) ?? [])
  return {
    ...updates,
    value: {
      probe: readProbe,
      updates: updates.value,
      load: readLoad,
      reports,
      coordinate: readCoordinate,
      ...(broken.length > 0 && { broken }),
      ...(probation && {
        probation: { leftMs: probation.leftMs, evidence: evidences[probation.evidence] ?? 'probe' },
      }),
    },
  }
}

/** @throws RangeError for more than 64 updates or 64 KiB */
export function encodeAnnouncement(announcement: Announcement): Uint8Array {
  if (announcement.updates.length > updatesMax)
    throw new RangeError(`an announcement of more than ${updatesMax} updates`)
  const bytes = wire.Announcement.encode({
    updates: announcement.updates.map(updateToWire),
    sentWallMs: count(Math.round(announcement.atWallMs)),
    recipients: announcement.recipients ?? 0,
  })
  if (bytes.length > announcementBytesMax)
    throw new RangeError('an announcement of more than 64 KiB')
  return bytes
}

export function decodeAnnouncement(
  bytes: Uint8Array,
  verifier: RecordVerifier,
): DecodedFromOthers<Announcement> {
  if (bytes.length > announcementBytesMax) return refuse('the announcement is longer than 64 KiB')
  const message = contain(() =>
    wire.Announcement.decode(bytes, { limits: { updates: updatesMax } }),
  )
  if (!message.ok) return message
  const updates = updatesFromWire(message.value.updates, verifier)
  if (!updates.ok) return updates
  const { sentWallMs: atWallMs, recipients } = message.value
  if (!isCount(atWallMs)) return refuse('the time of sending is out of range')
  const value = { updates: updates.value, atWallMs, ...(recipients === 0 ? {} : { recipients }) }
  return { ...updates, value }
}

const noBytes = new Uint8Array(0)

function probeToWire(probe: Probe): wire.Probe {
  return {
    kind: probeKinds[probe.kind],
    sequence: count(probe.sequence),
    target: probe.kind === 'ping-request' ? toWire(publicKeyOfPeerId(probe.target)) : noBytes,
  }
}

/** Null for an unknown kind, false for a malformed probe. */
function probeFromWire({ kind, sequence, target }: wire.Probe): Probe | null | false {
  if (!isCount(sequence)) return false
  switch (kind) {
    case probeKinds.ping:
      return { kind: 'ping', sequence }
    case probeKinds.ack:
      return { kind: 'ack', sequence }
    case probeKinds.nack:
      return { kind: 'nack', sequence }
    case probeKinds['ping-request']: {
      const peerId = peerIdOfPublicKey(target)
      return peerId === null ? false : { kind: 'ping-request', sequence, target: peerId }
    }
    default:
      return kind === 0 ? false : null
  }
}

const noUpdate: wire.Update = {
  kind: 0,
  envelope: noBytes,
  subject: noBytes,
  incarnation: 0,
  from: noBytes,
  evidence: 0,
  suspectedBy: noBytes,
  confirmedBy: [],
  probeMs: 0,
  suspicionMs: 0,
}

function updateToWire(update: Update): wire.Update {
  const kind = updateKinds[update.kind]
  if (update.kind === 'record')
    return { ...noUpdate, kind, envelope: toWire(update.signed.envelope) }
  if (update.kind === 'left') return { ...noUpdate, kind, envelope: toWire(update.leave.envelope) }
  const claim = {
    ...noUpdate,
    kind,
    subject: key(update.peerId),
    incarnation: count(update.incarnation),
    from: key(update.from),
  }
  if (update.kind === 'removed') return claim
  const accusation = { ...claim, evidence: evidences.indexOf(update.evidence) }
  if (update.kind === 'suspect') return accusation
  return {
    ...accusation,
    suspectedBy: key(update.suspectedBy),
    confirmedBy: update.confirmedBy.slice(0, CONFIRMERS_REPORTED_MAX).map(key),
    probeMs: millis(update.probeMs),
    suspicionMs: millis(update.suspicionMs),
  }
}

function key(peerId: string): Uint8Array<ArrayBuffer> {
  return toWire(publicKeyOfPeerId(peerId))
}

function millis(value: number): number {
  return Math.min(0xffff_ffff, Math.max(0, Math.round(value)))
}

/** Null for a malformed claim. */
function claimFromWire(message: wire.Update): Update | null {
  const { kind, incarnation, probeMs, suspicionMs } = message
  const peerId = peerIdOfPublicKey(message.subject)
  const from = peerIdOfPublicKey(message.from)
  if (peerId === null || from === null || !isCount(incarnation)) return null
  if (kind === updateKinds.removed) return { kind: 'removed', peerId, incarnation, from }
  // An unknown kind of evidence comes from a later version and does not weaken the claim.
  const evidence = evidences[message.evidence] ?? 'probe'
  if (kind === updateKinds.suspect) return { kind: 'suspect', peerId, incarnation, from, evidence }
  const suspectedBy = peerIdOfPublicKey(message.suspectedBy)
  const confirmedBy = message.confirmedBy.map(peerIdOfPublicKey)
  if (
    suspectedBy === null ||
    confirmedBy.length > CONFIRMERS_REPORTED_MAX ||
    !confirmedBy.every((confirmer) => confirmer !== null)
  )
    return null
  return {
    kind: 'failed',
    peerId,
    incarnation,
    from,
    evidence,
    suspectedBy,
    confirmedBy,
    probeMs,
    suspicionMs,
  }
}

function reportToWire(report: Report): wire.Report {
  return {
    subject: key(report.peerId),
    incarnation: count(report.incarnation),
    verdict: verdicts.indexOf(report.verdict),
    evidence: evidences.indexOf(report.evidence),
  }
}

/** Null when a report is malformed. Skips unknown verdicts. */
function reportsFromWire(messages: readonly wire.Report[]): Report[] | null {
  const reports: Report[] = []
  for (const { subject, incarnation, verdict, evidence } of messages) {
    const peerId = peerIdOfPublicKey(subject)
    if (peerId === null || !isCount(incarnation)) return null
    const known = verdicts[verdict]
    if (known !== undefined && known !== null)
      reports.push({
        peerId,
        incarnation,
        verdict: known,
        evidence: evidences[evidence] ?? 'probe',
      })
  }
  return reports
}

/**
 * Refuses the whole message for a malformed update, which is the sender's fault. Skips single
 * updates with an invalid signature, which others made.
 */
function updatesFromWire(
  messages: readonly wire.Update[],
  verifier: RecordVerifier,
): DecodedFromOthers<Update[]> {
  const updates: Update[] = []
  const messageVerifier = new MessageVerifier(verifier)
  let unverified = 0
  let unknown = 0
  for (const message of messages) {
    const { kind, envelope } = message
    if (kind === updateKinds.record) {
      const signed = messageVerifier.verifyRecord(envelope)
      if (signed === null) unverified++
      else updates.push({ kind: 'record', signed })
    } else if (kind === updateKinds.left) {
      const leave = messageVerifier.verifyLeave(envelope)
      if (leave === null) unverified++
      else updates.push({ kind: 'left', leave })
    } else if (
      kind === updateKinds.suspect ||
      kind === updateKinds.failed ||
      kind === updateKinds.removed
    ) {
      const claim = claimFromWire(message)
      if (claim === null) return refuse('an accusation is malformed')
      updates.push(claim)
    } else if (kind === 0) {
      return refuse('an update without a kind')
    } else {
      unknown++
    }
    if (messageVerifier.isForged) return refuse('signatures')
  }
  return { ok: true, value: updates, unverified, unknown }
}
