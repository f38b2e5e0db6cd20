/** Feeds the record of CPU waits from the kernel's counters for the node's thread. */
import { readCgroup } from '../../../base/process/cgroup.ts'
import { type Deployment, deploymentOf } from '../../../base/process/deployment.ts'
import { type PriorityState, priorityState } from '../../../base/process/priority.ts'
import { readPseudoFile } from '../../../base/process/pseudo-file.ts'
import type { Clock } from '../../../base/time/clock.ts'
import { CPU_WAIT_WINDOW_MS, CpuWaits } from '../core/cpu-waits.ts'

/** The node's recent lack of CPU, and what `rdb doctor` needs to choose its advice. */
export interface CpuWaitView {
  readonly windowMs: number
  /** Both times cover only the periods in which the node waited longer than it ran. */
  readonly waitedMs: number
  readonly ranMs: number
  readonly deployment: Deployment
  readonly priority: PriorityState
  readonly hasQuota: boolean
}

export interface CpuWaitWatch {
  /** Call it about once a second. It reads the counters only when a period has ended. */
  tick(): void
  view(): CpuWaitView
}

export function watchCpuWait(
  clock: Pick<Clock, 'nowMs'>,
  schedule = (): string | null => readPseudoFile('/proc/thread-self/schedstat'),
): CpuWaitWatch {
  const waits = new CpuWaits()
  return {
    tick: () => {
      if (!waits.isDue(clock.nowMs())) return
      const [ranNs = 0, waitedNs = 0] = schedule()?.split(' ').map(Number) ?? []
      waits.handleTotals(clock.nowMs(), { ranMs: ranNs / 1e6, waitedMs: waitedNs / 1e6 })
    },
    view: () => ({
      windowMs: CPU_WAIT_WINDOW_MS,
      ...waits.starved(clock.nowMs()),
      deployment: deploymentOf(),
      priority: priorityState(),
      hasQuota: readCgroup().cpu.length > 0,
    }),
  }
}
