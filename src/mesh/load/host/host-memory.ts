/** Reads the memory of this host, from the best source that the system offers. */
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

/** Default: this system. */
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
    const memory = parseMeminfo(readPseudoFile(join(procRoot, 'meminfo')) ?? '')
    if (memory !== null) return memory
    const totalBytes = totalmem()
    // Only Windows counts its file cache as free. Elsewhere `freemem()` is near 0 on a warm host.
    if (platform === 'win32') return { totalBytes, availableBytes: freemem() }
    if (platform !== 'darwin') reportHidden()
    else if (nowMs() - macReadAtMs >= MAC_READING_MS) background(refreshMac())
    const usedBytes = macUsedBytes ?? residentBytes()
    return { totalBytes, availableBytes: Math.max(0, totalBytes - usedBytes) }
  }
}

/** Lines look like `MemTotal:       16384 kB`. Returns null if the needed ones are missing. */
function parseMeminfo(meminfo: string): HostMemory | null {
  const bytesOf = (key: string, otherwise = NaN): number =>
    1_024 * Number(new RegExp(`^${key}:\\s+(\\d+) kB$`, 'm').exec(meminfo)?.[1] ?? otherwise)
  const totalBytes = bytesOf('MemTotal')
  let availableBytes = bytesOf('MemAvailable')
  // Old and emulated kernels have no MemAvailable.
  if (Number.isNaN(availableBytes)) {
    const fileBytes = Math.max(0, bytesOf('Cached', 0) - bytesOf('Shmem', 0))
    availableBytes =
      bytesOf('MemFree') + fileBytes + bytesOf('Buffers', 0) + bytesOf('SReclaimable', 0)
  }
  return totalBytes > 0 && availableBytes >= 0 ? { totalBytes, availableBytes } : null
}
