import type { DatabaseOffer } from '../../../mesh/membership/core/types.ts'

/** The part of an announced copy. Copies in other engines, such as PostgreSQL, are plain. */
export function partOf({ engine, server }: DatabaseOffer): 'source' | 'follower' | 'plain' {
  if (engine !== 'duckdb' || server === undefined) return 'plain'
  return server.report?.state === 'primary' ? 'source' : 'follower'
}
