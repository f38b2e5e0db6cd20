/** Looks up a host name as `psql` does: by the system's resolver, with its own time for that. */
import type { LookupAddress } from 'node:dns'
import dns from 'node:dns/promises'
import { errorMessage } from '../errors.ts'
import type { Clock } from '../time/clock.ts'
import { withDeadline } from '../time/with-deadline.ts'

/** The resolver waits 5 s for each of up to three name servers, and then asks them once more. */
const LOOKUP_MS_MAX = 35_000

const REASONS: Readonly<Record<string, string>> = {
  ENOTFOUND: 'no such record',
  ENODATA: 'no such record',
  EAI_AGAIN: 'no name server answers',
  ETIMEOUT: 'no name server answers',
}

export interface Lookup {
  readonly clock: Clock
  readonly signal?: AbortSignal | undefined
  /** The IP version of the wanted addresses. Default: 0, for both. */
  readonly family?: 0 | 4 | 6
}

/** A failed look-up. `code` is the resolver's, such as `ENOTFOUND` or `EAI_AGAIN`. */
export class LookupError extends Error {
  readonly code: string

  constructor(host: string, cause: unknown) {
    const { code = 'EAI_AGAIN' } = cause as NodeJS.ErrnoException
    const reason = REASONS[code] ?? errorMessage(cause)
    super(`the name cannot be resolved: ${reason} for ${host} (${code})`, { cause })
    this.code = code
  }
}

/** Callers share a running look-up, because each blocks one of a few threads until it ends. */
const running = new Map<string, Promise<LookupAddress[]>>()

/**
 * Returns the IP addresses of a name, in the resolver's order.
 * @throws LookupError, also if the name has no address; the signal's reason
 */
export async function resolveName(host: string, lookup: Lookup): Promise<string[]> {
  const { family = 0 } = lookup
  const key = `${family} ${host}`
  const found = await bounded(host, lookup, () => {
    const shared =
      running.get(key) ?? dns.lookup(host, { all: true, family }).finally(() => running.delete(key))
    running.set(key, shared)
    return shared
  })
  return [...new Set(found.map(({ address }) => address))]
}

/** Returns the TXT records of a name. @throws LookupError; the signal's reason */
export async function resolveTexts(host: string, lookup: Lookup): Promise<string[]> {
  const records = await bounded(host, lookup, () => dns.resolveTxt(host))
  return records.map((chunks) => chunks.join(''))
}

async function bounded<Found>(
  host: string,
  { clock, signal }: Lookup,
  ask: () => Promise<Found>,
): Promise<Found> {
  const timeoutError = (): Error => new Error(`no answer within ${LOOKUP_MS_MAX} ms`)
  try {
    return await withDeadline({ clock, signal, timeoutMs: LOOKUP_MS_MAX, timeoutError }, ask)
  } catch (error) {
    signal?.throwIfAborted()
    throw new LookupError(host, error)
  }
}
