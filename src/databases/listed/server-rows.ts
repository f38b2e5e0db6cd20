/** Chooses the listed servers that `rdb top` and the dashboard show among the members. */
import type { ListedServerView } from '../views.ts'

export interface ServerRow extends ListedServerView {
  readonly databases: ReadonlyArray<{ readonly name: string; readonly role: string }>
}

/** Returns a row for each address. A server that answers has the row of the peer beside it. */
export function serverRows(all: readonly ListedServerView[] = []): ServerRow[] {
  const shown = all.filter(({ beside, ready }) => beside === undefined || !ready)
  return [...Map.groupBy(shown, ({ name }) => name).values()].map((servers) => ({
    ...(servers.find(({ status }) => status !== 'healthy') ?? (servers[0] as ListedServerView)),
    inFlight: servers.reduce((sum, { inFlight }) => sum + (inFlight ?? 0), 0),
    databases: servers.map(({ database, role }) => ({ name: database, role })),
  }))
}
