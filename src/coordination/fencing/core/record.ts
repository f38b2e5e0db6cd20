/**
 * A node's record of the fencing tokens that were given out. The log of the group, or etcd, can go
 * back to an earlier state and cannot notice that itself. So every node keeps a record apart from
 * it, and the nodes merge their records.
 *
 * A record that comes from a backup may lack later tokens. It counts again once it is merged with
 * one that was not restored and reaches as far back. The record of a new node proves nothing, nor
 * does that of a node that was down (shared-record.ts).
 */

/** Highest token that a record accepts. Tokens above it still have room below 2^53. */
export const TOKEN_MAX = 9e15

export interface TokenRecord {
  /** Highest token of any lease; 0 before the first. */
  readonly highest: number
  /** Start of the oldest record that was merged into this one; 0 after tokens were raised. */
  readonly sinceWallMs: number
  /** True while the record comes from a backup, and no other has confirmed it. */
  readonly isRestored: boolean
}

/** Merges two records. The order of merges does not matter. */
export function mergeRecords(one: TokenRecord, other: TokenRecord): TokenRecord {
  const sinceWallMs = Math.min(one.sinceWallMs, other.sinceWallMs)
  return {
    highest: Math.max(one.highest, other.highest),
    sinceWallMs,
    isRestored: [one, other].every((each) => each.isRestored || each.sinceWallMs > sinceWallMs),
  }
}

export function isSameRecord(one: TokenRecord, other: TokenRecord): boolean {
  return (
    one.highest === other.highest &&
    one.sinceWallMs === other.sinceWallMs &&
    one.isRestored === other.isRestored
  )
}

/** Reads a record from a file or a peer. Returns null if it is malformed. */
export function readRecord(value: unknown): TokenRecord | null {
  if (typeof value !== 'object' || value === null) return null
  const { highest, sinceWallMs, isRestored } = value as Readonly<Record<string, unknown>>
  return isCount(highest) && isCount(sinceWallMs) && typeof isRestored === 'boolean'
    ? { highest, sinceWallMs, isRestored }
    : null
}

export function isCount(value: unknown): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value >= 0 && value <= TOKEN_MAX
}
