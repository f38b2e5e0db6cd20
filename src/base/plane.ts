import type { Clock } from './time/clock.ts'
import type { Random } from './core/random.ts'
import type { Log } from './log.ts'

/**
 * The dependencies that every plane of a node receives. Each opener adds its own slice of the
 * options, and the planes that opened before it.
 */
export interface PlaneDeps {
  /** Absolute path. */
  readonly dataDir: string
  readonly startedWallMs: number
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
}
