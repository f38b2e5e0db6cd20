import { laterPosition } from '../../query-protocol/core/position.ts'

/** The state of a copy, as some reads have seen it. */
export interface SeenState {
  readonly peerId: string
  /** Absent until the copy is asked. Resolves to null if there is no answer. */
  position?: Promise<string | null>
  isAskedAgain?: boolean
  /** The copies that are known to have this state. */
  readonly reachedBy: Set<string>
}

/** The writes and reads of one client in one database, which its next read must not fall behind. */
export class ClientRecord {
  /** Covers the client's writes, except for `pending`; empty before the first. */
  position = ''
  /** The last write, while no position is known to cover it. */
  pending: { readonly peerId: string; readonly atMs: number } | null = null
  /** The state of the client's last read at each copy but the local one. */
  seen: readonly SeenState[] = []
  /** Whether it has read at a replica since it was last at the primary. */
  hasReadAtReplica = false

  handlePosition(position: string): void {
    this.position = laterPosition(this.position, position)
    this.pending = null
  }
}
