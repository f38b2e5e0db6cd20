/**
 * What this process may use: the host's resources, within the limits of each enclosing control
 * group.
 */
import { availableParallelism, totalmem } from 'node:os'
import { join } from 'node:path'
import { type CgroupReading, readCgroup } from './cgroup.ts'
import { readPseudoFile } from './pseudo-file.ts'

/** Highest number of CPUs that Linux supports. */
const CPUS_MAX = 8_192

export function grantedMemoryBytes({ memory }: CgroupReading = readCgroup()): number {
  // Node knows only the innermost group, but finds it under any mount. 0 means: no limit.
  const innermost = process.constrainedMemory() || Infinity
  return Math.min(totalmem(), innermost, ...memory.map(({ limitBytes }) => limitBytes))
}

/** @param wholeCores Node's count, which rounds a quota down: 1.5 cores become 1. */
export function grantedCores(
  { cpu }: CgroupReading = readCgroup(),
  wholeCores = availableParallelism(),
  cpuNumbers: () => readonly number[] = allowedCpus,
): number {
  const quota = Math.min(...cpu.map(({ cores }) => cores))
  const isRoundedDown = Math.floor(quota) === wholeCores && cpuNumbers().length > wholeCores
  return isRoundedDown ? quota : Math.min(wholeCores, quota)
}

/** Reads the affinity of this process: "0-3,8" → [0, 1, 2, 3, 8]; empty when unknown. */
export function allowedCpus(procRoot = '/proc'): number[] {
  const status = readPseudoFile(join(procRoot, 'self/status')) ?? ''
  const numbers: number[] = []
  for (const range of /^Cpus_allowed_list:\s*(\S+)/m.exec(status)?.[1]?.split(',') ?? []) {
    const [first = NaN, last = first] = range.split('-').map(Number)
    for (let cpu = first; cpu <= Math.min(last, CPUS_MAX); cpu++) numbers.push(cpu)
  }
  return numbers
}
