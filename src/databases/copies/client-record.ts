import { laterPosition } from '../../query-protocol/core/position.ts'

/** The writes of one client in one database, which its next read must see. */
export class ClientRecord {
  /** Covers the client's writes, except for `pending`; empty before the first. */
  position = ''
  /** The last write, while no position is known to cover it. */
  pending: { readonly peerId: string; readonly atMs: number } | null = null

  handlePosition(position: string): void {
    this.position = laterPosition(this.position, position)
    this.pending = null
  }
}
