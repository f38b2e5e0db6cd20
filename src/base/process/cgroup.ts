/**
 * Reads the CPU quotas and memory limits of control groups, version 2 or 1, and the usage that
 * counts against each. Limits nest, so every level from the process's own group to the root counts,
 * with the usage of that level: other processes in the same pod use the same quota. (Linux,
 * Documentation/admin-guide/cgroup-v2.rst and cgroup-v1/.)
 */
import { existsSync } from 'node:fs'
import { join, posix } from 'node:path'
import { fieldOf, readNumberFile, readPseudoFile } from './pseudo-file.ts'

export interface CpuQuota {
  /** Identifies the level. */
  readonly path: string
  /** Granted cores: quota over period. */
  readonly cores: number
  /** CPU time that the group has used, in core-microseconds. */
  readonly usedUs: number
  /** The file that has this time. */
  readonly usageFile?: string
}

export interface MemoryLimit {
  readonly path: string
  readonly limitBytes: number
  /** Memory in use, except caches that the kernel can reclaim. */
  readonly usedBytes: number
}

export interface CgroupReading {
  readonly cpu: readonly CpuQuota[]
  readonly memory: readonly MemoryLimit[]
}

export interface CgroupFolders {
  /** Default /sys/fs/cgroup. */
  readonly cgroupRoot?: string
  /** Default /proc. */
  readonly procRoot?: string
}

/** Maximum levels of nested groups that are read. */
const levelsMax = 16
/** Version 1 writes "no limit" as a number above this. */
const unlimitedBytes = 2 ** 60

/** Omits limits that cannot be read. Both lists are empty without limits and on other systems. */
export function readCgroup({
  cgroupRoot = '/sys/fs/cgroup',
  procRoot = '/proc',
}: CgroupFolders = {}): CgroupReading {
  // Without /proc only the root is read, which in a container is the container's group.
  const groups = parseMembership(readPseudoFile(join(procRoot, 'self/cgroup')) ?? '')
  // Hybrid hosts mount version 2 without controllers. Only an active version 2 has this file.
  if (readPseudoFile(join(cgroupRoot, 'cgroup.controllers')) !== null) {
    const folders = levels(cgroupRoot, groups.get('') ?? '/')
    return { cpu: folders.flatMap(cpuQuota2), memory: folders.flatMap(memoryLimit2) }
  }
  const cpuFolders = levels(join(cgroupRoot, 'cpu'), groups.get('cpu') ?? '/')
  const memoryFolders = levels(join(cgroupRoot, 'memory'), groups.get('memory') ?? '/')
  return {
    cpu: cpuFolders.flatMap((folder) => cpuQuota1(folder, cgroupRoot)),
    memory: memoryFolders.flatMap(memoryLimit1),
  }
}

/** Whether a control group other than the root decides this process's share of the CPU. */
export function isInCpuGroup({
  cgroupRoot = '/sys/fs/cgroup',
  procRoot = '/proc',
}: CgroupFolders = {}): boolean {
  const groups = parseMembership(readPseudoFile(join(procRoot, 'self/cgroup')) ?? '')
  if (groups.has('cpu')) return groups.get('cpu') !== '/'
  // In version 2, each group under the CPU controller has a weight, except the host's root.
  const folders = levels(cgroupRoot, groups.get('') ?? '/')
  return folders.some((folder) => existsSync(join(folder, 'cpu.weight')))
}

/**
 * Maps controllers to paths, from lines like `4:memory:/a/b`, `1:cpu,cpuacct:/` and, for version 2,
 * `0::/a/b`.
 */
function parseMembership(text: string): Map<string, string> {
  const groups = new Map<string, string>()
  for (const line of text.split('\n')) {
    const [, controllers, path] = /^\d+:([^:]*):(\/.*)$/.exec(line) ?? []
    if (controllers === undefined || path === undefined) continue
    for (const controller of controllers.split(',')) groups.set(controller, path)
  }
  return groups
}

/**
 * The folders from a group up to the root. In a container without its own namespace the path is the
 * host's and does not exist; the root is then the container's group.
 */
function levels(root: string, path: string): string[] {
  const folders: string[] = []
  for (
    let level = posix.normalize(path), depth = 0;
    depth < levelsMax;
    level = posix.dirname(level), depth++
  ) {
    // Once normalised, a path outside the namespace's root (`/../x`) stays below the mount.
    folders.push(join(root, level))
    if (level === '/') break
  }
  return folders
}

function cpuQuota2(folder: string): CpuQuota[] {
  const [quota, period] = readPseudoFile(join(folder, 'cpu.max'))?.trim().split(' ') ?? []
  const cores = Number(quota) / Number(period)
  if (!Number.isFinite(cores) || cores <= 0) return []
  return quotaOf(folder, cores, join(folder, 'cpu.stat'))
}

function quotaOf(path: string, cores: number, usageFile: string): CpuQuota[] {
  const usedUs = readUsedUs(usageFile)
  return usedUs === null ? [] : [{ path, cores, usedUs, usageFile }]
}

/** Reads the `usageFile` of a quota again. */
export function readUsedUs(file: string): number | null {
  if (file.endsWith('cpu.stat')) return fieldOf(readPseudoFile(file) ?? '', 'usage_usec')
  const usedNs = readNumberFile(file)
  return usedNs === null ? null : usedNs / 1000
}

function memoryLimit2(folder: string): MemoryLimit[] {
  // Above `memory.high` the kernel throttles the group; at `memory.max` it kills a process.
  const limitBytes = Math.min(
    readNumberFile(join(folder, 'memory.high')) ?? Infinity,
    readNumberFile(join(folder, 'memory.max')) ?? Infinity,
  )
  if (limitBytes === Infinity || limitBytes === 0) return []
  const currentBytes = readNumberFile(join(folder, 'memory.current'))
  if (currentBytes === null) return []
  const stat = readPseudoFile(join(folder, 'memory.stat')) ?? ''
  const reclaimableBytes = fileCacheBytes(stat) + (fieldOf(stat, 'slab_reclaimable') ?? 0)
  return [{ path: folder, limitBytes, usedBytes: Math.max(0, currentBytes - reclaimableBytes) }]
}

function cpuQuota1(folder: string, cgroupRoot: string): CpuQuota[] {
  const quotaUs = readNumberFile(join(folder, 'cpu.cfs_quota_us'))
  const periodUs = readNumberFile(join(folder, 'cpu.cfs_period_us'))
  if (quotaUs === null || periodUs === null || quotaUs === 0 || periodUs === 0) return []
  // The accounting controller may be mounted with the cpu controller or beside it.
  const besideFolder = join(cgroupRoot, 'cpuacct', folder.slice(join(cgroupRoot, 'cpu').length))
  const own = join(folder, 'cpuacct.usage')
  const file = existsSync(own) ? own : join(besideFolder, 'cpuacct.usage')
  return quotaOf(folder, quotaUs / periodUs, file)
}

function memoryLimit1(folder: string): MemoryLimit[] {
  const limitBytes = readNumberFile(join(folder, 'memory.limit_in_bytes'))
  if (limitBytes === null || limitBytes === 0 || limitBytes >= unlimitedBytes) return []
  const usageBytes = readNumberFile(join(folder, 'memory.usage_in_bytes'))
  if (usageBytes === null) return []
  // Version 1 has one figure for all kernel memory. Caches of inodes and names make it large.
  const reclaimableBytes =
    fileCacheBytes(readPseudoFile(join(folder, 'memory.stat')) ?? '') +
    (readNumberFile(join(folder, 'memory.kmem.usage_in_bytes')) ?? 0)
  return [{ path: folder, limitBytes, usedBytes: Math.max(0, usageBytes - reclaimableBytes) }]
}

/**
 * Sums the two lists of file pages in `memory.stat`. Unlike `file` and `cache`, they exclude shared
 * memory, tmpfs and locked pages. In version 1 only the `total_` fields include child groups.
 */
function fileCacheBytes(stat: string): number {
  const bytesOf = (key: string): number => fieldOf(stat, `total_${key}`) ?? fieldOf(stat, key) ?? 0
  return bytesOf('active_file') + bytesOf('inactive_file')
}
