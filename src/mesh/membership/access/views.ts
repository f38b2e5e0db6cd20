/** The peer lists and permissions, as operators see them. */
import type { PeerAction } from './core/peer-rules.ts'

export interface PeersView {
  readonly entries: ReadonlyArray<{
    readonly list: 'allow' | 'deny'
    readonly peerId: string
    readonly name: string
    readonly source: 'option' | 'command'
  }>
  /** True when the allow list is not empty, so that all other peers are refused. */
  readonly isExclusive: boolean
  /** Members that this node refuses. */
  readonly refused: readonly PeerVerdictView[]
  /** Permissions of admitted peers. */
  readonly permissions: ReadonlyArray<{
    readonly action: PeerAction | 'messages'
    /** Type of the messages that the rule covers; absent for a rule for all types. */
    readonly type?: string
    readonly allowed: 'all' | 'none' | readonly PeerVerdictView[]
  }>
}

export interface PeerVerdictView {
  readonly peerId: string
  readonly name: string
}
