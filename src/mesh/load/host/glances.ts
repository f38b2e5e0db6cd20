/** Reads just the CPU counters of this host and its quotas, cheaply enough for several a second. */
import { readPseudoFile } from '../../../base/process/pseudo-file.ts'
import type { Glance } from '../core/strain.ts'
import { readUsedUs, type CpuQuota } from '../../../base/process/cgroup.ts'
import { busyPercent, type CpuTicks, ticksOfCpus } from './host-cpu.ts'

export interface GlanceSources {
  readonly hostCpu: () => CpuTicks
  /** The quotas of the last full reading. */
  readonly quotas: () => readonly CpuQuota[]
  readonly nowMs: () => number
  /** The text of /proc/thread-self/schedstat. */
  readonly schedule?: () => string | null
}

interface Counters {
  readonly atMs: number
  readonly hostCpu: CpuTicks
  readonly usedUs: ReadonlyMap<string, number | null>
  readonly waitedNs: number
  readonly runs: number
}

/** A longer time between two calls is a pause, about which a glance says nothing. */
const PAUSE_MS = 1_000

/** Returns a function that gives the figures since its last call; null after a pause. */
export function glanceReader(sources: GlanceSources): () => Glance | null {
  const { quotas, nowMs, schedule = () => readPseudoFile('/proc/thread-self/schedstat') } = sources
  let before: Counters | null = null
  return () => {
    const [, waitedNs = NaN, runs = NaN] = schedule()?.split(' ').map(Number) ?? []
    const listed = sources.hostCpu()
    const after: Counters = {
      atMs: nowMs(),
      hostCpu: listed.total === 0 && process.platform !== 'linux' ? ticksOfCpus() : listed,
      usedUs: new Map(quotas().map(({ path, usageFile = '' }) => [path, readUsedUs(usageFile)])),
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
    }
  }
}
