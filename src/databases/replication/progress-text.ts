/** Describes how far a copy has got, for the log and the command line. */
import prettyBytes from 'pretty-bytes'
import { formatDuration } from '../../base/core/duration-text.ts'

export interface FetchProgress {
  readonly doneBytes: number
  readonly totalBytes: number
  /** Null until some bytes have arrived. */
  readonly bytesPerSecond: number | null
}

/** `42% (420 MB of 1 GB), 35 MB/s, 17s left`. */
export function progressText({ doneBytes, totalBytes, bytesPerSecond }: FetchProgress): string {
  const percent = Math.floor((100 * doneBytes) / Math.max(1, totalBytes))
  const share = `${percent}% (${prettyBytes(doneBytes)} of ${prettyBytes(totalBytes)})`
  if (bytesPerSecond === null) return share
  const leftMs = 1_000 * Math.max(1, Math.ceil((totalBytes - doneBytes) / bytesPerSecond))
  return `${share}, ${prettyBytes(bytesPerSecond)}/s, ${formatDuration(leftMs)} left`
}

/** The average rate; null if nothing has arrived in that time. */
export function rateOf(bytes: number, elapsedMs: number): number | null {
  return bytes > 0 && elapsedMs > 0 ? Math.ceil((1_000 * bytes) / elapsedMs) : null
}
