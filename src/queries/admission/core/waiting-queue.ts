/** A first-in, first-out queue as a doubly linked list, from which any query can leave in O(1). */
import type { Priority } from '../../../base/core/priority.ts'

export interface WaitingQuery {
  readonly id: string
  readonly priority: Priority
  /** Rank of the priority; 0 is critical. */
  readonly rank: number
  readonly arrivedMs: number
  /** Order of arrival over all queues. */
  readonly sequence: number
  before: WaitingQuery | null
  behind: WaitingQuery | null
}

export class WaitingQueue {
  oldest: WaitingQuery | null = null
  youngest: WaitingQuery | null = null
  length = 0

  append(query: WaitingQuery): void {
    query.before = this.youngest
    if (this.youngest === null) this.oldest = query
    else this.youngest.behind = query
    this.youngest = query
    this.length++
  }

  /** `query` must be in this queue. */
  remove(query: WaitingQuery): void {
    if (query.before === null) this.oldest = query.behind
    else query.before.behind = query.behind
    if (query.behind === null) this.youngest = query.before
    else query.behind.before = query.before
    query.before = null
    query.behind = null
    this.length--
  }
}
