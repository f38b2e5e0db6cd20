/** The seams between a copy's role in replication, its engine, and the mesh. */
import type { MeshError } from '../../base/errors.ts'
import type { PeerStreams } from '../../base/streams/streams.ts'
import type { PeerCopy } from './core/choose-peers.ts'
import type { Relation } from './core/lineage.ts'
import type { BlockPlace, StateVersion, State } from './core/state.ts'

export const COPIES_PROTOCOL = '/reedbase/copies/1.0'
export const HANDOVER_PROTOCOL = '/reedbase/handover/1.0'

/** Settings of a followed database. */
export interface FollowSettings {
  /** Limit for fetching, in bytes a second; null for none. */
  readonly bandwidthBytes: number | null
}

export interface KeepSettings {
  readonly forMs: number
  /** Null: three times the database, and at least 1 GB. */
  readonly bytesMax: number | null
}

/** A state, with the Unix times between which it was taken. */
export interface TakenState {
  readonly state: State
  /** The state has every commit until this time. */
  readonly currentMs: number
  /** The state has no commit after this time. */
  readonly wallMs: number
  /** Returns null, or other bytes, if the block has been overwritten. */
  readonly read: (place: BlockPlace, hash: string) => Promise<Uint8Array | null>
}

/** The rest of the mesh, as one database sees it. */
export interface Peers {
  /** Whether the rules of this node let a peer take its writes. */
  readonly mayTakeWrites: (peerId: string) => boolean
  readonly self: { readonly peerId: string; readonly name: string }
  readonly streams: Pick<PeerStreams, 'openDirect'>
  /** The copies at other members that can be followed. */
  copies(): readonly PeerCopy[]
  /** The PeerId of the source that the mesh has agreed on. */
  sourceInUse(): string | null
  isOverloaded(peerId: string): boolean
  /** The error for a database whose only copies cannot be followed; otherwise null. */
  unfit(): MeshError | null
  /** Makes the local source the one in use if no other is there. */
  claimIfVacant(): void
}

export interface StateQuestion {
  /** The state that the asker holds. */
  readonly held: StateVersion | null
  /** The answer may wait this long for a state other than `held`. */
  readonly holdMs: number
  /** Blocks of the last answer that the asker could not get. */
  readonly missed: readonly BlockPlace[]
  /** The answer may carry the bytes by which the log has grown since `held`. */
  readonly wantsLogEnd?: boolean | undefined
  /** The PeerId of the asker, at the side that answers. */
  readonly asker?: string
}

export interface StateAnswer {
  readonly state: State
  readonly relation: Relation
  /** The state has all that was committed until this long after the question arrived. */
  readonly freshMs: number
  /** `freshMs` counts from this much later. Negative if the state was requested ahead. */
  readonly queuedMs?: number | undefined
  /** Whether the asker may take the writes over. Absent unless coordination records the writer. */
  readonly mayTakeOver?: boolean | undefined
  /** Whether the source answers a `TablesQuestion`. */
  readonly namesTables?: boolean | undefined
}

/** Asks which tables of a DuckDB file have changed since a state. */
export interface TablesQuestion extends Pick<StateVersion, 'run'> {
  /** The hash of the file's headers, which name its checkpoint. */
  readonly head: string
  readonly logBytes: number
}

export interface BlockQuestion extends BlockPlace {
  readonly hash: string
  /** The sequence number of the state that needs the block. */
  readonly sequence: number
  /** The answer may wait while this copy fetches the block itself. */
  readonly mayWait: boolean
}

/** A copy that others can fetch from: a source or a follower. */
export interface Publisher {
  /** @throws MeshError ERR_FOLLOW */
  answerState(question: StateQuestion, signal: AbortSignal): Promise<StateAnswer>
  /** Returns null without the block. The bytes may be wrong: whoever asks checks their hash. */
  answerBlock(question: BlockQuestion, signal: AbortSignal): Promise<Uint8Array | null>
  /** See `ChangedTables.since`. Only a source knows. @throws MeshError ERR_FOLLOW */
  answerTables?(question: TablesQuestion): Promise<readonly string[] | null>
}

/** Bytes as they travelled, after compression. */
export interface Traffic {
  sentBytes: number
  receivedBytes: number
}
