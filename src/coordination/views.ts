/** Requests and views of `rdb coordination:…`, `rdb leader` and `rdb lease:…`. */

export type CoordinationControl =
  /** Founds a group with the local node as its only voter. Returns a `GroupView`. */
  | { readonly method: 'coordination-init' }
  /** Returns a `GroupView`, or an `EtcdView`. */
  | { readonly method: 'coordination-status' }
  /**
   * Continues with the local node as the only voter, after most others were lost for good. Returns
   * a `GroupView`.
   */
  | { readonly method: 'coordination-recover' }
  /** Returns a `LeaseView` for each lease. */
  | { readonly method: 'leases' }
  /**
   * Waits for a lease and holds it as long as the connection is open. Returns a stream of
   * `LeaseNews`. If the caller disappears, the lease ends after its time; `lease-release` ends it
   * at once.
   */
  | {
      readonly method: 'lease-hold'
      readonly name: string
      readonly ttlMs: number
      /** Maximum wait; null for no limit. */
      readonly waitMs: number | null
      readonly purpose: string
    }
  | { readonly method: 'lease-release'; readonly name: string; readonly token: number }

export type LeaseNews =
  /** Another node holds the lease. */
  | { readonly kind: 'waiting'; readonly holder: string; readonly purpose: string }
  /** The caller holds the lease. Sent again after each renewal. */
  | {
      readonly kind: 'held'
      readonly token: number
      readonly remainingMs: number
      /**
       * End of the remaining time by the monotonic clock of this host, in milliseconds. It stays
       * correct for a reader that was held up.
       */
      readonly endsAtMs: number
    }

export interface GroupVoterView {
  readonly peerId: string
  readonly name: string
  /** False also for a node that is up but cannot vote; see `problem`. */
  readonly isUp: boolean
  readonly isLeader: boolean
  readonly isLocal: boolean
  /** Why the node cannot vote although it is up, such as a full disk; otherwise absent. */
  readonly problem?: string
  /** Last known addresses of a node that is down; otherwise absent. */
  readonly tcpMultiaddrs?: readonly string[]
}

/** State of the connection to etcd, when the nodes agree through it. */
export interface EtcdView {
  readonly etcd: {
    /** The server in use. */
    readonly server: string
    /** Why the last call failed; null if it succeeded. A node calls etcd every few seconds. */
    readonly problem: string | null
  }
}

export interface GroupView {
  /** Id of the group: 32 hexadecimal digits. */
  readonly group: string
  readonly leader: Pick<GroupVoterView, 'peerId' | 'name'> | null
  readonly term: number
  readonly voters: readonly GroupVoterView[]
  /** Voters that may still fail before the group stops; negative when it has lost its quorum. */
  readonly spareVoters: number
  /** Names of the members that agree through another group or etcd; absent without any. */
  readonly rivals?: readonly string[]
}

/** Changes of the coordination group, and leases of this node. */
export interface CoordinationEventView {
  readonly type:
    | 'leader-elected'
    | 'leader-lost'
    | 'group-founded'
    | 'group-joined'
    | 'group-recovered'
    | 'lease-acquired'
    | 'lease-lost'
  readonly atWallMs: number
  readonly reason: string
  /** The present or former leader; otherwise null. */
  readonly peerId: string | null
  /** Name of the lease; otherwise null. */
  readonly lease: string | null
}
