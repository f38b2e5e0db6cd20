/**
 * Reads the CPU usage of this host. systeminformation does so except on Linux, where it would block
 * on a shell for each reading. There /proc gives the ticks of the CPUs that this process may use.
 */
import { join } from 'node:path'
import { cpus } from 'node:os'
import { background } from '../../../base/background.ts'
import { allowedCpus } from '../../../base/process/granted.ts'
import { readPseudoFile } from '../../../base/process/pseudo-file.ts'
import { systemInformation } from './system-information.ts'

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
 * unknown. Returns null on a system where systeminformation cannot be used.
 */
export function cpuPercentReader(
  platform: NodeJS.Platform = process.platform,
): (() => Promise<number | null>) | null {
  if (platform === 'linux' || platform === 'android' || !showsCpus()) return null
  const { currentLoad } = systemInformation('cpu')
  let hasBaseline = false
  // Take the first CPU reading in the background: it needs half a second, which would delay
  // start-up.
  background(currentLoad().then(() => (hasBaseline = true)))
  return async () => (hasBaseline ? Math.max(0, (await currentLoad()).currentLoad) : null)
}

/**
 * Whether `os.cpus()` works. A sandbox may forbid the call, and systeminformation would then throw
 * an error that we cannot catch.
 */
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
