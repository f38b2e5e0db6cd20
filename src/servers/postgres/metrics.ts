/** Metrics of PostgreSQL clients. */
import { Gauge, Registry } from '@prometheus-io/client'
import { CLOSE_REASONS, type CloseReason, type ConnectionMetrics } from './connection-metrics.ts'
import {
  type Counted,
  countedBy,
  held,
  type Metrics,
  type ObservedDefinition,
  tallied,
} from '../../base/metrics/definition.ts'
import { Tally } from '../../base/metrics/observing.ts'

/** Limit for application names with a series of their own, since clients choose the names. */
const APPLICATIONS_MAX = 50
const OTHERS = 'others'

const definitions = {
  sessions: {
    name: 'reedbase_postgres_sessions',
    type: 'gauge',
    unit: 'count',
    labels: ['application'],
    help: `Connected PostgreSQL clients, limited by postgres.connectionsMax. application: its application_name, empty without one, or ${OTHERS} beyond ${APPLICATIONS_MAX} names.`,
  },
  logins: tallied('postgres_logins', [], 'Sessions that PostgreSQL clients have begun.'),
  ends: tallied(
    'postgres_connections_closed',
    ['reason'],
    'Connections of PostgreSQL clients closed by this node. reason: refused (no free slot, or the session could not begin), unauthenticated (a wrong password, or no login in time), junk (another protocol), stalled (the client stopped reading), memory (too many unfinished large messages) or stopped (with the node, by rdb clients:end, or for changed rights).',
    CLOSE_REASONS,
  ),
} satisfies Readonly<Record<string, ObservedDefinition>>

export const postgresMetrics: Metrics<Counted> = [
  ...Object.values(definitions),
  countedBy(
    'postgres_server_links',
    'kind',
    { opened: 'serverLinksOpened', taken: 'serverLinksTaken' },
    'Tunnels to PostgreSQL servers of peers. kind: opened, or taken (for a transaction).',
  ),
  held(
    'postgres_server_links_lent',
    'serverLinksLent',
    'Connections to the local PostgreSQL server that sessions of other nodes use.',
  ),
]

export class PostgresMetrics implements ConnectionMetrics {
  readonly registry = new Registry()
  readonly #logins = new Tally(definitions.logins, this.registry)
  readonly #ends = new Tally(definitions.ends, this.registry)
  readonly #sessions = new Map<string, number>()

  constructor() {
    const sessions = this.#sessions
    new Gauge({
      name: definitions.sessions.name,
      help: definitions.sessions.help,
      labelNames: definitions.sessions.labels,
      registers: [this.registry],
      collect() {
        this.reset()
        const [named, others] = split([...sessions])
        for (const [application, count] of named) this.set({ application }, count)
        if (others > 0) this.set({ application: OTHERS }, others)
      },
    })
  }

  handleLogin(application: string): void {
    this.#logins.add(1)
    this.#sessions.set(application, (this.#sessions.get(application) ?? 0) + 1)
  }

  handleLogout(application: string): void {
    const left = (this.#sessions.get(application) ?? 1) - 1
    if (left === 0) this.#sessions.delete(application)
    else this.#sessions.set(application, left)
  }

  handleEnd(reason: CloseReason): void {
    this.#ends.add(1, reason)
  }
}

/** Returns the applications with the most sessions, and the session count of the rest. */
function split(
  sessions: Array<[application: string, count: number]>,
): [named: Array<[string, number]>, others: number] {
  const sorted = sessions.sort(([, one], [, other]) => other - one)
  const rest = sorted.slice(APPLICATIONS_MAX)
  return [sorted.slice(0, APPLICATIONS_MAX), rest.reduce((sum, [, count]) => sum + count, 0)]
}
