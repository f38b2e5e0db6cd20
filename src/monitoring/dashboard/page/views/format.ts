/** Formats figures and names for people. Unknown values are a dash. */
import type { LiveMemberView } from '../../../live-views.ts'
import { roleWord } from '../state/role-word.ts'

export const UNKNOWN = '–'

/** Returns about three digits: "0.31 ms", "12.4 ms", "1.25 s". */
export function formatMs(ms: number | null): string {
  if (ms === null || !Number.isFinite(ms)) return UNKNOWN
  if (ms >= 60_000) return formatSpan(ms)
  return ms >= 1000 ? `${threeDigits(ms / 1000)} s` : `${threeDigits(ms)} ms`
}

function threeDigits(value: number): string {
  return value.toFixed(value >= 100 ? 0 : value >= 10 ? 1 : 2)
}

export function formatPercent(percent: number | null): string {
  return percent === null ? UNKNOWN : `${percent.toFixed(0)} %`
}

/** Returns "12 %" for 0.12, and "< 1 %" for a small share, which is not none. */
export function formatShare(ratio: number): string {
  return ratio > 0 && ratio < 0.005 ? '< 1 %' : formatPercent(ratio * 100)
}

export function formatRate(perSecond: number): string {
  return perSecond === 0 ? '0' : threeDigits(perSecond)
}

export function formatCount(count: number, noun: string): string {
  return `${count.toLocaleString('en')} ${noun}${count === 1 ? '' : 's'}`
}

/** Returns "a, b", or "a, b and 7 more". */
export function formatNames(names: readonly string[]): string {
  return names.length > 3
    ? `${names.slice(0, 2).join(', ')} and ${names.length - 2} more`
    : names.join(', ')
}

/** Returns "812 B", "3.4 kB" or "1.2 GB". */
export function formatBytes(bytes: number): string {
  const power = Math.min(4, Math.floor(Math.log10(Math.max(1, bytes)) / 3))
  const value = bytes / 1000 ** power
  return `${power === 0 ? value : threeDigits(value)} ${['B', 'kB', 'MB', 'GB', 'TB'][power]}`
}

/** Returns "12 s", "5 min", "3 h 20 min" or "2 d 4 h". */
export function formatSpan(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1000))
  const minutes = Math.floor(seconds / 60)
  const hours = Math.floor(minutes / 60)
  if (seconds < 60) return `${seconds} s`
  if (minutes < 60) return `${minutes} min`
  const [large, small] =
    hours < 48
      ? [`${hours} h`, minutes % 60 === 0 ? '' : ` ${minutes % 60} min`]
      : [`${Math.floor(hours / 24)} d`, hours % 24 === 0 ? '' : ` ${hours % 24} h`]
  return `${large}${small}`
}

/** Returns the local time of day, such as "19:03:10". */
export function formatClock(wallMs: number): string {
  return new Date(wallMs).toTimeString().slice(0, 8)
}

/** Returns "since 19:03:10 (5 min)", with the day if it is not the same. */
export function formatSince(wallMs: number, nowWallMs: number): string {
  return `since ${formatMoment(wallMs, nowWallMs)} (${formatSpan(nowWallMs - wallMs)})`
}

/** Longer than the widest range of the charts, which need the time of day also in January. */
const RECENT_MS = 100 * 24 * 3_600_000

/** Returns "19:03:10", "23 Dec 19:03" on another day, or "23 Dec 2025" if it is long ago. */
export function formatMoment(wallMs: number, nowWallMs: number): string {
  const [then, now] = [new Date(wallMs), new Date(nowWallMs)]
  if (then.toDateString() === now.toDateString()) return formatClock(wallMs)
  const day = then.toLocaleDateString('en-GB', { day: 'numeric', month: 'short' })
  return then.getFullYear() === now.getFullYear() || Math.abs(nowWallMs - wallMs) < RECENT_MS
    ? `${day} ${formatClock(wallMs).slice(0, 5)}`
    : `${day} ${then.getFullYear()}`
}

/** Returns the end of a PeerId, because all begin alike. */
export function shortPeerId(peerId: string): string {
  return peerId.length <= 10 ? peerId : `…${peerId.slice(-8)}`
}

/** Returns "lyon/r2", or "lyon" without a rack. Nodes without a configured place say "default". */
export function formatPlace(place: string): string {
  const parts = place.split('/').filter((part) => part !== '' && part !== 'default')
  return parts.join('/') || UNKNOWN
}

export function formatDatabases({ databases }: Pick<LiveMemberView, 'databases'>): string {
  if (databases.length > 3) return formatCount(databases.length, 'database')
  return databases
    .map((copy) => {
      const { name, differsFrom = [] } = copy
      const others = differsFrom.length > 2 ? `${differsFrom.length} nodes` : differsFrom.join(', ')
      return `${name} (${roleWord(copy)}${others === '' ? '' : `, differs from ${others}`})`
    })
    .join(', ')
}

/** Returns "member failed (oslo-3)" for the rule `memberFailed`. */
export function formatSubject({
  rule,
  subject,
}: {
  readonly rule: string
  readonly subject: string
}): string {
  const words = rule.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`)
  return subject === '' ? words : `${words} (${subject})`
}

/** Formats one cell of a result. */
export function formatValue(value: unknown): string {
  if (value === null || value === undefined) return 'NULL'
  return typeof value === 'object' ? JSON.stringify(value) : String(value as string | number)
}
