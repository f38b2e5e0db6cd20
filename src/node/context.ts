import type { Random } from '../base/core/random.ts'
import type { Clock } from '../base/clock.ts'
import type { Log } from '../base/log.ts'
import type { NodeOptions } from './config/options.ts'
import type { Observation } from '../monitoring/open-observation.ts'
import type { NodePlugins } from './plugins.ts'

/** Passed to every plane of a node, together with the planes that opened before it. */
export interface NodeContext {
  readonly options: NodeOptions
  readonly plugins: NodePlugins
  /** Absolute path. */
  readonly dataDir: string
  readonly startedWallMs: number
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly observation: Observation
}
