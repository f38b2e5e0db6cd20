/**
 * Positions of writes in a replicated log, as the text `SYSTEM/TIMELINE/LSN`: the identifier of the
 * replicated system, the number of its timeline, and the offset in the log. A failover starts a new
 * timeline. Within one timeline, later writes have higher LSNs.
 */
import { RecentMap } from '../../base/core/recent-map.ts'

export interface Position {
  readonly system: string
  readonly timeline: number
  readonly lsn: bigint
}

const form = /^(\d{1,20})\/(\d{1,10})\/([0-9A-Fa-f]{1,8})\/([0-9A-Fa-f]{1,8})$/
const lowBits = 32n

/** Each read at a replica compares the same few positions several times. */
const recent = new RecentMap<string, Position | null>(16)

/** Null if the text is no position. */
export function readPosition(text: string): Position | null {
  let position = recent.get(text)
  if (position === undefined) recent.set(text, (position = parsePosition(text)))
  return position
}

function parsePosition(text: string): Position | null {
  const [, system, timeline, high, low] = form.exec(text) ?? []
  return system === undefined || high === undefined || low === undefined
    ? null
    : { system, timeline: Number(timeline), lsn: readLsn(high, low) }
}

export function writePosition({ system, timeline, lsn }: Position): string {
  return `${system}/${timeline}/${writeLsn(lsn)}`
}

/** Reads an LSN as PostgreSQL prints it: `16/B374D848`. Null if the text is none. */
export function parseLsn(text: string): bigint | null {
  const [, high, low] = /^([0-9A-Fa-f]{1,8})\/([0-9A-Fa-f]{1,8})$/.exec(text) ?? []
  return high === undefined || low === undefined ? null : readLsn(high, low)
}

/**
 * Returns the later of two positions, since responses may arrive out of write order. A position of
 * another system replaces the known one, because the two cannot be compared.
 */
export function laterPosition(known: string, learned: string): string {
  if (learned === '' || learned === known) return known
  const before = readPosition(known)
  const after = readPosition(learned)
  if (after === null) return known
  if (before === null || before.system !== after.system) return learned
  if (before.timeline !== after.timeline) return before.timeline > after.timeline ? known : learned
  return before.lsn > after.lsn ? known : learned
}

/** Whether two positions lie on one timeline, so that the later one covers the earlier one. */
export function isSameTimeline(one: string, other: string): boolean {
  const [first, second] = [readPosition(one), readPosition(other)]
  return first !== null && first.system === second?.system && first.timeline === second.timeline
}

/** Whether the second position covers the first, on one timeline. */
export function isAtOrBefore(one: string, other: string | null | undefined): boolean {
  const [first, second] = [readPosition(one), readPosition(other ?? '')]
  if (first === null || second === null) return false
  return (
    first.system === second.system && first.timeline === second.timeline && first.lsn <= second.lsn
  )
}

function readLsn(high: string, low: string): bigint {
  return (BigInt(`0x${high}`) << lowBits) | BigInt(`0x${low}`)
}

export function writeLsn(lsn: bigint): string {
  const low = lsn & 0xffff_ffffn
  return `${(lsn >> lowBits).toString(16)}/${low.toString(16)}`.toUpperCase()
}
