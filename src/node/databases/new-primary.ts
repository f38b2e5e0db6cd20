/** A new primary with takeover acts as a replica until coordination has granted its lease. */
import { type Clock, pause } from '../../base/time/clock.ts'
import type { Databases } from '../../databases/databases.ts'
import { replicaOf } from '../../databases/replication/open-replication.ts'
import type { DatabaseRegistry } from './database-registry.ts'
import type { RegistryView } from './views.ts'

const leaseWaitMs = 5_000
const pollMs = 20

export interface NewPrimaryDeps {
  readonly registry: DatabaseRegistry
  readonly databases: Databases
  readonly clock: Clock
}

/** Waits a moment for the lease of a database that was just registered, and updates its view. */
export async function untilPrimary(
  { registry, databases, clock }: NewPrimaryDeps,
  view: RegistryView,
  signal: AbortSignal,
): Promise<RegistryView> {
  const { name, notes } = view
  if (registry.get(name)?.takeover === undefined) return view
  const refusal = (): string | null => replicaOf(databases.get(name))?.positions?.refusal ?? null
  const untilMs = clock.nowMs() + leaseWaitMs
  while (refusal() !== null && clock.nowMs() < untilMs && !signal.aborted)
    await pause(clock, pollMs, signal)
  const { database } = registry.view(name)
  const why = refusal()
  if (why === null || database === null) return { ...view, database }
  return {
    ...view,
    database: { ...database, role: 'primary', ready: false },
    notes: [...notes, `${name} takes no writes yet: ${why}`],
  }
}
