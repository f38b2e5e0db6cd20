/** Counts where the reads of this node's clients ran, and why those that did not move stayed. */
import type { StayReason } from './core/stay-reasons.ts'

export class ReadShares {
  readonly counts = new Map<string, number>()

  /** Runs for each read. `stay` is null for a read that moved to a replica at another node. */
  count(database: string, peerId: string, stay: StayReason | null): void {
    const key = `${database} ${peerId} ${stay}`
    this.counts.set(key, (this.counts.get(key) ?? 0) + 1)
  }
}
