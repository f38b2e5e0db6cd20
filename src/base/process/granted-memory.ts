import { totalmem } from 'node:os'

/** The memory of this process's cgroup, or else of the host. */
export function grantedMemoryBytes(): number {
  // 0 or a figure beyond the host's memory both mean: no limit.
  const constrained = process.constrainedMemory()
  return constrained > 0 ? Math.min(constrained, totalmem()) : totalmem()
}
