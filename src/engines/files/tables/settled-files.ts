/** Waits for files that a program is still writing. */
import { closeSync, openSync, readSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { type FileStat, statOf, unsettledMs } from './file-stat.ts'

/** Maximum time that a program gets to complete a file. */
export const SETTLE_MS = 1000
/** A file that has not changed for this long is complete, whatever its last character is. */
const QUIET_MS = 100
const POLL_MS = 10

export type FileStats = ReadonlyArray<FileStat | null>

/**
 * Returns the stats of files as soon as a further change would show in them. Waits briefly for the
 * rest of a text file that was just written and does not end with a line end.
 */
export async function settledStats(
  paths: readonly string[],
  { isText }: { readonly isText: boolean },
): Promise<FileStats> {
  const startMs = Date.now()
  let waited = 0
  for (;;) {
    const stats = paths.map(statOf)
    const wallMs = Date.now()
    const tickMs = Math.max(
      0,
      ...stats.map((stat) => (stat === null ? 0 : unsettledMs(stat, wallMs))),
    )
    const isWritten =
      isText &&
      wallMs - startMs < SETTLE_MS &&
      stats.some(
        (stat, index) =>
          stat !== null &&
          isYoung(stat, wallMs, QUIET_MS) &&
          !endsLine(paths[index] ?? '', stat.size),
      )
    // A log that grows all the time never settles.
    if (!isWritten && (tickMs === 0 || waited++ > 0)) return stats
    await sleep(Math.max(tickMs, isWritten ? POLL_MS : 0))
  }
}

export function isYoung({ ctimeMs }: FileStat, wallMs: number, ms: number): boolean {
  return Math.abs(wallMs - ctimeMs) < ms
}

function endsLine(path: string, size: number): boolean {
  if (size === 0) return true
  const bytes = Buffer.alloc(1)
  try {
    const file = openSync(path, 'r')
    try {
      readSync(file, bytes, 0, 1, size - 1)
    } finally {
      closeSync(file)
    }
  } catch {
    return true // The reader reports what is wrong with the file.
  }
  // UTF-16 ends with a zero byte in one of its two orders.
  return bytes[0] === 0x0a || bytes[0] === 0x0d || bytes[0] === 0
}
