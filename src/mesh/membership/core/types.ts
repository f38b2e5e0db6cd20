/** The shapes that membership exchanges with its driver and its peers. */
import type { ClusterMembership } from '../../../base/core/clusters.ts'
import type { Coordinate } from '../../latency/core/coordinate.ts'
import type { Labels } from '../../../base/core/labels.ts'
import type { Prices } from './prices.ts'

export type MemberState = 'joining' | 'alive' | 'suspect' | 'failed' | 'left'

export const NODE_ROLES = ['data', 'witness', 'application'] as const
export type NodeRole = (typeof NODE_ROLES)[number]

export interface DatabaseOffer {
  readonly name: string
  /** `primary`: the copy takes writes. */
  readonly role: 'primary' | 'replica'
  readonly engine: string
  /** Absent where no server fails over by itself. */
  readonly server?: CopyServer
  /** Present if PostgreSQL clients log in to the copy's server as their own roles. */
  readonly hasServerRoles?: true
  /** Present if the database has `consistency=strong` at that member. */
  readonly hasStrongReads?: true
}

/** The server behind a copy (databases/writer/core/primary-choice.ts). */
export interface CopyServer {
  /** Null while the server does not answer. */
  readonly report: ServerReport | null
  /** True for a replica that has lost its primary. */
  readonly isOrphaned: boolean
  /** Present for a PostgreSQL replica whose settings let it cancel long reads. */
  readonly mayCancelReads?: true
  /** Some settings for which reads avoid a PostgreSQL replica. `isOrphaned` is then set, too. */
  readonly otherSettings?: readonly string[]
  /** The primary in use, as far as the member knows. */
  readonly inUse: PrimaryInUse | null
  /** Present if the server is one of several that all take writes. */
  readonly cluster?: ClusterMembership
}

/** A node's description of itself. Only its own key can sign it, and so raise its incarnation. */
export interface MemberRecord {
  readonly peerId: string
  readonly name: string
  /**
   * Starts at the unix milliseconds of the node's start, so that a restart outranks earlier claims;
   * rises by one with each refutation or change.
   */
  readonly incarnation: number
  readonly tcpMultiaddrs: readonly string[]
  readonly udpHost: string
  readonly udpPort: number
  readonly datagramPublicKey: Uint8Array
  /** Unix milliseconds of the start that made the datagram key. */
  readonly datagramEpoch: number
  readonly datacenter: string
  readonly rack: string
  /** Relative weight, 1 by default. */
  readonly capacity: number
  readonly databases: readonly DatabaseOffer[]
  readonly softwareVersion: string
  /** The commit that the software was built from. Absent if unknown. */
  readonly softwareBuild?: string
  readonly wireVersion: number
  /**
   * Unix milliseconds since when this identity has held its name, across restarts; see names.ts.
   */
  readonly nameSinceMs: number
  readonly labels: Labels
  /** Hashes of the receivers that the node posts alerts to; absent without any. */
  readonly alertReceivers?: readonly number[]
  /** Promotions that the member has seen among its listed servers. Absent without any. */
  readonly promotions?: readonly SeenPromotion[]
  /**
   * Present if the member serves all databases of a PostgreSQL server: its system identifier, or
   * empty while `databases` may lack some.
   */
  readonly allDatabasesOf?: string
  /** Absent if the node's databases decide; see members/roles.ts. */
  readonly role?: NodeRole
  /** True if the node reaches the servers of a database directly, without a copy of its own. */
  readonly listsServers?: boolean
  /**
   * The node's coordination backend: the first 8 digits of its coordination group, or `etcd`.
   * Absent without either.
   */
  readonly coordination?: string
  /** Absent if the member states none. */
  readonly prices?: Prices | undefined
}

/** A record with the exact bytes that its subject signed; other members pass those bytes on. */
export interface SignedRecord {
  readonly record: MemberRecord
  readonly envelope: Uint8Array
}

/** A leave message signed by its subject, so that nobody else can make a member leave. */
export interface SignedLeave {
  readonly peerId: string
  readonly incarnation: number
  readonly envelope: Uint8Array
}

/**
 * The grounds for a claim against a member:
 * - `probe`: no ack, neither directly nor through helpers;
 * - `closed`: its connection closed without a goodbye, and it has answered no ping since;
 * - `refused`: its host refuses connections to its port;
 * - `silent`: its host does not answer a TCP connect;
 * - `lossy`: it answers, but loses far more packets than other members do;
 * - `table`: another member's table lists it as failed;
 * - `operator`: an operator removed it.
 */
export type Evidence = 'probe' | 'closed' | 'refused' | 'silent' | 'lossy' | 'table' | 'operator'

/** The content of gossip. The driver verifies signatures before the machine sees an update. */
export type Update =
  | { readonly kind: 'record'; readonly signed: SignedRecord }
  | SuspectUpdate
  | FailedUpdate
  | { readonly kind: 'left'; readonly leave: SignedLeave }
  | RemovedUpdate

export interface SuspectUpdate {
  readonly kind: 'suspect'
  readonly peerId: string
  readonly incarnation: number
  /** The accuser. */
  readonly from: string
  readonly evidence: Evidence
}

/** An operator removed a member that is not expected back (`rdb members:force-leave`). */
export interface RemovedUpdate {
  readonly kind: 'removed'
  readonly peerId: string
  readonly incarnation: number
  /** The node where the operator ordered the removal. */
  readonly from: string
}

/** The verdict that a member has failed, with the facts that each member's event reports. */
export interface FailedUpdate {
  readonly kind: 'failed'
  readonly peerId: string
  readonly incarnation: number
  /** The member that declared the failure. */
  readonly from: string
  readonly evidence: Evidence
  readonly suspectedBy: string
  /** At most `CONFIRMERS_REPORTED_MAX`, without the first accuser. */
  readonly confirmedBy: readonly string[]
  /** From the start of the probe to the suspicion, at the declaring member. */
  readonly probeMs: number
  /** From the suspicion to the verdict, at the declaring member. */
  readonly suspicionMs: number
}

export const CONFIRMERS_REPORTED_MAX = 4

/** An observer's finding about a subject, sent to the subject's other observers (watches.ts). */
export interface Report {
  readonly peerId: string
  readonly incarnation: number
  readonly verdict: 'dead' | 'lossy' | 'well'
  readonly evidence: Evidence
}

/** A member's load in a few bytes; see mesh/load. */
export interface LoadDigest {
  readonly cpuPercent: number
  readonly memoryPercent: number
  readonly inFlight: number
  readonly overloaded: boolean
  /** The figures come from a fire drill, not from measurement. */
  readonly drill: boolean
  /** Rises at the reporter, so that an older digest never replaces a newer one. */
  readonly sequence: number
  /**
   * Expected time of a query that arrives now, if the node serves a single database; null or absent
   * when it serves several or does not know.
   */
  readonly serviceMs?: number | null
}

/** The probe part of a datagram. */
export type Probe =
  | { readonly kind: 'ping'; readonly sequence: number }
  | { readonly kind: 'ack'; readonly sequence: number }
  | { readonly kind: 'ping-request'; readonly sequence: number; readonly target: string }
  /** A helper's answer that the target has not acked in time (Lifeguard §IV-A). */
  | { readonly kind: 'nack'; readonly sequence: number }

/** One datagram, before encoding and sealing. */
export interface Packet {
  readonly probe: Probe | null
  readonly updates: readonly Update[]
  readonly load: LoadDigest | null
  readonly reports: readonly Report[]
  /** The sender's network coordinate; only on acks. */
  readonly coordinate: Coordinate | null
  /** Members whose connection to the sender has just broken. */
  readonly broken?: readonly string[]
  /** On pings and acks, while the sender keeps the recipient on probation. */
  readonly probation?: ProbationNote
}

export interface ProbationNote {
  readonly leftMs: number
  /** The evidence of the failure that it follows. */
  readonly evidence: Evidence
}

/** One row of a member table in a push-pull sync. */
export interface SyncEntry {
  readonly signed: SignedRecord
  readonly state: Exclude<MemberState, 'joining'>
  /** Present when `state` is left, unless an operator removed the member. */
  readonly leave: SignedLeave | null
  /**
   * Time since the member failed or left, at the sender. A stranger's tombstone without an age is
   * stored but not passed on.
   */
  readonly ageMs?: number
}

/** A member as code outside the machine sees it. */
export interface Member {
  readonly signed: SignedRecord
  readonly state: MemberState
  readonly stateSinceMs: number
  /** The accusers while suspect or failed, the first one first; empty otherwise. */
  readonly suspectedBy: readonly string[]
  /**
   * End of the probation of a member that returned after a failure, unless it fails again; null
   * when it is not on probation.
   */
  readonly probationUntilMs: number | null
  /** Present during a probation: the evidence of the failure that it follows. */
  readonly probationFor?: Evidence
  /** Present for a failed member whose process may still exist, but hangs. */
  readonly mayHang?: true
  /** True if the member fails and returns repeatedly; see flap-damping.ts. */
  readonly flapping: boolean
  /** The node where an operator removed the member, which then counts as left. */
  readonly removedBy: string | null
  /** True if the member has been alive here, and is not known from tombstones alone. */
  readonly wasMet?: boolean
  /** Present for an application node that does not answer. Nothing waits for it or warns of it. */
  readonly isDispensable?: true
  /** Present if the member has left, and was not removed. */
  readonly leave?: SignedLeave
}

/** A member as an earlier run of this node knew it. */
export interface SavedMember {
  readonly signed: SignedRecord
  readonly removedBy: string | null
  readonly leave?: SignedLeave | null
  /** Time since its failure, leave or removal; 0 if it was alive when that run ended. */
  readonly ageMs: number
}

/** How this node's packets reach a member; see paths.ts. */
export type PathFinding =
  /** Not probed yet. */
  | 'unknown'
  | 'direct'
  /** Its packets arrive here, but it does not answer ours: it does not receive them. */
  | 'inbound-only'
  /** Helpers reach it, this node does not. */
  | 'indirect-only'
  /** It answers over its libp2p connection, but not over UDP. */
  | 'stream-only'
  | 'none'

export interface Path {
  readonly peerId: string
  readonly finding: PathFinding
  readonly sinceMs: number
  /** The last direct ack; null when there was none. */
  readonly lastAckMs: number | null
  /** The last datagram of any kind from the member. */
  readonly lastHeardMs: number | null
  readonly lastIndirectMs: number | null
  readonly lastStreamMs: number | null
  /** Direct pings without an ack since the last ack. */
  readonly lostInARow: number
}

export type MemberEventType =
  | 'member-joined'
  | 'member-updated'
  | 'member-suspected'
  | 'member-refuted'
  | 'member-failed'
  | 'member-left'
  /** A failed member answers again and is watched before it is readmitted, or changes meanwhile. */
  | 'member-returning'
  | 'member-flapping'
  | 'member-settled'
  | 'path-degraded'
  | 'path-restored'

export interface MemberEvent {
  readonly type: MemberEventType
  readonly atMs: number
  readonly record: MemberRecord
  /** PeerId of the member that reported the change, or of the local node. */
  readonly from: string
  /** One clause for people: "no ack within 500 ms, nor through 2 helpers". */
  readonly reason: string
  /**
   * Time since this node's own probe that led to a suspicion, refutation or failure; null for other
   * events, and when this node did not probe.
   */
  readonly sinceProbeMs: number | null
  /** For suspected, failed and removed members; otherwise null. */
  readonly evidence: Evidence | null
  /** The first accuser, for suspected, refuted and failed; otherwise null. */
  readonly suspectedBy: string | null
  /** Members that came to the same finding independently. */
  readonly confirmedBy: readonly string[]
  /**
   * For failed: from the first probe to the suspicion, at the declaring member; null if unknown.
   */
  readonly probeMs: number | null
  /** For failed and refuted: how long the suspicion lasted, at the declaring member or here. */
  readonly suspicionMs: number | null
}

export type MembershipEffect =
  | { readonly kind: 'send'; readonly to: string; readonly packet: Packet }
  | { readonly kind: 'event'; readonly event: MemberEvent }
  /** Publish the updates to every member over gossipsub; datagrams carry them as well. */
  | { readonly kind: 'announce'; readonly updates: readonly Update[] }
  /** A direct ping was acked, with the coordinate of the answering member if it sent one. */
  | {
      readonly kind: 'rtt'
      readonly peerId: string
      readonly rttMs: number
      readonly coordinate: Coordinate | null
    }
  /**
   * Ping the member over its libp2p connection if there is one (never dial), and report the outcome
   * to `handleStreamPing`.
   */
  | {
      readonly kind: 'stream-ping'
      readonly peerId: string
      readonly sequence: number
      readonly timeoutMs: number
    }
  /** Open and close a plain TCP connection to its address; report the result to `handleConnect`. */
  | { readonly kind: 'connect'; readonly peerId: string; readonly timeoutMs: number }
  /** A direct ping went unanswered; for the latency window. */
  | { readonly kind: 'lost'; readonly peerId: string }
  | { readonly kind: 'load'; readonly peerId: string; readonly load: LoadDigest }
  /**
   * Push-pull with this failed member over libp2p now, if it can be dialled; a failed dial needs no
   * report. This heals a partition that outlasted every timer, at a bounded rate for the whole
   * mesh.
   */
  | { readonly kind: 'sync'; readonly peerId: string }
  /** The member has left the table: drop all state about it. */
  | { readonly kind: 'forgotten'; readonly peerId: string; readonly isApplication?: true }
  /**
   * Another process with this node's identity signed a later record: the data folder was copied, or
   * the clock went back between two starts.
   */
  | { readonly kind: 'twin'; readonly record: MemberRecord }
  /** This node's own probation has begun, begun anew, or ended. */
  | { readonly kind: 'probation' }
  /** This node's timers ran late by `forMs`, so its process stood still for at least that long. */
  | { readonly kind: 'stalled'; readonly forMs: number }

/** The state that the server behind a copy reports. */
export interface ServerReport {
  /** `standby`: it receives from a primary, or did. `recovering`: it only replays an archive. */
  readonly state: 'primary' | 'standby' | 'recovering'
  /** Identifies the database system. Copies made from one another share it. */
  readonly system: string
  readonly timeline: number
  /** Start of the server in unix microseconds. Equal at nodes that use the same server. */
  readonly startedUs: number
}

export interface PrimaryInUse {
  readonly system: string
  readonly timeline: number
  /** PeerId and name of the member beside the primary. */
  readonly peerId: string
  readonly name: string
  readonly sinceMs: number
  /** Time at which the first primary in this chain of failovers was chosen. */
  readonly foundedMs: number
  /** Rises when an operator chooses the primary, or its system was replaced. */
  readonly term: number
}

/** The timeline that a database's primary writes since a promotion, or an operator's choice. */
export interface SeenPromotion extends Pick<
  PrimaryInUse,
  'system' | 'timeline' | 'term' | 'foundedMs'
> {
  readonly database: string
}
