/**
 * Takes quick CPU samples, called glances, between the full load readings. A glance reads only the
 * CPU counters of the host and its cgroup quotas, so several per second are cheap.
 */
import { readPseudoFile } from '../../../base/process/pseudo-file.ts'
import type { Glance } from '../core/strain.ts'
import { readUsedUs, type CpuQuota } from '../../../base/process/cgroup.ts'
import { busyPercent, type CpuTicks, ticksOfCpus } from './host-cpu.ts'

export interface GlanceSources {
  readonly hostCpu: () => CpuTicks
  /** Returns the cgroup CPU quotas that the last full load reading found. */
  readonly quotas: () => readonly CpuQuota[]
  readonly nowMs: () => number
  /** Returns the CPU time that this process has used so far. */
  readonly ownUs?: () => number
  /** Returns the text of /proc/thread-self/schedstat; null if the system has none. */
  readonly schedule?: () => string | null
}

interface Counters {
  readonly atMs: number
  readonly hostCpu: CpuTicks
  readonly usedUs: ReadonlyMap<string, number | null>
  readonly ownUs: number
  readonly waitedNs: number
  readonly runs: number
}

/** If two CPU samples are further apart than this, sampling had paused, and no result is given. */
const PAUSE_MS = 1_000

/**
 * Returns a function that measures CPU usage since its previous call. That function returns null on
 * its first call, and when the previous call was more than a second ago.
 */
export function glanceReader(sources: GlanceSources): () => Glance | null {
  const { quotas, nowMs, schedule = () => readPseudoFile('/proc/thread-self/schedstat') } = sources
  const { ownUs = processUs } = sources
  let before: Counters | null = null
  return () => {
    const [, waitedNs = NaN, runs = NaN] = schedule()?.split(' ').map(Number) ?? []
    const listed = sources.hostCpu()
    const after: Counters = {
      atMs: nowMs(),
      hostCpu: listed.total === 0 && process.platform !== 'linux' ? ticksOfCpus() : listed,
      usedUs: new Map(quotas().map(({ path, usageFile = '' }) => [path, readUsedUs(usageFile)])),
      ownUs: ownUs(),
      waitedNs,
      runs,
    }
    const last = before
    before = after
    if (last === null || after.atMs - last.atMs > PAUSE_MS || after.atMs <= last.atMs) return null
    const elapsedUs = (after.atMs - last.atMs) * 1000
    const ofQuotas = quotas().map(({ path, cores }) => {
      const usedUs = (after.usedUs.get(path) ?? NaN) - (last.usedUs.get(path) ?? NaN)
      return (100 * usedUs) / (cores * elapsedUs) || 0
    })
    return {
      cpuPercent: Math.max(busyPercent(last.hostCpu, after.hostCpu) ?? 0, ...ofQuotas),
      waitMs: runs > last.runs ? (waitedNs - last.waitedNs) / (runs - last.runs) / 1e6 : null,
      ownCores: (after.ownUs - last.ownUs) / elapsedUs,
    }
  }
}

export function processUs(): number {
  const { user, system } = process.cpuUsage()
  return user + system
}
