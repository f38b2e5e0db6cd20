import type { Clock } from '../../base/time/clock.ts'
import type { Log } from '../../base/log.ts'
import type { Compression } from '../compression.ts'
import type { QueryHandler } from '../types.ts'

export interface QueryServerCounters {
  streamsAccepted: number
  streamsMalformed: number
  streamsVersionRefused: number
  requests: number
  requestsRefused: number
  succeeded: number
  failed: number
  cancelled: number
  timedOut: number
  stalled: number
  bulkTransfers: number
  bulkRefused: number
}

/** The state that a server shares with its sessions, queries and bulk streams. */
export interface ServerContext {
  readonly handler: QueryHandler
  readonly inFlightPerStreamMax: number
  readonly stallMs: number
  /** Compresses result batches; null if this node does not compress. */
  readonly compression: Compression | null
  readonly clock: Clock
  readonly log: Log | null
  readonly counters: QueryServerCounters
  isDraining(): boolean
  inFlight(): number
  queryStarted(): void
  queryEnded(): void
}
