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
