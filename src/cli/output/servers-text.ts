/** Formats the PostgreSQL servers to which the local node connects itself. */
import type { ListedServerView } from '../../databases/views.ts'
import { counted } from './format.ts'

/** Returns `shop (3 listed servers, 1 down, primary db1:5432)` for each database. */
export function listedDatabases(all: readonly ListedServerView[] = []): string[] {
  return [...Map.groupBy(all, ({ database }) => database)].map(([database, servers]) => {
    const down = servers.filter(({ ready }) => !ready).length
    const primary = servers.find(({ ready, role }) => ready && role === 'primary')
    const facts = [
      counted(servers.length, 'listed server'),
      ...(down === 0 ? [] : [`${down} down`]),
      primary === undefined ? 'no primary among them' : `primary ${primary.name}`,
    ]
    return `${database} (${facts.join(', ')})`
  })
}

export function serverProblems(
  servers: readonly ListedServerView[] = [],
): Array<{ name: string; problem: { reason: string; nextStep: string } }> {
  return servers.flatMap(({ database, name, statusReason: reason, nextStep }) =>
    reason === null || nextStep === null
      ? []
      : { name: `${database} at ${name}`, problem: { reason, nextStep } },
  )
}

/** Adds the name of the peer beside a listed server. */
export function withPeer(text: string, beside: ListedServerView['beside']): string {
  return beside === undefined ? text : `${text} beside ${beside.name}`
}
