/**
 * Memory of this host, on Linux read from /proc, elsewhere by systeminformation, which is large and
 * so imported on demand.
 */
import { join } from 'node:path'
import { readPseudoFile } from './pseudo-file.ts'

export interface HostMemory {
  readonly totalBytes: number
  /** Memory available without swapping: free memory and cache that the kernel can drop. */
  readonly availableBytes: number
}

/** @throws Error when the memory cannot be read */
export async function readHostMemory({
  procRoot = '/proc',
}: { readonly procRoot?: string } = {}): Promise<HostMemory> {
  const meminfo = readPseudoFile(join(procRoot, 'meminfo'))
  const { total, available } =
    meminfo === null
      ? await fromSystemInformation()
      : { total: bytesOf(meminfo, 'MemTotal'), available: bytesOf(meminfo, 'MemAvailable') }
  if (!(total > 0) || !(available >= 0))
    throw new Error('the memory of this host could not be read')
  return { totalBytes: total, availableBytes: available }
}

/** Lines look like `MemTotal:       16384 kB`. */
function bytesOf(meminfo: string, key: string): number {
  return 1_024 * Number(new RegExp(`^${key}: +(\\d+) kB$`, 'm').exec(meminfo)?.[1] ?? NaN)
}

async function fromSystemInformation(): Promise<{
  readonly total: number
  readonly available: number
}> {
  const { mem } = await import('systeminformation')
  return await mem()
}
