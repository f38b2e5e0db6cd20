/** Detects whether a file has changed, without reading it. */
import { statSync } from 'node:fs'

/** Includes `ctimeMs`, which changes even when a program sets the modification time back. */
export interface FileStat {
  readonly ino: number
  readonly size: number
  readonly mtimeMs: number
  readonly ctimeMs: number
}

/**
 * The clock of a file system ticks every 1 to 10 ms. A second change within the same tick leaves no
 * trace.
 */
export const TICK_MS = 12

/**
 * Follows links, and returns null for a file that is missing or out of reach. The call blocks for
 * about 4 µs; a promise costs ten times that.
 */
export function statOf(path: string): FileStat | null {
  try {
    const found = statSync(path, { throwIfNoEntry: false })
    if (found === undefined) return null
    const { ino, size, mtimeMs, ctimeMs } = found
    return { ino, size, mtimeMs, ctimeMs }
  } catch {
    return null // The reader of the file reports the error, for its table alone.
  }
}

export function isSameStat(a: FileStat | null, b: FileStat | null): boolean {
  if (a === null || b === null) return a === b
  return a.size === b.size && a.mtimeMs === b.mtimeMs && a.ctimeMs === b.ctimeMs && a.ino === b.ino
}

/** Returns the time until a further change would get a different timestamp. */
export function unsettledMs({ ctimeMs }: FileStat, wallMs: number): number {
  // The clock of a file server may be ahead.
  return Math.min(Math.max(0, ctimeMs + TICK_MS - wallMs), TICK_MS)
}
