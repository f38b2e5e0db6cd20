/** Interfaces between the parts of operations, which start-operated-node.ts connects. */
import type { AlertView } from './alerts/views.ts'

export interface AlertsSource {
  /** Returns pending and firing alerts, and those resolved within the last hour. */
  list(): AlertView[]
  /** Yields each alert that fires or is resolved, until the signal aborts. */
  changes(signal: AbortSignal): AsyncIterableIterator<AlertView>
}

/** State of the tables on disk. */
export interface TablesSource {
  /** Returns why the tables cannot be written; null if they can. */
  problem(): {
    readonly code: 'disk-full' | 'read-only' | 'unwritable'
    readonly message: string
    readonly sinceWallMs: number
  } | null
  readonly bytes: number
}
