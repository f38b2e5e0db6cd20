/**
 * The methods that `rdb` calls to read CPU waits and to start or end a drill (a simulated load).
 * The drill methods return the load that the node reports afterwards.
 */
import { invalid, nullable, within } from '../../base/control/fields.ts'
import { method } from '../../base/control/methods.ts'
import { DRILL_MS_MAX } from './core/types.ts'
import type { CpuWaitWatch } from './host/cpu-wait-watch.ts'
import type { LoadDriver } from './load-driver.ts'
import type { LoadView } from './views.ts'

export interface Deps {
  readonly load: { readonly driver: LoadDriver; readonly cpuWait: CpuWaitWatch }
  readonly memberViews: { localLoad(): LoadView }
}

export const loadMethods = {
  'cpu-wait': method({}, ({ load }: Deps) => load.cpuWait.view()),
  'drill-start': method(
    {
      cpuPercent: nullable(within(0, 100, 'the CPU of a drill')),
      memoryPercent: nullable(within(0, 100, 'the memory of a drill')),
      forMs: within(1, DRILL_MS_MAX, 'the milliseconds of a drill'),
    },
    ({ load, memberViews }: Deps, drill) => {
      if (drill.cpuPercent === null && drill.memoryPercent === null)
        throw invalid('a drill needs --cpu, --memory or both')
      load.driver.startDrill(drill)
      return memberViews.localLoad()
    },
  ),
  'drill-end': method({}, ({ load, memberViews }: Deps) => {
    load.driver.endDrill()
    return memberViews.localLoad()
  }),
}
