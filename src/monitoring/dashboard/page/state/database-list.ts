/** The databases of the mesh with their copies, primary and lag, for the overview. */
import type { AvoidedCopy } from '../../../../databases/copies/core/trouble.ts'
import type { DatabaseView } from '../../../../databases/views.ts'
import type { LiveMemberView } from '../../../live-views.ts'
import { type Condition, isUp } from './condition.ts'
import { hasOwnRow, listedServersOf } from './database-copies.ts'

export interface ListedDatabase {
  readonly name: string
  readonly condition: Extract<Condition, 'failed' | 'unhealthy' | 'degraded' | 'healthy'>
  /** The worst that is true of the database, in a word or two. */
  readonly status: string
  /** Copies on nodes that have not left. */
  readonly copies: number
  readonly ready: number
  /** Names of the nodes whose ready copy takes writes. */
  readonly primaries: readonly string[]
  /** Lag of the ready copy that is farthest behind; null if none reports one. */
  readonly lagMs: number | null
  readonly engines: readonly string[]
}

const urgency = { failed: 0, unhealthy: 1, degraded: 2, healthy: 3 }

/**
 * Returns the databases that need attention first, then by name. The members say which copies
 * exist, because `views` lacks those of failed nodes and is a few seconds older.
 */
export function listDatabases(
  members: readonly LiveMemberView[],
  views: readonly DatabaseView[],
  avoided: readonly AvoidedCopy[] = [],
): ListedDatabase[] {
  const byName = new Map(views.map((view) => [view.name, view]))
  const offers = new Map<string, Offer[]>()
  for (const view of views) {
    const servers = listedServersOf(view).map(({ peerId, node: name, role }): Offer => ({
      member: { peerId, name, state: 'alive' },
      role,
      differs: false,
    }))
    if (servers.length > 0) offers.set(view.name, servers)
  }
  for (const member of members.filter(({ state }) => state !== 'left'))
    for (const { name, role, differsFrom } of member.databases) {
      if (!hasOwnRow(member, byName.get(name))) continue
      const known = offers.get(name) ?? []
      known.push({ member, role, differs: differsFrom !== undefined })
      offers.set(name, known)
    }
  return [...offers]
    .map(([name, copies]) => listed(name, copies, byName.get(name)))
    .map((database): ListedDatabase =>
      database.condition === 'healthy' && avoided.some((copy) => copy.database === database.name)
        ? { ...database, condition: 'degraded', status: 'Degraded' }
        : database,
    )
    .sort(
      (one, other) =>
        urgency[one.condition] - urgency[other.condition] ||
        one.name.localeCompare(other.name, 'en', { numeric: true }),
    )
}

interface Offer {
  /** A member, or a listed server. */
  readonly member: Pick<LiveMemberView, 'peerId' | 'name' | 'state'>
  readonly role: string
  readonly differs: boolean
}

function listed(
  name: string,
  offers: readonly Offer[],
  view: DatabaseView | undefined,
): ListedDatabase {
  const copies = new Map(view?.copies.map((copy) => [copy.peerId, copy]))
  const ready = offers.filter(
    ({ member }) => isUp(member) && copies.get(member.peerId)?.ready !== false,
  )
  const lagsMs = ready.flatMap(({ member }) => copies.get(member.peerId)?.lagMs ?? [])
  const engines = [...new Set(view?.copies.map(({ engine }) => engine))]
  const [condition, status] = statusOf(offers, ready, engines)
  return {
    name,
    condition,
    status,
    copies: offers.length,
    ready: ready.length,
    primaries: ready.filter(isPrimary).map(({ member }) => member.name),
    lagMs: lagsMs.length === 0 ? null : Math.max(...lagsMs),
    engines,
  }
}

function statusOf(
  offers: readonly Offer[],
  ready: readonly Offer[],
  engines: readonly string[],
): readonly [ListedDatabase['condition'], string] {
  if (ready.length === 0) return ['failed', 'Down']
  // Databases of data files never have a primary.
  const needsPrimary = offers.some(isPrimary) || engines.includes('postgres')
  if (needsPrimary && !ready.some(isPrimary)) return ['unhealthy', 'No primary']
  if (ready.length < offers.length) return ['degraded', 'Degraded']
  return ready.some(({ differs }) => differs) ? ['degraded', 'Copies differ'] : ['healthy', 'Ready']
}

function isPrimary({ role }: Offer): boolean {
  return role === 'primary'
}
