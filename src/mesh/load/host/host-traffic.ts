/**
 * Traffic of this host's disks and network interfaces, and the free space of a folder's disk. On
 * Linux it reads /proc in 0.2 ms. systeminformation starts `lsblk`, `cat` and shells for the same
 * files, which takes 20 to 200 ms.
 */
import { readdirSync } from 'node:fs'
import { statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { readPseudoFile } from './pseudo-file.ts'

/** Maximum network interfaces that are reported. */
export const INTERFACES_MAX = 16
/** The unit of /proc/diskstats, independent of the disk's sectors. */
const sectorBytes = 512
/** Devices to skip: they are in memory, or on disks that already include their traffic. */
const stackedDisk = /^(?:dm-|md|loop|ram|zram|nbd|fd|sr)\d/

export interface HostTraffic {
  /** Totals of all disks since boot; null when unknown. */
  readonly disk: { readonly readBytes: number; readonly writtenBytes: number } | null
  /** All interfaces except loopback. */
  readonly interfaces: ReadonlyArray<{
    readonly name: string
    readonly receivedBytes: number
    readonly sentBytes: number
    readonly errors: number
  }>
  /**
   * The folder's file system; null when unknown. `availableBytes` is the space available to this
   * process.
   */
  readonly folder: { readonly sizeBytes: number; readonly availableBytes: number } | null
}

/**
 * Unknown values are null or empty.
 * @throws Error when an existing file cannot be read
 */
export async function readHostTraffic(
  folder: string,
  {
    procRoot = '/proc',
    sysRoot = '/sys',
  }: { readonly procRoot?: string; readonly sysRoot?: string } = {},
): Promise<HostTraffic> {
  const disks = readPseudoFile(join(procRoot, 'diskstats'))
  const network = readPseudoFile(join(procRoot, 'net/dev'))
  const { blocks, bsize, bavail } = await statfs(folder)
  return {
    ...(disks === null || network === null
      ? await fromSystemInformation()
      : { disk: diskTotals(disks, wholeDisks(sysRoot)), interfaces: parseInterfaces(network) }),
    folder: blocks > 0 ? { sizeBytes: blocks * bsize, availableBytes: bavail * bsize } : null,
  }
}

function wholeDisks(sysRoot: string): ReadonlySet<string> {
  return new Set(readdirSync(join(sysRoot, 'block')).filter((name) => !stackedDisk.test(name)))
}

/** The fields are described in Linux, Documentation/admin-guide/iostats.rst. */
function diskTotals(text: string, disks: ReadonlySet<string>): HostTraffic['disk'] {
  let readBytes = 0
  let writtenBytes = 0
  for (const line of text.split('\n')) {
    const [, , name = '', , , sectorsRead, , , , sectorsWritten] = line.trim().split(/\s+/)
    if (!disks.has(name)) continue
    readBytes += Number(sectorsRead) * sectorBytes
    writtenBytes += Number(sectorsWritten) * sectorBytes
  }
  return { readBytes, writtenBytes }
}

function parseInterfaces(text: string): HostTraffic['interfaces'] {
  return text
    .split('\n')
    .flatMap((line) => {
      const [, name, figures] = /^\s*([^\s:]+):\s*(.*)$/.exec(line) ?? []
      if (name === undefined || figures === undefined || name === 'lo') return []
      const [receivedBytes = 0, , receiveErrors = 0, , , , , , sentBytes = 0, , sendErrors = 0] =
        figures.trim().split(/\s+/).map(Number)
      return [{ name, receivedBytes, sentBytes, errors: receiveErrors + sendErrors }]
    })
    .slice(0, INTERFACES_MAX)
}

async function fromSystemInformation(): Promise<Omit<HostTraffic, 'folder'>> {
  const { fsStats, networkStats } = await import('systeminformation')
  const [disk, interfaces] = await Promise.all([fsStats(), networkStats('*')])
  return {
    disk: disk === null ? null : { readBytes: disk.rx, writtenBytes: disk.wx },
    interfaces: interfaces
      .filter(({ iface }) => iface !== 'lo' && iface !== 'lo0')
      .slice(0, INTERFACES_MAX)
      .map(({ iface, rx_bytes, tx_bytes, rx_errors, tx_errors }) => ({
        name: iface,
        receivedBytes: rx_bytes,
        sentBytes: tx_bytes,
        errors: rx_errors + tx_errors,
      })),
  }
}
