/** Converts records, events and paths for operators: names for PeerIds, and wall-clock times. */
import { writeHostPort } from '../../base/options/values.ts'
import type { MemberEvent, MemberRecord, Path } from './core/types.ts'
import { type Clock, wallOf } from '../../base/time/clock.ts'
import type { MemberEventView, MemberRecordView, PathView } from './views.ts'

interface ViewDeps {
  readonly clock: Clock
  readonly nameOf: (peerId: string) => string
}

export function recordView(record: MemberRecord): MemberRecordView {
  const { datagramPublicKey: _, ...rest } = record
  return rest
}

export function memberEventView(event: MemberEvent, { clock, nameOf }: ViewDeps): MemberEventView {
  const { atMs, record, from, suspectedBy, confirmedBy, ...rest } = event
  return {
    ...rest,
    atWallMs: wallOf(clock, atMs),
    record: recordView(record),
    name: nameOf(record.peerId),
    from: nameOf(from),
    suspectedBy: suspectedBy === null ? null : nameOf(suspectedBy),
    confirmedBy: confirmedBy.map(nameOf),
  }
}

export function pathView(
  path: Path,
  member: { readonly record: MemberRecord } & Pick<PathView, 'state' | 'denied'>,
  { clock, nameOf }: ViewDeps,
): PathView {
  const { peerId, udpHost, udpPort, tcpMultiaddrs } = member.record
  const wall = (monotonicMs: number | null): number | null =>
    monotonicMs === null ? null : wallOf(clock, monotonicMs)
  return {
    peerId,
    name: nameOf(peerId),
    state: member.state,
    finding: path.finding,
    sinceWallMs: wallOf(clock, path.sinceMs),
    udp: writeHostPort({ host: udpHost, port: udpPort }),
    tcp: tcpMultiaddrs[0] ?? null,
    lastAckWallMs: wall(path.lastAckMs),
    lastHeardWallMs: wall(path.lastHeardMs),
    lastIndirectWallMs: wall(path.lastIndirectMs),
    lastStreamWallMs: wall(path.lastStreamMs),
    lostInARow: path.lostInARow,
    denied: member.denied,
  }
}
