/** Control methods that concern the node as a whole: `rdb status` and `rdb reload`. */
import { method } from '../../base/control/methods.ts'
import { forceLeaveMethod } from './force-leave.ts'
import { outagesMethod } from './outages.ts'
import type { NodeStatusView } from '../status-view.ts'
import type { Reloading } from './reloading.ts'

export interface Deps {
  readonly status: () => NodeStatusView
  readonly reloading: Reloading
}

export const nodeMethods = {
  'force-leave': forceLeaveMethod,
  status: method({}, ({ status }: Deps) => status()),
  outages: outagesMethod,
  /** Reads the configuration file and the files it names again. */
  reload: method({}, ({ reloading }: Deps) => reloading.run()),
}
