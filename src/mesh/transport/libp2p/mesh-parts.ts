import type { MeshCounters } from './counters.ts'
import type { Encrypters } from './handshake/encrypters.ts'
import type { PeerAdmission } from './handshake/gate.ts'
import type { MeshLimits } from './limits.ts'
import type { MeshOptions } from './mesh-options.ts'
import type { Network } from './network.ts'

/** The objects that the parts of one mesh share. */
export interface MeshDeps {
  readonly options: MeshOptions
  readonly limits: MeshLimits
  readonly counters: MeshCounters
  readonly admission: PeerAdmission
  readonly encrypters: Encrypters
  readonly network: Network
}
