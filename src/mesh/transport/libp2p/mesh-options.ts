import type { Metrics, PrivateKey } from '@libp2p/interface'
import type { Random } from '../../../base/core/random.ts'
import type { Clock } from '../../../base/clock.ts'
import type { Log } from '../../../base/log.ts'
import type { MeshLimits } from './limits.ts'

export interface MeshOptions {
  /** Ed25519 key: the node's identity. */
  readonly privateKey: PrivateKey
  /** An IP address of this host, or a name that resolves to one. */
  readonly host: string
  /** 0 picks a free port. */
  readonly port: number
  /** Only dials: no listener, no gossip, no members. Default false. */
  readonly client?: boolean
  /** 32 bytes each, the one in use first. An empty ring means stock Noise, open to everyone. */
  readonly clusterKeys: readonly Uint8Array[]
  /** Label of the cluster. Nodes with another label are refused. Default `reedbase`. */
  readonly cluster?: string
  /** Multiaddrs to announce instead of the listener's. `/tcp/0` stands for the listener's port. */
  readonly announce?: readonly string[]
  readonly log: Log
  readonly clock: Clock
  /** Randomness for backoff. Default: seeded by the system. */
  readonly random?: Random
  readonly limits?: Partial<MeshLimits>
  /** Receives libp2p's own measurements. */
  readonly metrics?: (() => Metrics) | undefined
}
