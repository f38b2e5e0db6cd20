/** Caches the host's disk and network counters, so that a metrics scrape does not wait for them. */
import type { Clock } from '../../../base/time/clock.ts'
import type { Log } from '../../../base/log.ts'
import type { HostTraffic } from './host-traffic.ts'

/** Minimum time between two readings of the disk and network counters. */
const READING_MS = 15_000

/**
 * Wraps `read` in a cache that refreshes in the background. The returned function waits only for
 * the first reading, and returns null if the last reading failed.
 */
export function cachedHostTraffic(
  read: () => Promise<HostTraffic>,
  { clock, log }: { readonly clock: Clock; readonly log: Log },
): () => Promise<HostTraffic | null> {
  let traffic: HostTraffic | null = null
  let readAtMs = -Infinity
  let reading: Promise<void> | null = null
  const refresh = async (): Promise<void> => {
    traffic = await read().catch((error: unknown) => {
      log.debug({ err: error }, 'could not read the disks and interfaces of this host')
      return null
    })
    readAtMs = clock.nowMs()
    reading = null
  }
  return async () => {
    if (clock.nowMs() - readAtMs >= READING_MS) reading ??= refresh()
    if (readAtMs === -Infinity) await reading
    return traffic
  }
}
