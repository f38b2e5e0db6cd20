/**
 * What this process may use: the host's resources, within the limits of each enclosing control
 * group.
 */
import { availableParallelism, totalmem } from 'node:os'
import { type CgroupReading, readCgroup } from './cgroup.ts'

export function grantedMemoryBytes({ memory }: CgroupReading = readCgroup()): number {
  // Node knows only the innermost group, but finds it under any mount. 0 means: no limit.
  const innermost = process.constrainedMemory() || Infinity
  return Math.min(totalmem(), innermost, ...memory.map(({ limitBytes }) => limitBytes))
}

export function grantedCores({ cpu }: CgroupReading = readCgroup()): number {
  return Math.min(availableParallelism(), ...cpu.map(({ cores }) => cores))
}
