/**
 * Reads the CPU usage of this host. On Linux, /proc gives the ticks of the CPUs that this process
 * may use, at a quarter of systeminformation's cost. On Windows, systeminformation would start
 * PowerShell. It reads the CPU on all other systems.
 */
import { join } from 'node:path'
import { cpus } from 'node:os'
import { background } from '../../../base/background.ts'
import { allowedCpus } from '../../../base/process/granted.ts'
import { readPseudoFile } from '../../../base/process/pseudo-file.ts'
import { systemInformation } from './system-information.ts'

/** For this long after a reading, systeminformation repeats its result. */
const REPEATS_MS = 200

/** Total and idle CPU time since boot, in any unit. */
export interface CpuTicks {
  readonly total: number
  readonly idle: number
}

/** Reads the CPU counters from /proc/stat. Returns zeros if the system has no such counters. */
export function readHostCpu(procRoot = '/proc', cpuNumbers = allowedCpus(procRoot)): CpuTicks {
  const listed = parseStat(readPseudoFile(join(procRoot, 'stat')) ?? '')
  const whole = listed.get('cpu')
  listed.delete('cpu')
  if (listed.size === 0 && whole !== undefined) return whole
  const allowed = cpuNumbers.map((cpu) => listed.get(`cpu${cpu}`))
  // Fall back to all listed CPUs if the affinity mask does not match them. LXC renumbers a
  // container's CPUs from 0, while the mask keeps the host's numbers.
  return allowed.length > 0 && allowed.every((ticks) => ticks !== undefined)
    ? sumOf(allowed)
    : sumOf([...listed.values()])
}

/**
 * Parses /proc/stat into counters by line name: `cpu` for the whole host, then `cpu0` and so on.
 */
function parseStat(stat: string): Map<string, CpuTicks> {
  const listed = new Map<string, CpuTicks>()
  // The columns are: user nice system idle iowait irq softirq steal. Guest time follows, but is
  // already included in user time. Steal time counts as busy, because this host wanted the CPU and
  // the hypervisor did not grant it.
  for (const [, name = '', fields = ''] of stat.matchAll(/^(cpu\d*)((?: +\d{1,20}){4,8})/gm)) {
    const ticks = fields.trim().split(/ +/).map(Number)
    const total = ticks.reduce((sum, value) => sum + value, 0)
    listed.set(name, { total, idle: (ticks[3] ?? 0) + (ticks[4] ?? 0) })
  }
  return listed
}

/**
 * Returns a function that gives the usage since its last call, 0 to 100, or null while that is
 * unknown. Returns null on Linux, and on a system that hides its CPUs.
 */
export function cpuPercentReader(
  platform: NodeJS.Platform = process.platform,
): (() => Promise<number | null>) | null {
  if (platform === 'linux' || platform === 'android' || !showsCpus()) return null
  if (platform === 'win32') {
    let before = ticksOfCpus()
    return () => {
      const after = ticksOfCpus()
      const percent = busyPercent(before, after)
      before = after
      return Promise.resolve(percent)
    }
  }
  const { currentLoad } = systemInformation('cpu-current-load')
  // The first result is the average since boot, which says nothing about the present load.
  let readyAtMs = Infinity
  background(currentLoad().then(() => (readyAtMs = performance.now() + REPEATS_MS)))
  return async () =>
    performance.now() < readyAtMs ? null : Math.max(0, (await currentLoad()).currentLoad)
}

/** Reads the counters on a system without /proc. */
export function ticksOfCpus(): CpuTicks {
  return sumOf(
    cpus().map(({ times: { user, nice, sys, irq, idle } }) => ({
      total: user + nice + sys + irq + idle,
      idle,
    })),
  )
}

/** Whether `os.cpus()` works. A sandbox may forbid the call, and every reading would then fail. */
function showsCpus(): boolean {
  try {
    return cpus().length > 0
  } catch {
    return false
  }
}

function sumOf(counters: readonly CpuTicks[]): CpuTicks {
  return {
    total: counters.reduce((sum, { total }) => sum + total, 0),
    idle: counters.reduce((sum, { idle }) => sum + idle, 0),
  }
}

/** CPU usage between two readings, 0 to 100; null when no tick has passed. */
export function busyPercent(before: CpuTicks, after: CpuTicks): number | null {
  const total = after.total - before.total
  if (total <= 0) return null
  return Math.min(100, Math.max(0, (100 * (total - (after.idle - before.idle))) / total))
}
