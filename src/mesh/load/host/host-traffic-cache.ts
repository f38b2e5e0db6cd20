/** Caches the reading of the host's disks and interfaces, so that scrapes do not wait for it. */
import type { Clock } from '../../../base/time/clock.ts'
import type { Log } from '../../../base/log.ts'
import type { HostTraffic } from './host-traffic.ts'

/** Minimum time between two readings. */
const READING_MS = 15_000

/** Returns a function that waits only for the first reading, and returns null after a failure. */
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
