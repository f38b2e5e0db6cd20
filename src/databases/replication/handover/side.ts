/** The seam between a copy and the two sides of a handover. */
import type { NamedNode } from '../takeover/core/record.ts'
import type { Log } from '../../../base/log.ts'
import type { Clock } from '../../../base/time/clock.ts'
import type { Replica } from '../replica.ts'

/** An answer waits this long for the end of the work, and then says `working`. */
export const HOLD_MS = 2_000
export const RETRY_MS = 500

export interface SideDeps {
  readonly replica: Replica
  readonly database: string
  readonly folder: string
  readonly self: NamedNode
  /** Aborts when the copy closes. */
  readonly signal: AbortSignal
  readonly clock: Clock
  readonly log: Log
}
