/**
 * Proves that a replica lacks no commit although it has not reached a position. The primary sends
 * its log only when something flushes it, so the records of an open transaction, or of a read that
 * has pruned a page, can stay unsent for many seconds. A position cannot leave that end out, since
 * an asynchronous commit may lie there.
 *
 * So the primary lists the transactions that have committed and may lie beyond what the replica has
 * replayed (recent-commits.ts). Once those are committed at the replica, it has all commits before
 * the position that was asked about, and before earlier ones.
 */
import { background } from '../../../base/background.ts'
import { dropOldest } from '../../../base/core/recent-map.ts'
import type { Position } from '../../../query-protocol/core/position.ts'
import type { CommitQuestion, Commits } from './recent-commits.ts'

/**
 * Whether all transactions in $1 are visible. The snapshot comes first, because `txid_status` fails
 * for an ID that the replica has not seen yet.
 */
export const HAS_COMMITS = `NOT EXISTS (SELECT FROM pg_catalog.unnest($1::pg_catalog.int8[]) AS id
  WHERE CASE WHEN id < pg_catalog.txid_snapshot_xmax(pg_catalog.txid_current_snapshot())
    THEN pg_catalog.txid_status(id) IS DISTINCT FROM 'committed' ELSE true END)`

const POSITIONS_MAX = 64
/** A position that has got no list is asked about again after this time. */
const ASK_AGAIN_MS = 20
/** The server flushes whole pages in the background, and these may end within a record. */
const PAGE_BYTES = 8192n

/** Commits that the replica has to get, and the positions that it then counts as having. */
export interface Awaited extends Commits {
  readonly positions: readonly bigint[]
}

export class CommitProof {
  readonly #ask: (question: CommitQuestion) => Promise<Commits | null>
  /** Only the very position counts: after a crash, the primary writes an unsent end anew. */
  readonly #proven = new Set<bigint>()
  /** The positions that reads have waited for, with the time of their last question. */
  #wanted = new Map<bigint, number>()
  #awaited: Awaited | null = null
  /** Resolves to whether the primary has given a list; null unless it is being asked. */
  answer: Promise<boolean> | null = null

  /** `ask` must not reject. */
  constructor(ask: (question: CommitQuestion) => Promise<Commits | null>) {
    this.#ask = ask
  }

  get awaited(): Awaited | null {
    return this.#awaited
  }

  covers({ lsn }: Position): boolean {
    return this.#proven.has(lsn)
  }

  /** Asks the primary in the background, unless a list for the position is known or on its way. */
  examine(question: CommitQuestion, nowMs: number): void {
    const [{ lsn }, wanted] = [question.wanted, this.#wanted]
    if (this.#awaited?.positions.includes(lsn) === true) return
    if (!wanted.has(lsn)) dropOldest(wanted.set(lsn, -Infinity), POSITIONS_MAX)
    if (this.answer !== null || nowMs - (wanted.get(lsn) as number) < ASK_AGAIN_MS) return
    const known = [...wanted.set(lsn, nowMs).keys()].filter((one) => one <= lsn)
    this.answer = this.#ask(question).then((commits) => {
      this.answer = null
      if (commits === null || wanted !== this.#wanted) return false
      // What is flushed will arrive, and another replica may show it before the primary does.
      const awaited = { ...commits, positions: known.filter((one) => one > commits.flushed) }
      this.#awaited = awaited
      if (commits.ids.length === 0) this.handleArrived(awaited)
      return true
    })
    background(this.answer)
  }

  /** The replica has shown that it has these commits. */
  handleArrived(awaited: Awaited): void {
    for (const lsn of awaited.positions) {
      // If `forget` has run since the question, the position is not wanted, and stays unproven.
      if (this.#wanted.delete(lsn)) dropOldest(this.#proven.add(lsn), POSITIONS_MAX)
    }
    if (awaited === this.#awaited) this.#awaited = null
  }

  /** Call it when the replica or its primary has restarted, or there is another timeline. */
  forget(): void {
    this.#proven.clear()
    this.#wanted = new Map()
    this.#awaited = null
  }
}

/** Whether a replica that still lacks the commits has replayed all that will be sent soon. */
export function isHeldBack({ flushed, isSlowToFlush }: Commits, replayed: bigint): boolean {
  const restBytes = flushed % PAGE_BYTES === 0n ? PAGE_BYTES : 0n
  return isSlowToFlush && replayed + restBytes >= flushed
}
