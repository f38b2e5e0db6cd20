/**
 * Measures the CPU and memory load of this host and process. It compares the host's usage with the
 * usage of the process's cgroups, and reports the higher one. So a container at its quota counts as
 * loaded even on an idle host, and a container below its quota counts as loaded on a busy host.
 */
import { availableParallelism } from 'node:os'
import { type Log, silentLog } from '../../../base/log.ts'
import type { Glance } from '../core/strain.ts'
import type { LoadReading } from '../core/types.ts'
import { type TimerDelays, watchTimerDelays } from '../../../base/time/system-clock.ts'
import { readCgroup, type CgroupReading } from '../../../base/process/cgroup.ts'
import { allowedCpus, grantedCores } from '../../../base/process/granted.ts'
import { glanceReader, processUs } from './glances.ts'
import { busyPercent, cpuPercentReader, readHostCpu, type CpuTicks } from './host-cpu.ts'
import { type HostMemory, hostMemoryReader } from './host-memory.ts'

/**
 * Minimum time between two load readings. CPU counters tick every 10 ms, so a percentage over a
 * shorter time would be noise.
 */
const windowMsMin = 100
/** While the process has no cgroup limit on CPU or memory, check for new limits this often. */
const limitsMs = 10_000

export interface LoadProbe {
  read(): Promise<LoadReading>
  /**
   * Takes a quick sample of CPU usage since the last call. Returns null if that was over 1 s ago.
   */
  glance?(): Glance | null
  close(): void
}

/** Replacements for the sources of load figures, for tests. Each defaults to the real system. */
export interface SystemLoadSources {
  readonly hostCpu?: () => CpuTicks
  readonly hostMemory?: () => HostMemory | Promise<HostMemory>
  readonly cgroup?: () => CgroupReading
  /** CPU time of this process, in core-microseconds. */
  readonly processCpuUs?: () => number
  readonly nowMs?: () => number
  readonly delays?: TimerDelays
  readonly log?: Log
}

/** The CPU counters at one moment. Usage is computed from the difference between two such sets. */
interface Counters {
  readonly atMs: number
  readonly hostCpu: CpuTicks
  readonly cgroup: CgroupReading
  readonly processCpuUs: number
}

/**
 * Creates the probe that reads CPU and memory usage. Its `read()` rejects while the process is out
 * of file descriptors, and works again later. Concurrent calls share one reading.
 */
export function createSystemLoadProbe(sources: SystemLoadSources = {}): LoadProbe {
  let cpuNumbers: number[] = []
  const {
    log = silentLog,
    hostCpu = () => readHostCpu('/proc', (cpuNumbers = allowedCpus())),
    cgroup = () => readCgroup(),
    hostMemory = hostMemoryReader({ log }),
    processCpuUs = processUs,
    nowMs = () => performance.now(),
    delays = watchTimerDelays(),
  } = sources
  const readPercent = sources.hostCpu === undefined ? cpuPercentReader() : null
  const hostCores = availableParallelism()
  let limits: CgroupReading = { cpu: [], memory: [] }
  let searchedAtMs = -Infinity
  const readLimits = (): CgroupReading => {
    const isFree = limits.cpu.length + limits.memory.length === 0
    if (isFree && nowMs() - searchedAtMs < limitsMs) return limits
    searchedAtMs = nowMs()
    return (limits = cgroup())
  }
  const count = (): Counters => ({
    atMs: nowMs(),
    hostCpu: hostCpu(),
    cgroup: readLimits(),
    processCpuUs: processCpuUs(),
  })
  let before = count()
  if (readPercent === null && before.hostCpu.total === 0)
    log.info(
      {},
      'This system hides its CPU usage; the load covers only this process and its control group',
    )
  let hostPercent: number | null = null
  let last: LoadReading | null = null
  let reading: Promise<LoadReading> | null = null

  const read = async (): Promise<LoadReading> => {
    const memory = await hostMemory()
    const after = count()
    const elapsedUs = (after.atMs - before.atMs) * 1000
    if (last !== null && elapsedUs < windowMsMin * 1000) return last
    const processCpuPercent =
      elapsedUs > 0
        ? Math.max(0, (100 * (after.processCpuUs - before.processCpuUs)) / elapsedUs)
        : 0
    hostPercent =
      (await readPercent?.()) ?? busyPercent(before.hostCpu, after.hostCpu) ?? hostPercent
    // If the host's CPU counters are unavailable, use this process's CPU usage as the host's.
    const ownPercent = elapsedUs < windowMsMin * 1000 ? 0 : processCpuPercent / hostCores
    const cpuPercents = [
      hostPercent ?? ownPercent,
      ...quotaPercents(before.cgroup, after.cgroup, elapsedUs),
    ]
    const tightest = [
      { limitBytes: memory.totalBytes, usedBytes: memory.totalBytes - memory.availableBytes },
      // Ignore cgroup limits above the host's total memory, because they have no effect.
      ...after.cgroup.memory.filter(({ limitBytes }) => limitBytes < memory.totalBytes),
    ].reduce((tighter, next) =>
      next.usedBytes / next.limitBytes > tighter.usedBytes / tighter.limitBytes ? next : tighter,
    )
    last = {
      cpuPercent: Math.min(100, Math.max(...cpuPercents)),
      cores: grantedCores(after.cgroup, hostCores),
      memoryPercent: Math.min(100, Math.max(0, (100 * tightest.usedBytes) / tightest.limitBytes)),
      memoryBytes: Math.max(0, tightest.usedBytes),
      processCpuPercent,
      eventLoopDelayMs: delays.takeLongestMs(),
    }
    before = after
    return last
  }

  return {
    read: () =>
      (reading ??= read().finally(() => {
        reading = null
      })),
    glance: glanceReader({
      hostCpu: sources.hostCpu ?? (() => readHostCpu('/proc', cpuNumbers)),
      quotas: () => limits.cpu,
      nowMs,
    }),
    close: () => delays.close(),
  }
}

/** Returns the CPU usage in percent of each cgroup quota that exists in both readings. */
function quotaPercents(before: CgroupReading, after: CgroupReading, elapsedUs: number): number[] {
  if (elapsedUs <= 0) return []
  return after.cpu.flatMap(({ path, cores, usedUs }) => {
    const earlier = before.cpu.find((quota) => quota.path === path)
    return earlier === undefined || !(cores > 0)
      ? []
      : [Math.max(0, (100 * (usedUs - earlier.usedUs)) / (cores * elapsedUs))]
  })
}
