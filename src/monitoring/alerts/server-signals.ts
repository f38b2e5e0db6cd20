/** Signals about the PostgreSQL servers to which this node connects itself. */
import type { DatabaseView, ListedServerView } from '../../databases/views.ts'
import { listOfNames } from './advice.ts'
import type { Signal } from './core/alert-book.ts'

export function serverSignals(
  node: string,
  servers: readonly ListedServerView[],
  databases: readonly DatabaseView[],
): Signal[] {
  return [
    ...servers.flatMap((server) => serverSignal(node, server) ?? []),
    ...databases.filter(hasListedServers).flatMap((view) => databaseSignal(node, view) ?? []),
  ]
}

export function hasListedServers({ copies }: DatabaseView): boolean {
  return copies.some(({ isListed }) => isListed)
}

function serverSignal(node: string, server: ListedServerView): Signal | null {
  const { database, name, ready, role, lagMs, statusReason, nextStep } = server
  const about = { subject: `${database} at ${name}`, node, detail: statusReason ?? '' }
  if (!ready)
    return { ...about, rule: 'serverDown', value: 1, ...(nextStep && { remedy: nextStep }) }
  return role === 'primary' ? null : { ...about, rule: 'serverLag', value: lagMs }
}

/** Returns the worst condition of the database; null if it has none. */
function databaseSignal(node: string, { name, copies }: DatabaseView): Signal | null {
  const ready = copies.filter((copy) => copy.ready)
  const down = copies.filter((copy) => !copy.ready).map((copy) => copy.node)
  const detail =
    down.length === 0
      ? 'no listed server takes writes'
      : `${listOfNames(down)} ${down.length === 1 ? 'does' : 'do'} not answer`
  const remedy = `See the state of each server. On ${node}: rdb db:nodes ${name} --node ${node}.`
  const signal = { subject: name, node, value: 1, detail, remedy }
  if (ready.length === 0) return { ...signal, rule: 'noReadyCopy' }
  if (!ready.some(({ role }) => role === 'primary'))
    return {
      ...signal,
      rule: 'noPrimary',
      remedy: `Start the primary, or add it to the URL. If it is gone for good, promote a replica at its server, which loses the writes that it lacks. ${remedy}`,
    }
  return ready.length === 1 && down.length > 0 ? { ...signal, rule: 'lastCopy' } : null
}
