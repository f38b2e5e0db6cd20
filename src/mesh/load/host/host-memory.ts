/**
 * Reads the memory of this host. systeminformation does not serve here: on Linux it takes
 * `MemAvailable: 0` for a missing line, and on other systems it starts shells for each reading.
 */
import { freemem, totalmem } from 'node:os'
import { join } from 'node:path'
import { background } from '../../../base/background.ts'
import { type Log, silentLog } from '../../../base/log.ts'
import { readPseudoFile } from '../../../base/process/pseudo-file.ts'
import { residentBytes } from '../../../base/process/resident-memory.ts'
import { readMacUsedBytes, type RunTool, runTool } from './macos.ts'

/** Minimum time between two runs of `vm_stat`. */
const MAC_READING_MS = 10_000

export interface HostMemory {
  readonly totalBytes: number
  /** Memory available without swapping: free memory and cache that the kernel can drop. */
  readonly availableBytes: number
}

/** Replacements for the system's memory sources, for tests. Each defaults to the real system. */
export interface HostMemorySources {
  readonly procRoot?: string
  readonly platform?: NodeJS.Platform
  readonly run?: RunTool
  readonly nowMs?: () => number
  readonly log?: Log
}

/** Returns a function that reads the memory. It never waits for another process. */
export function hostMemoryReader({
  procRoot = '/proc',
  platform = process.platform,
  run = runTool,
  nowMs = () => performance.now(),
  log = silentLog,
}: HostMemorySources = {}): () => HostMemory {
  let macUsedBytes: number | null = null
  let macReadAtMs = -Infinity
  let hasReported = false
  const reportHidden = (): void => {
    if (!hasReported)
      log.info(
        {},
        'This system hides its memory usage; the load covers only this process and its control group',
      )
    hasReported = true
  }
  const refreshMac = async (): Promise<void> => {
    macReadAtMs = nowMs()
    // `vm_stat` may time out just when memory is short, so a failure keeps the last reading.
    macUsedBytes = (await readMacUsedBytes(run)) ?? macUsedBytes
    if (macUsedBytes === null) reportHidden()
  }
  return () => {
    const ofLinux = platform === 'linux' ? readLinuxMemory(procRoot) : null
    if (ofLinux !== null) return ofLinux
    const totalBytes = totalmem()
    // Only Windows counts its file cache as free. Elsewhere `freemem()` is near 0 on a warm host.
    if (platform === 'win32') return { totalBytes, availableBytes: freemem() }
    if (platform !== 'darwin') reportHidden()
    else if (nowMs() - macReadAtMs >= MAC_READING_MS) background(refreshMac())
    const usedBytes = macUsedBytes ?? residentBytes()
    return { totalBytes, availableBytes: Math.max(0, totalBytes - usedBytes) }
  }
}

/** Returns null if the system hides its memory. @throws Error without free file descriptors */
function readLinuxMemory(procRoot: string): HostMemory | null {
  const meminfo = readPseudoFile(join(procRoot, 'meminfo')) ?? ''
  const bytesOf = (name: string): number | null => {
    const kb = new RegExp(`^${name}: +(\\d+)`, 'm').exec(meminfo)?.[1]
    return kb === undefined ? null : Number(kb) * 1024
  }
  const totalBytes = bytesOf('MemTotal') ?? 0
  // Some sandboxes lack MemAvailable. The kernel cannot drop the shared memory in `Cached`.
  const estimate = (): number | null => {
    const [free, shared] = [bytesOf('MemFree'), bytesOf('Shmem') ?? 0]
    const caches = ['Buffers', 'Cached', 'SReclaimable'].map((name) => bytesOf(name) ?? 0)
    return free === null ? null : free + Math.max(0, caches.reduce((a, b) => a + b) - shared)
  }
  const bytes = bytesOf('MemAvailable') ?? estimate()
  if (totalBytes === 0 || bytes === null) return null
  return { totalBytes, availableBytes: Math.min(totalBytes, bytes + zfsCacheBytes(procRoot)) }
}

/** ZFS gives up its cache down to a minimum, but Linux does not count it as available. */
function zfsCacheBytes(procRoot: string): number {
  const stats = readPseudoFile(join(procRoot, 'spl/kstat/zfs/arcstats')) ?? ''
  const bytesOf = (line: RegExp): number => Number(line.exec(stats)?.[1] ?? 0)
  return Math.max(0, bytesOf(/^size +\d+ +(\d+)/m) - bytesOf(/^c_min +\d+ +(\d+)/m))
}
