/**
 * The part of a server's connections that one node may have. Each node takes only a part of what
 * all others leave, so nodes settle on equal shares without talking, and some room always remains.
 */

/** A limit of the server, and the connections of others that count towards it. */
export interface Room {
  readonly max: number
  readonly foreign: number
}

const SHARE = 2 / 3
const SHARE_WITH_RESERVE = 3 / 4
/** Part of all connections that stays free for direct clients, even if little else does. */
const KEPT_FREE = 0.05
const SHARE_MIN = 2
/** A role or a database with no more room than this may fill it. */
const SMALL_ROOM = 10

/** `asked` is the largest size that an operator has given a pool. */
export function shareOfServer({ max, foreign }: Room, asked: number, withReserve: boolean): number {
  const free = max - foreign
  const share = Math.floor((withReserve ? SHARE_WITH_RESERVE : SHARE) * free)
  const least = Math.max(SHARE_MIN, asked) + Number(withReserve)
  return Math.max(least, Math.min(share, free - Math.ceil(KEPT_FREE * max)))
}

/**
 * The node's share of a CONNECTION LIMIT. The last connection is left to others, unless the queue
 * has stalled. The share is at least 1, so that a refusal comes from the server.
 */
export function shareOfLimit({ max, foreign }: Room, asked: number, isStalled: boolean): number {
  const free = max - foreign
  const usable = isStalled || max <= SHARE_MIN ? free : free - 1
  const least = Math.min(usable, Math.max(SMALL_ROOM, asked))
  return Math.max(1, least, Math.floor(SHARE_WITH_RESERVE * free))
}
