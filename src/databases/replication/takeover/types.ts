/** The seam between the two sides of takeover and the mesh. */
import type { Log } from '../../../base/log.ts'
import type { Clock } from '../../../base/time/clock.ts'
import type { Coordination } from '../../../coordination/coordination.ts'
import type { Peers } from '../types.ts'
import type { NamedNode } from './core/record.ts'
import type { Contender } from './core/succession.ts'
import type { Observation } from './core/successor-machine.ts'

export const ROUNDS_PROTOCOL = '/reedbase/sync/1.0'
/** The type of the message that changes the settings of takeover at the primary. */
export const SETTINGS_TYPE = 'reedbase.takeover.settings'

/** The rest of the mesh, as the takeover of one database sees it. */
export interface TakeoverMesh extends Pick<
  Peers,
  'self' | 'streams' | 'sourceInUse' | 'mayTakeWrites'
> {
  readonly agreement: Pick<Coordination, 'values' | 'change'>
  /** `unknown`: the mesh may have a group that this node has not heard of. */
  readonly coordination: () => 'open' | 'none' | 'unknown'
  /** Why coordination cannot decide a takeover; null if it can. */
  readonly lackOfVoters: () => string | null
  /** The PeerIds of the group's voters. Empty with etcd. */
  readonly voters: () => readonly string[]
  /** Passes the lead of the group to another voter. Returns false unless this node leads. */
  readonly yieldLead: () => boolean
  /** The other copies that are up and follow the database with this identity. */
  readonly followers: (identity: string) => Array<Contender & NamedNode>
  readonly statusOf: (writer: string) => Observation['writer']
  /** This node, as a contender for the writes of a primary. */
  readonly contender: (writer: string) => Contender
  readonly clock: Clock
  readonly log: Log
}
