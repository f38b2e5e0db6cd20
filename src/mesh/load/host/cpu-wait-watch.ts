/** Tracks how long the node's main thread waits for a CPU, using Linux scheduler statistics. */
import { readCgroup } from '../../../base/process/cgroup.ts'
import { type Deployment, deploymentOf } from '../../../base/process/deployment.ts'
import { type PriorityState, priorityState } from '../../../base/process/priority.ts'
import { readPseudoFile } from '../../../base/process/pseudo-file.ts'
import type { Clock } from '../../../base/time/clock.ts'
import { CPU_WAIT_WINDOW_MS, CpuWaits } from '../core/cpu-waits.ts'

/**
 * How long the node recently waited for a CPU, plus the facts that `rdb doctor` bases advice on.
 */
export interface CpuWaitView {
  readonly windowMs: number
  /**
   * Time spent waiting for a CPU. Like `ranMs`, it only counts the 10 s periods in which the node
   * waited longer than it ran.
   */
  readonly waitedMs: number
  readonly ranMs: number
  readonly deployment: Deployment
  readonly priority: PriorityState
  readonly hasQuota: boolean
}

export interface CpuWaitWatch {
  /** Call this about once a second. It reads the kernel's counters only once every 10 s. */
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
