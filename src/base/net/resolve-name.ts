/** Looks up a host name as `psql` does: by the system's resolver, with its own time for that. */
import { lookup } from 'node:dns/promises'
import type { Clock } from '../time/clock.ts'
import { withDeadline } from '../time/with-deadline.ts'

/** The resolver waits 5 s for each of up to three name servers, and then asks them once more. */
const LOOKUP_MS_MAX = 35_000

export interface Lookup {
  readonly clock: Clock
  readonly signal?: AbortSignal | undefined
}

/** Returns the IP addresses of a name, in the resolver's order. Rejects if it has none. */
export async function resolveName(host: string, { clock, signal }: Lookup): Promise<string[]> {
  const timeoutError = (): Error => new Error(`no name server answered within ${LOOKUP_MS_MAX} ms`)
  const found = await withDeadline({ clock, signal, timeoutMs: LOOKUP_MS_MAX, timeoutError }, () =>
    lookup(host, { all: true }),
  )
  return found.map(({ address }) => address)
}
