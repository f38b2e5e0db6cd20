/** The messages of a push-pull exchange (push-pull.ts), their bounds and their sizes. */
import type { Digest } from '../members/table-digest.ts'
import type { SyncEntry } from '../types.ts'

/** Rows in one message, before compression; the next exchange carries the rest. */
export const SYNC_ROWS_BYTES_MAX = 1 << 20
export const SYNC_ROWS_MAX = 8192
/** Prints in one message. */
export const SYNC_PRINTS_MAX = 65_536
/** Two rows or more shrink by a fifth or more when they are compressed; a single one does not. */
export const COMPRESS_FROM_BYTES = 512
/** Tags, lengths, state and age of a row. */
export const ROW_OVERHEAD_BYTES = 16
/** Tag and length of a leave in a row. */
export const ROW_LEAVE_OVERHEAD_BYTES = 3

export type SyncRequest =
  | { readonly kind: 'compare'; readonly salt: number; readonly digest: Digest }
  | { readonly kind: 'whole'; readonly salt: number; readonly entries: readonly SyncEntry[] }
  | {
      readonly kind: 'delta'
      readonly salt: number
      readonly bucketCount: number
      readonly buckets: readonly number[]
      readonly known: readonly number[]
    }
  | { readonly kind: 'push'; readonly entries: readonly SyncEntry[] }

export type SyncAnswer =
  | { readonly kind: 'nothing' }
  | { readonly kind: 'buckets'; readonly prints: Uint16Array }
  | {
      readonly kind: 'entries'
      readonly entries: readonly SyncEntry[]
      readonly wanted: readonly number[]
      readonly isPartial: boolean
    }

/** The entries of a request or an answer, which the machine applies before it replies. */
export function syncEntriesIn(message: SyncRequest | SyncAnswer): readonly SyncEntry[] {
  return 'entries' in message ? message.entries : []
}

/** Upper bound of a row's encoded size, uncompressed. */
export function syncEntryBytes({ signed, leave }: SyncEntry): number {
  return (
    signed.envelope.length +
    ROW_OVERHEAD_BYTES +
    (leave === null ? 0 : leave.envelope.length + ROW_LEAVE_OVERHEAD_BYTES)
  )
}
