/** Asks Linux which data files are open for writing. Other systems report none. */
import {
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  statfsSync,
  statSync,
} from 'node:fs'
import { basename } from 'node:path'
import { formatOf } from './table-files.ts'

export interface OpenFile {
  /** Whether each writer has opened the file to append, as `>>` and loggers do. */
  readonly isAppendOnly: boolean
  readonly size: number
  /** The oldest process that has the file open, which is the shell of a pipeline. */
  readonly pid?: number
}

export interface OpenWriters {
  /** The files that are open for writing, by inode. */
  readonly files: ReadonlyMap<number, OpenFile>
  /** Whether a file's owner could not be writing it without being listed in `files`. */
  covers(path: string): boolean
}

/** Limits a search, which blocks, to some tens of milliseconds. New processes come first. */
const DESCRIPTORS_MAX = 5_000
const WRITE_FLAGS = 0o3
const APPEND_FLAG = 0o2000
/** Linux gives this number to the PID namespace of the host, which contains all processes. */
const HOST_NAMESPACE = 'pid:[4026531836]'
/** NFS, SMB, CIFS, SMB2, FUSE, 9P and Ceph. */
const SHARED_FILE_SYSTEMS = [
  0x6969, 0x517b, 0xff534d42, 0xfe534d42, 0x65735546, 0x01021997, 0x00c36400,
]

export interface WriterSearch {
  readonly findWriters: () => OpenWriters
  /** The files that were open when the database was opened, and the time of that. */
  readonly start: { readonly files: OpenWriters['files']; readonly wallMs: number }
}

export function watchWriters(wallMs: number): WriterSearch {
  return { findWriters, start: { files: findWriters().files, wallMs } }
}

function findWriters(): OpenWriters {
  const files = new Map<number, OpenFile>()
  const pids = (ifVisible(() => readdirSync('/proc')) ?? []).map(Number).filter(Number.isInteger)
  let left = DESCRIPTORS_MAX
  for (const pid of pids.sort((a, b) => b - a)) {
    if (left <= 0) break
    const descriptors = ifVisible(() => readdirSync(`/proc/${pid}/fd`)) ?? []
    for (const fd of descriptors.slice(0, left)) ifVisible(() => addWriter(files, pid, fd))
    left -= descriptors.length + 1
  }
  const isComplete =
    left > 0 && ifVisible(() => readlinkSync('/proc/self/ns/pid')) === HOST_NAMESPACE
  return { files, covers: (path) => isComplete && ifVisible(() => isOwnLocalFile(path)) === true }
}

/** Whether other hosts can write to the path. @throws the file system's error */
export function isOnSharedFileSystem(path: string): boolean {
  return SHARED_FILE_SYSTEMS.includes(statfsSync(path).type)
}

function addWriter(files: Map<number, OpenFile>, pid: number, fd: string): void {
  const link = `/proc/${pid}/fd/${fd}`
  // A writer in a container has another path for the file, so the inode identifies it.
  if (formatOf(basename(readlinkSync(link))) === null) return
  const info = readFileSync(`/proc/${pid}/fdinfo/${fd}`, 'latin1')
  const flags = Number.parseInt(/^flags:\s*(\d+)/m.exec(info)?.[1] ?? '0', 8)
  if ((flags & WRITE_FLAGS) === 0) return
  const { ino, size } = statSync(link)
  const isAppendOnly = (flags & APPEND_FLAG) !== 0 && files.get(ino)?.isAppendOnly !== false
  files.set(ino, { isAppendOnly, size, pid })
}

function isOwnLocalFile(path: string): boolean {
  // A link may lead to a file with another ending, which the search passes over.
  if (formatOf(basename(realpathSync(path))) === null) return false
  return statSync(path).uid === process.geteuid?.() && !isOnSharedFileSystem(path)
}

/** Returns null if the process has ended or belongs to another user, or if there is no /proc. */
function ifVisible<T>(read: () => T): T | null {
  try {
    return read()
  } catch {
    return null
  }
}
