/**
 * Reads the memory of this host. systeminformation does so on Linux. On other systems it would
 * start shells for each reading.
 */
import { freemem, totalmem } from 'node:os'
import { join } from 'node:path'
import { background } from '../../../base/background.ts'
import { type Log, silentLog } from '../../../base/log.ts'
import { readPseudoFile } from '../../../base/process/pseudo-file.ts'
import { residentBytes } from '../../../base/process/resident-memory.ts'
import { readMacUsedBytes, type RunTool, runTool } from './macos.ts'
import { systemInformation } from './system-information.ts'

/** Minimum time between two runs of `vm_stat`. */
const MAC_READING_MS = 10_000
/** Maximum age of a reading on Linux. */
const LINUX_READING_MS = 5_000
/** Change of the free memory, as a share of all memory, that makes a reading on Linux stale. */
const LINUX_CHANGE_SHARE = 0.005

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
}: HostMemorySources = {}): () => HostMemory | Promise<HostMemory> {
  const meminfo = platform === 'linux' ? readPseudoFile(join(procRoot, 'meminfo')) : null
  // Use systeminformation only if /proc/meminfo is readable. Otherwise it would count the file
  // cache as used memory.
  if (/^MemTotal:\s+[1-9].*^Mem(Free|Available):\s+\d/ms.test(meminfo ?? ''))
    return linuxReader(nowMs)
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
    const totalBytes = totalmem()
    // Only Windows counts its file cache as free. Elsewhere `freemem()` is near 0 on a warm host.
    if (platform === 'win32') return { totalBytes, availableBytes: freemem() }
    if (platform !== 'darwin') reportHidden()
    else if (nowMs() - macReadAtMs >= MAC_READING_MS) background(refreshMac())
    const usedBytes = macUsedBytes ?? residentBytes()
    return { totalBytes, availableBytes: Math.max(0, totalBytes - usedBytes) }
  }
}

/**
 * Returns a function that reads memory usage on Linux. systeminformation reads on the thread pool,
 * which a busy program may fill. So only the first call waits for the result. Later calls return
 * the previous reading at once, so that they do not delay the report of CPU usage.
 *
 * A reading opens five files and costs over 1 ms of CPU. So a new one starts only when the last is
 * old, or when the much cheaper `freemem()` shows a change.
 */
function linuxReader(nowMs: () => number): () => HostMemory | Promise<HostMemory> {
  const { mem } = systemInformation('linux/mem')
  let last: HostMemory | null = null
  let reading: Promise<HostMemory> | null = null
  let started = { atMs: -Infinity, freeBytes: 0 }
  let hasSeenCache = false
  const read = async (): Promise<HostMemory> => {
    const { total, available, buffcache } = await mem()
    reading = null
    // `mem` never rejects. If it cannot open the file, it counts the file cache as used memory and
    // reports no cache. Some sandboxes never report any.
    if (last === null || buffcache > 0 || !hasSeenCache)
      last = { totalBytes: total, availableBytes: available }
    hasSeenCache ||= buffcache > 0
    return last
  }
  return () => {
    const now = { atMs: nowMs(), freeBytes: freemem() }
    if (
      last !== null &&
      now.atMs - started.atMs < LINUX_READING_MS &&
      Math.abs(now.freeBytes - started.freeBytes) < LINUX_CHANGE_SHARE * last.totalBytes
    )
      return last
    if (reading === null) {
      started = now
      reading = read()
    }
    return last ?? reading
  }
}
