/**
 * Puts the simulated disks under `node:fs`, and the seed under `randomBytes`. Other paths reach the
 * real file system. Import this module before the product, which binds some calls as it loads.
 */
import crypto from 'node:crypto'
import fs, { constants } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { promisify } from 'node:util'
import type { Random } from '../../../src/base/core/random.ts'
import { type CallKind, type Disk, type Inode, ROOT, systemError } from './disk.ts'

const FIRST_DESCRIPTOR = 1_000_000
const { O_APPEND, O_CREAT, O_EXCL, O_RDWR, O_TRUNC, O_WRONLY } = constants
const FLAGS: Readonly<Record<string, number>> = {
  r: 0,
  'r+': O_RDWR,
  w: O_WRONLY | O_CREAT | O_TRUNC,
  wx: O_WRONLY | O_CREAT | O_EXCL,
  a: O_WRONLY | O_CREAT | O_APPEND,
}

interface Options {
  readonly bigint?: boolean
  readonly throwIfNoEntry?: boolean
  readonly force?: boolean
  readonly recursive?: boolean
  readonly withFileTypes?: boolean
  readonly flush?: boolean
}

let mounted: { readonly disks: readonly Disk[]; readonly random: Random } | null = null
const handles = new Map<number, Handle>()
let nextDescriptor = FIRST_DESCRIPTOR

/** Returns the function that unmounts the disks. */
export function mount(disks: readonly Disk[], random: Random): () => void {
  mounted = { disks, random }
  return () => {
    mounted = null
    handles.clear()
  }
}

/** An open file, with the methods of `FileHandle`. */
class Handle {
  readonly fd = nextDescriptor++
  readonly disk: Disk
  readonly inode: Inode

  constructor(disk: Disk, path: string, flags: string | number = 'r') {
    this.disk = disk
    this.inode = disk.open(path, bitsOf(flags))
    handles.set(this.fd, this)
  }

  readSync(buffer: Uint8Array, at: number, length: number, position: number): number {
    const bytes = this.inode.content.subarray(position, position + length)
    buffer.set(bytes, at)
    return bytes.length
  }

  writeSync(buffer: Uint8Array, at: number, length: number, position: number): number {
    this.disk.write(this.inode, buffer.subarray(at, at + length), position)
    return length
  }

  read(...range: Parameters<Handle['readSync']>): Promise<unknown> {
    const [buffer] = range
    return this.disk.callSoon('read', () => ({ buffer, bytesRead: this.readSync(...range) }))
  }

  write(...range: Parameters<Handle['writeSync']>): Promise<unknown> {
    return this.disk.callSoon('grow', () => ({ bytesWritten: this.writeSync(...range) }))
  }

  readFile(): Promise<Buffer> {
    return this.disk.callSoon('read', () => Buffer.from(this.inode.content))
  }

  /** Takes two calls, so that a failure may leave half of the bytes. */
  async appendFile(content: string | Uint8Array): Promise<void> {
    const bytes = Buffer.from(content)
    const half = bytes.length >> 1
    for (const piece of [bytes.subarray(0, half), bytes.subarray(half)])
      await this.disk.callSoon('grow', () => this.disk.write(this.inode, piece))
  }

  writeFile(content: string | Uint8Array): Promise<void> {
    return this.appendFile(content)
  }

  truncate(size = 0): Promise<void> {
    return this.disk.callSoon('change', () => this.disk.truncate(this.inode, size))
  }

  chmod(mode: number): Promise<unknown> {
    return this.disk.callSoon('change', () => (this.inode.mode = mode))
  }

  stat(options?: Options): Promise<unknown> {
    return this.disk.callSoon('read', () => statsOf(this.inode, options))
  }

  sync(): Promise<void> {
    return this.disk.callSoon('sync', () => this.disk.sync(this.inode))
  }

  datasync(): Promise<void> {
    return this.sync()
  }

  close(): Promise<void> {
    handles.delete(this.fd)
    return Promise.resolve()
  }
}

export const handleMethods = Handle.prototype

function bitsOf(flags: string | number = 'r'): number {
  const bits = typeof flags === 'number' ? flags : FLAGS[flags]
  if (bits === undefined) throw new Error(`the flags ${flags} are not simulated`)
  return bits
}

function kindOfOpen(flags?: string | number): CallKind {
  const bits = bitsOf(flags)
  return (bits & O_CREAT) !== 0 ? 'grow' : bits === 0 ? 'read' : 'change'
}

function statsOf({ kind, number, content, mode, links, version }: Inode, options?: Options) {
  const as = options?.bigint === true ? BigInt : Number
  return {
    dev: as(1),
    ino: as(number),
    size: as(content.length),
    blocks: as(Math.ceil(content.length / 512)),
    mode: as(mode),
    nlink: as(links),
    mtimeMs: as(version),
    mtimeNs: BigInt(version),
    ctimeNs: BigInt(version),
    birthtimeNs: BigInt(number),
    isFile: () => kind === 'file',
    isDirectory: () => kind === 'folder',
  }
}

function stat(followsLink: boolean) {
  return (disk: Disk, path: string, options?: Options): unknown =>
    options?.throwIfNoEntry === false && disk.find(path, followsLink) === undefined
      ? undefined
      : statsOf(disk.get(path, followsLink), options)
}

type PathCall = (disk: Disk, path: string, ...rest: never[]) => unknown

/** The calls that take one step. Each has a blocking and an asynchronous form. */
const CALLS: Readonly<Record<string, readonly [CallKind, PathCall]>> = {
  stat: ['read', stat(true)],
  lstat: ['read', stat(false)],
  access: ['read', (disk, path) => void disk.get(path)],
  statfs: ['read', () => ({ bavail: 2 ** 20, blocks: 2 ** 21, bsize: 4096 })],
  realpath: ['read', (disk, path) => disk.realPath(path)],
  readlink: ['read', (disk, path) => disk.get(path, false).target],
  readFile: ['read', (disk, path) => Buffer.from(disk.get(path).content)],
  readdir: [
    'read',
    (disk, path, options?: Options) =>
      [...disk.get(path).entries].map(([name, inode]) =>
        options?.withFileTypes === true ? { name, ...statsOf(inode) } : name,
      ),
  ],
  chmod: ['change', (disk, path, mode: number) => void (disk.get(path).mode = mode)],
  truncate: ['change', (disk, path, size: number) => disk.truncate(disk.get(path), size)],
  rename: ['change', (disk, path, to: string) => disk.move(path, to)],
  unlink: ['change', (disk, path) => disk.remove(path)],
  link: ['grow', (disk, path, to: string) => disk.link(disk.get(path), to)],
  rm: [
    'change',
    (disk, path, options?: Options) => {
      if (options?.force !== true || disk.find(path, false) !== undefined) disk.remove(path)
    },
  ],
  rmdir: [
    'change',
    (disk, path) => {
      if (disk.get(path).entries.size > 0) throw systemError('ENOTEMPTY', path)
      disk.remove(path)
    },
  ],
}

function diskOf(path: unknown): Disk | undefined {
  if (typeof path !== 'string' || !path.startsWith(ROOT)) return undefined
  return mounted?.disks.find((disk) => `${path}/`.startsWith(`${disk.path}/`))
}

function handleOf(file: unknown): Handle | undefined {
  return file instanceof Handle ? file : handles.get(file as number)
}

/** Replaces a function for the calls in whose arguments `select` finds something simulated. */
function divert<Found>(
  module: object,
  name: string,
  select: (first: unknown, second: unknown) => Found | undefined,
  simulate: (found: Found, ...given: never[]) => unknown,
): void {
  const functions = module as Record<string | symbol, (...given: unknown[]) => unknown>
  const real = functions[name] as (...given: unknown[]) => unknown
  const diverted = (...given: unknown[]): unknown => {
    const found = select(given[0], given[1])
    return found === undefined ? real(...given) : simulate(found, ...(given as never[]))
  }
  for (const key of Reflect.ownKeys(real))
    if (typeof key === 'symbol' || key === 'native')
      Object.assign(diverted, { [key]: Reflect.get(real, key) as unknown })
  functions[name] = diverted
}

async function writeTo(
  disk: Disk,
  path: string,
  flags: string,
  content: string | Uint8Array,
  options?: Options,
): Promise<void> {
  const file = await disk.callSoon('grow', () => new Handle(disk, path, flags))
  await file.appendFile(content)
  if (options?.flush === true) await file.sync()
  await file.close()
}

const { promises } = fs
for (const [name, [kind, work]] of Object.entries(CALLS)) {
  const blocking = (disk: Disk, path: string, ...rest: never[]): unknown =>
    disk.call(kind, () => work(disk, path, ...rest))
  divert(fs, `${name}Sync`, diskOf, blocking)
  if (name === 'realpath') divert(fs.realpathSync, 'native', diskOf, blocking)
  divert(promises, name, diskOf, (disk, path: string, ...rest) =>
    disk.callSoon(kind, () => work(disk, path, ...rest)),
  )
}
divert(fs, 'existsSync', diskOf, (_, path: string) => {
  try {
    fs.accessSync(path)
    return true
  } catch {
    return false // Node.js answers so for any error.
  }
})
divert(fs, 'watch', diskOf, (_, path: string) => {
  throw systemError('ENOSYS', path)
})
divert(fs, 'openSync', diskOf, (disk, path: string, flags: string) =>
  disk.call(kindOfOpen(flags), () => new Handle(disk, path, flags).fd),
)
divert(fs, 'closeSync', handleOf, ({ fd }) => handles.delete(fd))
divert(fs, 'fstatSync', handleOf, ({ disk, inode }, _: number, options?: Options) =>
  disk.call('read', () => statsOf(inode, options)),
)
type Range = Parameters<Handle['readSync']>
divert(fs, 'readSync', handleOf, (file, _: number, ...range: Range) =>
  file.disk.call('read', () => file.readSync(...range)),
)
divert(fs, 'writeSync', handleOf, (file, _: number, ...range: Range) =>
  file.disk.call('grow', () => file.writeSync(...range)),
)
// The product calls these two only through `promisify`.
for (const [name, simulate] of [
  ['read', (file: Handle, _: number, ...range: Range) => file.read(...range)],
  ['fdatasync', (file: Handle) => file.sync()],
] as const) {
  const promised = { call: promisify(fs[name] as unknown as (done: () => void) => void) }
  divert(promised, 'call', handleOf, simulate)
  Object.defineProperty(fs[name], promisify.custom, { value: promised.call, configurable: true })
}
divert(promises, 'open', diskOf, (disk, path: string, flags?: string | number) =>
  disk.callSoon(kindOfOpen(flags), () => new Handle(disk, path, flags)),
)
divert(promises, 'mkdir', diskOf, (disk, path: string) =>
  disk.callSoon(disk.find(path) === undefined ? 'grow' : 'read', () => disk.makeFolders(path)),
)
divert(
  promises,
  'symlink',
  (_, path) => diskOf(path),
  (disk, target: string, path: string) =>
    disk.callSoon('grow', () => void (disk.make(path, 'link').target = target)),
)
divert(promises, 'writeFile', handleOf, (file, _: unknown, content: string) =>
  file.appendFile(content),
)
for (const [name, flags] of [
  ['writeFile', 'w'],
  ['appendFile', 'a'],
] as const)
  divert(promises, name, diskOf, (disk, path: string, content: string, options?: Options) =>
    writeTo(disk, path, flags, content, options),
  )
divert(promises, 'copyFile', diskOf, async (disk, from: string, to: string) =>
  writeTo(disk, to, 'w', await disk.callSoon('read', () => disk.get(from).content)),
)
divert(
  crypto,
  'randomBytes',
  () => mounted?.random,
  (random, length: number) => Buffer.from(Array.from({ length }, () => 256 * random())),
)
syncBuiltinESMExports()
