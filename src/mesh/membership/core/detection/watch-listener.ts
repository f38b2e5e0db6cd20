/** Callbacks through which an observer's watches report to the rest of the machine. */
import type { MemberEntry } from '../members/member-table.ts'
import type { Evidence } from '../types.ts'
import type { Watch } from './watch.ts'

/** This observer's own verdict on a subject. */
export interface Finding {
  readonly subject: MemberEntry
  readonly evidence: Evidence
  /** Time of the first ping behind the verdict. */
  readonly startedMs: number
  /** True if this node is one of the observers that announce the verdict. */
  readonly announces: boolean
}

export interface WatchListener {
  /** Called when this observer finds the subject dead. */
  readonly onFound: (nowMs: number, finding: Finding) => void
  /** Called when the observers agree; `confirmedBy` lists the others. */
  readonly onAgreed: (nowMs: number, finding: Finding, confirmedBy: readonly string[]) => void
  /** Called when the subject answers no ping, but its host accepts connections. */
  readonly onHung: (nowMs: number, watch: Watch) => void
}
