/**
 * Proves that a replica lacks no commit although it has not reached a position. The primary sends
 * its log only when something flushes it, so a record that a read has caused, as by pruning a page,
 * can stay unsent for many seconds. A position cannot leave that end out, since an asynchronous
 * commit may lie there.
 *
 * Every commit before a position has a transaction ID below the one that the primary would assign
 * next, when asked later. If all such transactions have ended at the replica, it has those commits.
 */
import { background } from '../../base/background.ts'
import { readPosition, type Position } from '../../query-protocol/core/position.ts'

/** `age` counts from the next transaction ID, and assigns none. */
export const NEXT_TRANSACTION_QUERY = `SELECT id + pg_catalog.age((id % 4294967296)::text::xid)
  FROM pg_catalog.txid_snapshot_xmax(pg_catalog.txid_current_snapshot()) AS id`

export class UnsentLog {
  /** Returns the primary's next transaction ID in the form of a position. Never rejects. */
  readonly #askNext: () => Promise<string | null>
  /** The last position that was asked about, with the primary's answer. */
  #asked: { readonly lsn: bigint; nextId: bigint | null } | null = null
  #isAsking = false
  /** All transactions below this ID have ended at the replica. */
  endedBelow = 0n

  constructor(askNext: () => Promise<string | null>) {
    this.#askNext = askNext
  }

  /** Only the very position counts: after a crash, the primary writes an unsent end anew. */
  hasNoCommitBefore({ lsn }: Position): boolean {
    const asked = this.#asked
    return asked?.lsn === lsn && asked.nextId !== null && this.endedBelow >= asked.nextId
  }

  /** Asks the primary once for each position, in the background. */
  examine({ system, timeline, lsn }: Position): void {
    if (this.#isAsking || this.#asked?.lsn === lsn) return
    const asked = (this.#asked = { lsn, nextId: null as bigint | null })
    this.#isAsking = true
    const answered = this.#askNext().then((text) => {
      this.#isAsking = false
      const next = readPosition(text ?? '')
      if (next?.system === system && next.timeline === timeline) asked.nextId = next.lsn
    })
    background(answered)
  }

  /** Call it when the replica has restarted, or follows another timeline. */
  forget(): void {
    this.#asked = null
    this.endedBelow = 0n
  }
}
