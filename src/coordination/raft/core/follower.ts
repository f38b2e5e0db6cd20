/** Answers the entries and snapshots of the leader, as a follower (thesis 3.5, 5.1). */
import type { Replica } from './replica.ts'
import type { Message } from './types.ts'

/** Appends entries of the leader. Returns false for a message that no correct leader sends. */
export function handleAppend(
  replica: Replica,
  { from, previous, entries, commit }: Message & { readonly kind: 'append' },
): boolean {
  const { log, commitIndex } = replica
  const lastIndex = previous.index + entries.length
  if (entries.some(({ index }, offset) => index !== previous.index + 1 + offset)) return false
  if (lastIndex <= commitIndex) {
    replica.sendSaved(from, accepted(commitIndex))
    return true
  }
  // Committed entries are the same in the leader's log, so they need no comparison.
  if (previous.index >= commitIndex && !log.matches(previous)) {
    const index = log.lastWithTermUpTo(previous.term, previous.index)
    const hint = { index, term: log.termAt(index) ?? 0 }
    replica.send(from, { kind: 'append-reply', isAccepted: false, index: previous.index, hint })
    return true
  }
  const firstNew = entries.findIndex((entry) => entry.index > commitIndex && !log.matches(entry))
  if (firstNew !== -1) replica.append(entries.slice(firstNew))
  replica.commitTo(Math.min(commit, lastIndex))
  replica.sendSaved(from, accepted(lastIndex))
  return true
}

export function handleSnapshot(
  replica: Replica,
  { from, snapshot }: Message & { readonly kind: 'snapshot' },
): void {
  if (snapshot.index > replica.commitIndex) {
    if (replica.log.matches(snapshot)) replica.commitTo(snapshot.index)
    else replica.restore(snapshot)
  }
  replica.sendSaved(from, accepted(replica.commitIndex))
}

function accepted(index: number): {
  readonly kind: 'append-reply'
  readonly isAccepted: true
  readonly index: number
  readonly hint: null
} {
  return { kind: 'append-reply', isAccepted: true, index, hint: null }
}
