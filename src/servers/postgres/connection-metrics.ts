/** Reports of the PostgreSQL server to its metrics. */

/**
 * Why a connection ended other than by its client: `refused` without a place, `unauthenticated` by
 * a wrong password or none in time, `junk` for what is not the protocol, `stalled` when the client
 * stopped reading, `memory` when it held back the rest of large messages, `stopped` with the node.
 */
export const DOOR_ENDS = [
  'refused',
  'unauthenticated',
  'junk',
  'stalled',
  'memory',
  'stopped',
] as const
export type DoorEnd = (typeof DOOR_ENDS)[number]

export interface DoorObserver {
  handleLogin(application: string): void
  handleLogout(application: string): void
  handleEnd(reason: DoorEnd): void
}
