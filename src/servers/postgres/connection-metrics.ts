/** Events that the PostgreSQL server reports for its metrics. */

/**
 * Why the node closed a connection:
 * - `refused`: there was no free slot, or the session could not begin;
 * - `unauthenticated`: the password was wrong, or the login timed out;
 * - `junk`: the client did not speak the protocol;
 * - `stalled`: the client stopped reading;
 * - `memory`: the client left large messages unfinished;
 * - `stopped`: the node stopped, or the user's rights changed.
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
