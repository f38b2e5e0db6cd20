/** Views of `rdb coordination:…` and `rdb leader`. */

export interface GroupVoterView {
  readonly peerId: string
  readonly name: string
  /** False also for a node that is up but cannot vote; see `problem` and `hasLostLog`. */
  readonly isUp: boolean
  readonly isLeader: boolean
  readonly isLocal: boolean
  /** Why the node cannot vote although it is up, such as a full disk; otherwise absent. */
  readonly problem?: string
  /** True if the node is up without its log, as after a restore, and no leader refills it. */
  readonly hasLostLog?: true
  /** Last known addresses of a node that is down; otherwise absent. */
  readonly tcpMultiaddrs?: readonly string[]
}

/** State of the connection to etcd, when the nodes agree through it. */
export interface EtcdView {
  readonly etcd: {
    /** The server in use. */
    readonly server: string
    /** Why the last call failed, or that etcd is full; else null. Checked every few seconds. */
    readonly problem: string | null
  }
}

/** The answer of `rdb coordination:status`. */
export type CoordinationView = (GroupView | EtcdView) & {
  /** Why this node refuses leases although a quorum may answer; otherwise absent. */
  readonly tokenProblem?: string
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
