import type { DatabaseOffer } from '../../../mesh/membership/core/types.ts'

/** The role of an announced copy. Copies in other engines, such as PostgreSQL, are plain. */
export function copyRoleOf({ engine, server }: DatabaseOffer): 'source' | 'follower' | 'plain' {
  if (engine !== 'duckdb' || server === undefined) return 'plain'
  return server.report?.state === 'primary' ? 'source' : 'follower'
}

/**
 * Whether a copy is a primary that waits for its record in coordination. It announces no state
 * meanwhile, like a new follower, but names itself as the primary in use.
 */
export function isWaitingPrimary(peerId: string, { engine, server }: DatabaseOffer): boolean {
  return engine === 'duckdb' && server?.report === null && server.inUse?.peerId === peerId
}

/** Returns the names of the databases that one of the members offers as a primary. */
export function databasesWithPrimary(
  records: ReadonlyArray<{ readonly peerId: string; readonly databases: readonly DatabaseOffer[] }>,
): Set<string> {
  const primaries = records.flatMap(({ peerId, databases }) =>
    databases.filter((offer) => offer.role === 'primary' || isWaitingPrimary(peerId, offer)),
  )
  return new Set(primaries.map(({ name }) => name))
}

/**
 * Whether screens call a copy "read-only" instead of "replica": it is a folder or a DuckDB file
 * that follows no primary.
 * @param withPrimary the result of `databasesWithPrimary` for all members, also absent ones
 */
export function isReadOnlyCopy(offer: DatabaseOffer, withPrimary: ReadonlySet<string>): boolean {
  if (offer.engine !== 'duckdb' || offer.role !== 'replica') return false
  return copyRoleOf(offer) !== 'follower' || !withPrimary.has(offer.name)
}
