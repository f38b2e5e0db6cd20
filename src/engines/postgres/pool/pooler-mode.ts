/**
 * Finds out whether a pooler passes server sessions between its clients after each transaction. It
 * does not say so, and its login looks like that of a session pooler or a plain proxy. But two of
 * its clients meet the same server process, or one client meets several.
 */
import { RecentMap } from '../../../base/core/recent-map.ts'
import { waitAtMost } from '../../../base/time/clock.ts'
import { systemClock } from '../../../base/time/system-clock.ts'
import type { FoundServer } from '../connections/connection-target.ts'
import type { MeshClient } from '../connections/mesh-client.ts'
import { cut } from '../connections/query-run.ts'

/** RDS Proxy lets a client keep its server session from its first SET on. */
const QUERY = `SET reedbase_relay.probe = ''; SELECT pg_catalog.pg_backend_pid()`
/** A busy pooler may give both clients their own process by chance, but not round after round. */
const ROUNDS = 4
/** A full session pooler lets the second client wait, while it answers the first. */
const SECOND_CLIENT_MS = 1_000
const ROLES_MAX = 10_000

type Ask = (client: MeshClient, sql: string) => Promise<ReadonlyArray<readonly unknown[]>>

/** A pooler has a mode for each role. The answers last until the watch connects again. */
const known = new WeakMap<FoundServer, Map<string, Promise<boolean>>>()

/** @throws the errors of `ask` on this client */
export async function sharesSessions(client: MeshClient, ask: Ask): Promise<boolean> {
  const { found, user = '' } = client
  const byRole = known.get(found) ?? new RecentMap<string, Promise<boolean>>(ROLES_MAX)
  const forget = (): boolean => byRole.delete(user)
  const answer = byRole.get(user) ?? probe(client, ask, forget)
  known.set(found, byRole.set(user, answer))
  return await answer
}

async function probe(first: MeshClient, ask: Ask, forget: () => void): Promise<boolean> {
  const second = first.another().on('error', () => undefined)
  const processOf = async (client: MeshClient): Promise<unknown> =>
    (await ask(client, QUERY))[0]?.[0]
  const seen: { other?: unknown; isRefused?: true } = {}
  try {
    const own = await processOf(first)
    const loggedIn = second.connect().then(async () => (seen.other = await processOf(second)))
    const answered = loggedIn.catch(() => (seen.isRefused = true))
    await waitAtMost(systemClock, SECOND_CLIENT_MS, answered)
    // A transaction pooler serves in turn, so it answers the second client before the last here.
    for (let round = 0; round < ROUNDS && seen.other !== own; round++) {
      if ((await processOf(first)) !== own || (await processOf(first)) !== own) return true
      if (seen.other !== undefined && (await processOf(second)) !== seen.other) return true
    }
    // Without a second client, this connection is treated as shared, and the next one asks again.
    if (seen.isRefused) forget()
    return seen.isRefused ?? seen.other === own
  } catch (error) {
    forget()
    throw error
  } finally {
    cut(second)
  }
}
