/** Creates the first state on a voter's disk, also after most voters are lost. */
import type { SavedState, Voter } from './types.ts'

const NOBODY = { voters: [], learners: [] }

/**
 * Gap that a recovery leaves in the log index, larger than any number of entries that were lost.
 */
export const RECOVERY_GAP = 2 ** 32

/**
 * Creates a group of one voter. The log begins with a snapshot, so that every later member receives
 * the configuration with it.
 *
 * @param data the state of the new group
 */
export function foundGroup(voter: Voter, data: Uint8Array): SavedState {
  const configuration = { voters: [voter], learners: [] }
  return {
    ballot: { term: 1, votedFor: null },
    snapshot: { index: 1, term: 1, configuration, data },
    entries: [],
  }
}

/** Creates the state of a voter that waits for the leader of a group to add it. */
export function joinGroup(data: Uint8Array): SavedState {
  return {
    ballot: { term: 0, votedFor: null },
    snapshot: { index: 0, term: 0, configuration: NOBODY, data },
    entries: [],
  }
}

/**
 * Continues with one voter after most others were lost (extension). Entries that only the lost
 * voters had are gone, although they may have been committed. The result needs another group id:
 * the lost voters may return, and can still agree among themselves.
 *
 * @param data the state after all entries of `saved`, including the uncommitted ones
 */
export function recoverGroup(saved: SavedState, voter: Voter, data: Uint8Array): SavedState {
  const last = saved.entries.at(-1) ?? saved.snapshot
  const term = Math.max(saved.ballot.term, last.term) + 1
  const configuration = { voters: [voter], learners: [] }
  return {
    ballot: { term, votedFor: null },
    snapshot: { index: last.index + RECOVERY_GAP, term, configuration, data },
    entries: [],
  }
}
