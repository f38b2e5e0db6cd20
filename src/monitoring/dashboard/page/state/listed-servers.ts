/** Lets the overview show listed PostgreSQL servers like peers. */
import type { LiveMemberView, LiveStateView } from '../../../live-views.ts'
import type { Route } from './route.ts'

export function withServers(live: LiveStateView): LiveStateView {
  const { servers = [], from } = live
  if (servers.length === 0) return live
  const members = servers.map((server): LiveMemberView => ({
    ...server,
    peerId: server.name,
    isLocal: false,
    stateSinceWallMs: live.atWallMs,
    cpuPercent: null,
    memoryPercent: null,
    overloaded: false,
    isDrill: false,
    place: server.state === 'failed' ? 'listed server' : `listed ${server.databases[0]?.role}`,
  }))
  const distances = servers.flatMap(({ name, latencyMs }) =>
    latencyMs === null ? [] : { from, to: name, rttMs: latencyMs, isMeasured: true },
  )
  return {
    ...live,
    members: [...live.members, ...members],
    distances: [...live.distances, ...distances],
  }
}

/** A server has its address in place of a PeerId. */
export function isServer(peerId: string): boolean {
  return peerId.includes(':')
}

/** The details of a server are on the page of its database. */
export function pageOf({ peerId, name, databases: [first] }: LiveMemberView): Route {
  return isServer(peerId) && first !== undefined
    ? { page: 'database', name: first.name, query: '' }
    : { page: 'node', name, query: '' }
}
