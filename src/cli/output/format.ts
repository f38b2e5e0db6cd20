/** Formats numbers, times and addresses for the text output of all commands. */
import { formatDuration } from '../../base/core/duration-text.ts'

export { default as formatBytes } from 'pretty-bytes'

export function formatPercent(percent: number | null): string {
  return percent === null ? '–' : `${Math.round(percent)}%`
}

/** Formats a part with its share of the total: `1 (33%)`. */
export function formatShare(part: number, total: number): string {
  return `${part} (${total === 0 ? 0 : Math.round((part / total) * 100)}%)`
}

export function formatCount(count: number): string {
  return count.toLocaleString('en-US')
}

/** `1 query`, `1,200 queries`. */
export function counted(count: number, one: string, many = `${one}s`): string {
  return `${formatCount(count)} ${count === 1 ? one : many}`
}

/** `a, b and 3 more`. */
export function listed(items: readonly string[], max: number): string {
  const shown = items.slice(0, max).join(', ')
  return items.length <= max ? shown : `${shown} and ${items.length - max} more`
}

/** Breaks a line between words only, so that commands and paths can be copied. */
export function wrapWords(text: string, width: number): string[] {
  const lines: string[] = []
  for (const word of text.split(' ')) {
    const last = lines.at(-1)
    if (last !== undefined && last.length + 1 + word.length <= width)
      lines[lines.length - 1] = `${last} ${word}`
    else lines.push(word)
  }
  return lines
}

export function formatLatency(ms: number | null): string {
  return ms === null ? '–' : formatDuration(ms)
}

/** `3s ago`. A time in the future is `now`, because clocks of processes differ a little. */
export function formatAge(thenWallMs: number | null, nowWallMs: number): string {
  if (thenWallMs === null) return '–'
  const ageMs = Math.max(0, nowWallMs - thenWallMs)
  return ageMs < 1_000 ? 'now' : `${formatDuration(Math.floor(ageMs / 1000) * 1000)} ago`
}

/** Local time to the millisecond: `14:03:07.042`. */
export function formatTime(wallMs: number): string {
  return `${formatClock(wallMs)}.${String(new Date(wallMs).getMilliseconds()).padStart(3, '0')}`
}

/** Local time to the second: `14:03:07`. */
export function formatClock(wallMs: number): string {
  const date = new Date(wallMs)
  return [date.getHours(), date.getMinutes(), date.getSeconds()]
    .map((value) => String(value).padStart(2, '0'))
    .join(':')
}

/** Formats a time as local date and time to the minute: `2026-07-14 14:03`. */
export function formatMoment(wallMs: number): string {
  return `${formatDay(wallMs)} ${formatClock(wallMs).slice(0, 5)}`
}

/** Local date: `2026-07-14`. */
export function formatDay(wallMs: number): string {
  const date = new Date(wallMs)
  return [date.getFullYear(), date.getMonth() + 1, date.getDate()]
    .map((value) => String(value).padStart(2, '0'))
    .join('-')
}

/** `10.0.0.1:7400` for a TCP multiaddr. Other forms are returned unchanged. */
export function formatAddress(multiaddr: string): string {
  const [, family, host, port] =
    /^\/(ip4|ip6|dns\w*)\/([^/]+)\/tcp\/(\d+)(?:\/p2p\/[^/]+)?$/.exec(multiaddr) ?? []
  if (host === undefined || port === undefined) return multiaddr
  return family === 'ip6' ? `[${host}]:${port}` : `${host}:${port}`
}
