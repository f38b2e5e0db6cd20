/** Reports of the PostgreSQL server to its metrics. */

/**
 * Why a connection ended other than by its client: `refused` without a slot, `unauthenticated` by
 * a wrong password or none in time, `junk` for what is not the protocol, `stalled` when the client
 * stopped reading, `memory` when it held back the rest of large messages, `stopped` with the node.
 */
export const CLOSE_REASONS = [
  'refused',
  'unauthenticated',
  'junk',
  'stalled',
  'memory',
  'stopped',
] as const
export type CloseReason = (typeof CLOSE_REASONS)[number]

export interface ConnectionMetrics {
  handleLogin(application: string): void
  handleLogout(application: string): void
  handleEnd(reason: CloseReason): void
}
