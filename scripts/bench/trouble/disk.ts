/** Slows down the disk of a copy, and damages its files. */
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdir, open, readdir, readFile, rmdir, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { until } from '../../../test/support/processes/nodes.ts'
import { ownPrefix } from '../../lab/ownership.ts'
import { childrenOf } from './processes.ts'

const BLKIO = '/sys/fs/cgroup/blkio'
const LIMITS = { read_iops_device: 100, read_bps_device: 4_000_000 }
/** Only the table and its index are this large. */
const LARGE_BYTES = 10_000_000
const GARBAGE = Buffer.alloc(24, 0xff)

/** Says why this system cannot slow down a disk; null if it can. */
export async function findDiskLack(): Promise<string | null> {
  if (!existsSync(BLKIO)) return `${BLKIO} is missing (control groups of version 1)`
  return (await findDisk()) === null ? `${tmpdir()} is on no disk` : null
}

/** Drops the large files of a folder from the page cache, and limits the reads of a process. */
export async function slowDisk(
  pid: number,
  folder: string,
  undo: AsyncDisposableStack,
): Promise<void> {
  const group = join(BLKIO, `${ownPrefix}disk`)
  await mkdir(group)
  undo.defer(async () => {
    await until('the slow disk to have no processes', async () => {
      const pids = (await readFile(join(group, 'cgroup.procs'), 'utf8')).match(/\d+/g) ?? []
      await moveInto(BLKIO, pids.map(Number))
      return pids.length === 0
    })
    await rmdir(group)
  })
  await moveInto(group, [pid, ...childrenOf(pid)])
  const disk = await findDisk()
  for (const [name, limit] of Object.entries(LIMITS)) {
    const path = join(group, `blkio.throttle.${name}`)
    await writeFile(path, `${disk} ${limit}`)
    undo.defer(() => writeFile(path, `${disk} 0`))
  }
  for (const path of await largeFilesIn(folder)) {
    // The cache keeps pages that have not been written yet.
    await using file = await open(path)
    await file.datasync()
    await promisify(execFile)('dd', [`if=${path}`, 'iflag=nocache', 'count=0'])
  }
}

/**
 * Overwrites a few bytes at each multiple of `strideBytes`.
 * @returns a function that restores those bytes
 */
export async function damage(path: string, strideBytes: number): Promise<() => Promise<void>> {
  const originals = new Map<number, Buffer>()
  await using file = await open(path, 'r+')
  const { size } = await file.stat()
  for (let at = strideBytes; at + GARBAGE.length < size; at += strideBytes) {
    originals.set(at, (await file.read(Buffer.alloc(GARBAGE.length), { position: at })).buffer)
    await file.write(GARBAGE, { position: at })
  }
  return async () => {
    await using damaged = await open(path, 'r+')
    for (const [position, bytes] of originals) await damaged.write(bytes, { position })
  }
}

/** @throws Error if the folder has none, since the event would then do nothing */
export async function largeFilesIn(folder: string): Promise<string[]> {
  const large: string[] = []
  for (const name of await readdir(folder, { recursive: true })) {
    const path = join(folder, name)
    // A running copy may delete a file at any moment.
    const size = await stat(path).then(
      (status) => status.size,
      (error: NodeJS.ErrnoException) => (error.code === 'ENOENT' ? 0 : Promise.reject(error)),
    )
    if (size >= LARGE_BYTES) large.push(path)
  }
  if (large.length === 0) throw new Error(`${folder} has no file of ${LARGE_BYTES} bytes`)
  return large
}

async function moveInto(group: string, pids: readonly number[]): Promise<void> {
  for (const pid of pids)
    await writeFile(join(group, 'cgroup.procs'), `${pid}`).catch((error: unknown) => {
      // A child may end at any moment.
      if (existsSync(`/proc/${pid}`)) throw error
    })
}

/** Returns MAJOR:MINOR of the disk with the temporary folder. A partition takes no limits. */
async function findDisk(): Promise<string | null> {
  const { stdout } = await promisify(execFile)('stat', ['--format=%Hd:%Ld', tmpdir()])
  const device = `/sys/dev/block/${stdout.trim()}`
  if (!existsSync(device)) return null
  const disk = existsSync(`${device}/partition`) ? `${device}/..` : device
  return (await readFile(`${disk}/dev`, 'utf8')).trim()
}
