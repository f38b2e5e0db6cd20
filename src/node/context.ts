import type { PlaneDeps } from '../base/plane.ts'
import type { Observation } from '../monitoring/open-observation.ts'
import type { NodeOptions } from './config/options.ts'
import type { NodePlugins } from './plugins.ts'

/** Passed to every plane of a node, together with the planes that opened before it. */
export interface NodeContext extends PlaneDeps {
  readonly options: NodeOptions
  readonly plugins: NodePlugins
  readonly observation: Observation
  readonly publish: Observation['publish']
}
