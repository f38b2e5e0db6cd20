import { laterPosition } from '../../query-protocol/core/position.ts'
import type { SeenState } from './seen-states.ts'

/** The writes and reads of one client in one database, which its next read must not fall behind. */
export class ClientRecord {
  /** Covers the client's writes, except for `pending`; empty before the first. */
  position = ''
  /** The last write, while no position is known to cover it. */
  pending: { readonly peerId: string; readonly atMs: number } | null = null
  /** The state of the client's last read at each copy but the local one. */
  seen: readonly SeenState[] = []

  handlePosition(position: string): void {
    this.position = laterPosition(this.position, position)
    this.pending = null
  }
}
