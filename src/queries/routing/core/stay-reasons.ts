/**
 * The reasons why a read stayed at the primary or the local copy, each with advice for the user.
 */
export const STAY_REASONS = {
  'has-room': {
    reason: 'the server was not busy, or the strategy chose it',
    nextStep: 'Nothing is wrong: reads move when that helps.',
  },
  'no-other-copy': {
    reason: 'no other copy was healthy and had room',
    nextStep: 'Add a replica, or repair the copies that are unhealthy.',
  },
  'replica-behind': {
    reason: 'a replica lacked commits that the read had to see',
    nextStep:
      'Reduce the lag of the replicas, or accept older data outside transactions with max-staleness.',
  },
  'async-commit': {
    reason: 'a writer has synchronous_commit = off, and the primary had not sent its last commit',
    nextStep:
      'Give that writer synchronous_commit = local. With wal_writer_delay = 10ms instead, reads use a replica while the primary is busy.',
  },
  'no-positions': {
    reason:
      'the servers report no WAL positions, as on Aurora, so no replica can show that it is current',
    nextStep: 'Set consistency=eventual where reads may miss recent writes.',
  },
  cheap: {
    reason: 'forwarding would have cost this host more than the read',
    nextStep: "Connect to a node at the application's host, with servers=all.",
  },
  hint: {
    reason: 'a hint named the place',
    nextStep: 'Leave out local-only, zone and labels where they are not needed.',
  },
  'after-write': {
    reason: 'the statement or its transaction wrote or locked',
    nextStep: 'Read before the first write, or outside the transaction.',
  },
  'writing-session': {
    reason: "the session's last transactions had needed the primary before a move paid off",
    nextStep: 'Begin transactions that only read with BEGIN READ ONLY.',
  },
  'transaction-mode': {
    reason: 'the transaction was declared READ WRITE, or not known to be READ COMMITTED',
    nextStep: 'Use a plain BEGIN under READ COMMITTED where that is enough.',
  },
  clock: {
    reason: 'the transaction read now(), which must keep its value',
    nextStep: 'Pass the time as a parameter, or use BEGIN READ ONLY.',
  },
  'hidden-clock': {
    reason:
      'the read-only transaction read now() in a view, policy or function, and may do so again',
    nextStep: 'Use statement_timestamp() there, or give each such read a transaction of its own.',
  },
  'fetch-size': {
    reason: 'the read may have had more rows than its fetch size, and a cursor cannot move',
    nextStep:
      'Use LIMIT or a larger fetch size, or BEGIN READ ONLY with the hint prefer-remote, which stays at its replica.',
  },
  refused: {
    reason: 'a replica had lately refused the statement',
    nextStep: 'Declare functions that write as VOLATILE. Other refused reads are tried again.',
  },
  'volatile-function': {
    reason: 'the statement or its transaction called a volatile function',
    nextStep: 'Declare functions that only read as STABLE.',
  },
  'needs-server': {
    reason:
      'it asked about the server itself, or used a cursor, a sequence, an unlogged table or a custom setting',
    nextStep: 'Keep such statements out of transactions with other reads.',
  },
  'long-read': {
    reason: 'the read was long or large, and its replica might have cancelled it',
    nextStep:
      'Set hot_standby_feedback = on at the replicas, and vacuum_truncate = off for the tables. The primary then keeps dead rows while such reads run.',
  },
  'known-process': {
    reason: 'the session had asked for pg_backend_pid(), and may be cancelled by that number',
    nextStep: "Cancel with the driver's own function, which follows a read to any server.",
  },
  pinned: {
    reason: 'the session had state that cannot move',
    nextStep:
      'Use a connection of its own for LISTEN, temporary tables and advisory locks, and leave out pool=session.',
  },
  'not-understood': {
    reason: 'the statement could not be parsed, or its pipeline had not ended',
    nextStep:
      'Send a Sync before waiting for results. The cursors of node-postgres and postgres.js do not: use LIMIT.',
  },
} as const

export type StayReason = keyof typeof STAY_REASONS

export function stayText(stay: StayReason): string {
  return `The read stays at the primary: ${STAY_REASONS[stay].reason}`
}
