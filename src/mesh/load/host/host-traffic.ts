/**
 * Traffic of this host's disks and network interfaces, and the free space of a folder's disk. On
 * Linux it reads /proc in 0.2 ms. systeminformation starts `lsblk` and shells to list the disks
 * and interfaces.
 */
import { existsSync } from 'node:fs'
import { statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { readPseudoFile } from '../../../base/process/pseudo-file.ts'
import { readMacDisks, readMacInterfaces, type RunTool, runTool } from './macos.ts'

/** Maximum network interfaces that are reported. */
export const INTERFACES_MAX = 16
/** /proc/diskstats always counts in 512-byte sectors, whatever the disk's real sector size. */
const sectorBytes = 512
/**
 * Block devices to leave out of the totals: they live in memory, or on top of a physical disk whose
 * counters already include their traffic.
 */
const stackedDisk = /^(?:dm-|md|loop|ram|zram|nbd|fd|sr)\d/

export interface HostTraffic {
  /** Bytes read and written by all disks since boot; null when unknown. */
  readonly disk: { readonly readBytes: number; readonly writtenBytes: number } | null
  /** Traffic counters of each network interface, except loopback. */
  readonly interfaces: ReadonlyArray<{
    readonly name: string
    readonly receivedBytes: number
    readonly sentBytes: number
    readonly errors: number
  }>
  /**
   * Size and free space of the folder's file system; null when unknown. `availableBytes` is the
   * space that this process may use.
   */
  readonly folder: { readonly sizeBytes: number; readonly availableBytes: number } | null
}

/**
 * Replacements for the sources of disk and network counters, for tests. Each defaults to the real
 * system.
 */
export interface HostTrafficSources {
  readonly procRoot?: string
  readonly sysRoot?: string
  readonly platform?: NodeJS.Platform
  readonly run?: RunTool
}

/**
 * Reads the host's disk and network counters, and the free space at `folder`. Unknown values are
 * null or empty.
 * @throws Error when the folder's file system cannot be read
 */
export async function readHostTraffic(
  folder: string,
  sources: HostTrafficSources = {},
): Promise<HostTraffic> {
  const { blocks, bsize, bavail } = await statfs(folder)
  const { disk, interfaces } = await readCounters(sources)
  return {
    disk,
    interfaces: interfaces.slice(0, INTERFACES_MAX),
    folder: blocks > 0 ? { sizeBytes: blocks * bsize, availableBytes: bavail * bsize } : null,
  }
}

async function readCounters({
  procRoot = '/proc',
  sysRoot = '/sys',
  platform = process.platform,
  run = runTool,
}: HostTrafficSources): Promise<Omit<HostTraffic, 'folder'>> {
  if (platform === 'darwin')
    return { disk: await readMacDisks(run), interfaces: await readMacInterfaces(run) }
  if (platform !== 'linux') return await fromSystemInformation()
  return {
    disk: diskTotals(readPseudoFile(join(procRoot, 'diskstats')), join(sysRoot, 'block')),
    interfaces: parseInterfaces(readPseudoFile(join(procRoot, 'net/dev')) ?? ''),
  }
}

/**
 * Sums the bytes read and written in the text of /proc/diskstats. Its fields are described in
 * Linux's Documentation/admin-guide/iostats.rst.
 * @param disksFolder has an entry for each whole disk, and none for partitions
 */
function diskTotals(text: string | null, disksFolder: string): HostTraffic['disk'] {
  if (text === null || !existsSync(disksFolder)) return null
  let readBytes = 0
  let writtenBytes = 0
  for (const line of text.split('\n')) {
    const [, , name = '', , , sectorsRead, , , , sectorsWritten] = line.trim().split(/\s+/)
    if (name === '' || stackedDisk.test(name) || !existsSync(join(disksFolder, name))) continue
    readBytes += Number(sectorsRead) * sectorBytes
    writtenBytes += Number(sectorsWritten) * sectorBytes
  }
  return readBytes >= 0 && writtenBytes >= 0 ? { readBytes, writtenBytes } : null
}

function parseInterfaces(text: string): HostTraffic['interfaces'] {
  return text.split('\n').flatMap((line) => {
    const [, name, figures] = /^\s*([^\s:]+):([\s\d]+)$/.exec(line) ?? []
    if (name === undefined || figures === undefined || name === 'lo') return []
    const [receivedBytes = 0, , receiveErrors = 0, , , , , , sentBytes = 0, , sendErrors = 0] =
      figures.trim().split(/\s+/).map(Number)
    return [{ name, receivedBytes, sentBytes, errors: receiveErrors + sendErrors }]
  })
}

async function fromSystemInformation(): Promise<Omit<HostTraffic, 'folder'>> {
  const { fsStats } = await import('systeminformation/fs-stats')
  const { networkStats } = await import('systeminformation/network-stats')
  const [disk, interfaces] = await Promise.all([fsStats(), networkStats('*')])
  return {
    // systeminformation reports zeros on a system whose disks it cannot read.
    disk: disk.tx === 0 ? null : { readBytes: disk.rx, writtenBytes: disk.wx },
    interfaces: interfaces
      .filter(({ iface }) => iface !== 'lo' && iface !== 'lo0')
      .map(({ iface, rx_bytes, tx_bytes, rx_errors, tx_errors }) => ({
        name: iface,
        receivedBytes: rx_bytes,
        sentBytes: tx_bytes,
        errors: rx_errors + tx_errors,
      })),
  }
}
