/** The control method of `rdb cost`. */
import { method } from '../../base/control/methods.ts'
import type { CostPlane } from './open-cost.ts'

export interface Deps {
  readonly cost: Pick<CostPlane, 'view'>
}

export const costMethods = { cost: method({}, ({ cost }: Deps) => cost.view()) }
