/** Figures of one database, from the live state and the queries that the page has seen. */
import type { DatabaseView } from '../../../../databases/views.ts'
import type { LiveMemberView, LiveStateView } from '../../../live-views.ts'
import { isUp } from './condition.ts'
import { endedWallMs, QUERIES_MAX, type ShownQuery } from './dashboard-state.ts'
import { hasOwnRow, listedServersOf } from './database-copies.ts'

/** Window of the query rate, the same as that of the node's own rates. */
const rateMs = 10_000

export interface DatabaseSummary {
  readonly copies: number
  /** Copies on nodes that are up. */
  readonly up: number
  /** Names of the nodes whose copy takes writes. */
  readonly primaries: readonly string[]
  readonly queriesPerSecond: number
}

/** Returns null if no member serves the database, and the node lists no server of it. */
export function summaryOf(
  database: string,
  { members, atWallMs }: LiveStateView,
  queries: readonly ShownQuery[],
  view?: DatabaseView,
): DatabaseSummary | null {
  const roleOf = ({ databases }: LiveMemberView): string | undefined =>
    databases.find(({ name }) => name === database)?.role
  const serving = members.filter(
    (member) => roleOf(member) !== undefined && member.state !== 'left' && hasOwnRow(member, view),
  )
  const servers = listedServersOf(view)
  const ready = servers.filter((server) => server.ready)
  if (serving.length + servers.length === 0) return null
  const up = serving.filter(isUp)
  return {
    copies: serving.length + servers.length,
    up: up.length + ready.length,
    primaries: [
      ...ready.filter(({ role }) => role === 'primary').map(({ node }) => node),
      ...up.filter((member) => roleOf(member) === 'primary').map(({ name }) => name),
    ],
    queriesPerSecond: rateOf(database, atWallMs, queries),
  }
}

/** A busy node's last queries span less than ten seconds, so the rate then covers their span. */
function rateOf(database: string, nowMs: number, queries: readonly ShownQuery[]): number {
  const oldest = queries.at(-1)
  const fullMs =
    queries.length === QUERIES_MAX && oldest !== undefined
      ? nowMs - endedWallMs(oldest.query)
      : rateMs
  const spanMs = Math.max(1000, Math.min(rateMs, fullMs))
  const recent = queries.filter(
    ({ query }) =>
      query.database === database && query.sentBy === null && endedWallMs(query) > nowMs - spanMs,
  )
  return (recent.length / spanMs) * 1000
}
