/**
 * A disk in memory that loses what was not synced, and whose calls can fail.
 *
 * A file's content is durable after a sync of that file. Changes of names go through a journal, as
 * in ext4 and XFS: they become durable in order, at the latest with the sync of a folder. A power
 * cut keeps some of the first unsynced changes of each kind, and may tear the last write.
 */
import { constants } from 'node:fs'
import type { Process, Scheduler } from '../processes/scheduler.ts'

/** No real file can lie here, so a call that is not simulated fails. */
export const ROOT = '/dev/null/simulated'

export type FailureCode = 'EIO' | 'ENOSPC' | 'EROFS'
/** `grow` needs space; `change` needs only a writable disk. */
export type CallKind = 'read' | 'change' | 'grow' | 'sync'

const FAILING_CALLS: Readonly<Record<FailureCode, readonly CallKind[]>> = {
  EIO: ['read', 'change', 'grow', 'sync'],
  EROFS: ['change', 'grow'],
  ENOSPC: ['grow'],
}

interface Change {
  readonly offset: number
  /** Null sets the size of the file to the offset. */
  readonly bytes: Buffer | null
}

export class Inode {
  content: Buffer = Buffer.alloc(0)
  durable: Buffer = this.content
  unsynced: Change[] = []
  readonly entries = new Map<string, Inode>()
  target = ''
  mode = 0o600
  links = 0
  /** Counts as the time of the last change, in milliseconds. */
  version = 0
  readonly kind: 'file' | 'folder' | 'link'
  readonly number: number

  constructor(kind: Inode['kind'], number: number) {
    this.kind = kind
    this.number = number
  }
}

interface Place {
  readonly folder: Inode
  readonly name: string
  readonly inode: Inode | undefined
  /** Without symbolic links. */
  readonly path: string
}

export class Disk {
  readonly path: string
  process: Process | null = null
  failure: { readonly code: FailureCode; readonly ratio: number } | null = null
  syncMsMax = 4
  syncMsMin = 0
  /** Called before each asynchronous call that writes. It may end the process. */
  onWrite: () => void = () => undefined
  readonly #scheduler: Scheduler
  readonly #top = new Inode('folder', 1)
  readonly #unsynced = new Set<Inode>()
  /** Undoes each change of names that is not durable yet. */
  #journal: Array<() => void> = []
  #counter = 1

  constructor(scheduler: Scheduler, name: string) {
    this.path = `${ROOT}/${name}`
    this.#scheduler = scheduler
  }

  /** Performs a blocking call. @throws the file system's error */
  call<T>(kind: CallKind, work: () => T): T {
    const { failure } = this
    if (failure !== null && FAILING_CALLS[failure.code].includes(kind))
      if (this.#scheduler.chance(failure.ratio))
        throw Object.assign(new Error(`${failure.code}: ${this.path}`), { code: failure.code })
    return work()
  }

  /** Performs a call after its latency. Most calls hit the cache, and take no time. */
  async callSoon<T>(kind: CallKind, work: () => T): Promise<T> {
    const { process } = this
    const scheduler = this.#scheduler
    if (kind !== 'read') this.onWrite()
    if (kind === 'sync') await process?.sleep(this.syncMsMin + scheduler.random() * this.syncMsMax)
    else if (process?.isRunning === false || scheduler.chance(0.05)) await process?.sleep(1)
    return this.call(kind, work)
  }

  cutPower(): void {
    const scheduler = this.#scheduler
    const losesAll = scheduler.chance(0.5)
    const kept = (count: number): number => (losesAll ? 0 : scheduler.below(count + 1))
    for (const undo of this.#journal.slice(kept(this.#journal.length)).reverse()) undo()
    this.#journal = []
    for (const file of this.#unsynced) {
      const changes = file.unsynced.slice(0, kept(file.unsynced.length))
      const last = changes.at(-1)
      if (last?.bytes && scheduler.chance(0.5) && last.offset >= file.durable.length)
        changes.splice(-1, 1, { ...last, bytes: last.bytes.subarray(0, kept(last.bytes.length)) })
      file.content = changes.reduce(changed, file.durable)
      file.version = ++this.#counter
      this.sync(file)
    }
  }

  find(path: string, followsLink = true): Inode | undefined {
    try {
      return this.#place(path, followsLink).inode
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
      return undefined
    }
  }

  get(path: string, followsLink = true): Inode {
    const { inode } = this.#place(path, followsLink)
    if (inode === undefined) throw systemError('ENOENT', path)
    return inode
  }

  /** Returns the names in a folder; none if it is missing. */
  list(path: string): string[] {
    return [...(this.find(path)?.entries.keys() ?? [])].sort()
  }

  realPath(path: string): string {
    this.get(path)
    return this.#place(path, true).path
  }

  open(path: string, flags: number): Inode {
    const found = this.#place(path, true).inode
    if (found !== undefined && (flags & constants.O_EXCL) !== 0) throw systemError('EEXIST', path)
    const file = (flags & constants.O_CREAT) === 0 ? this.get(path) : (found ?? this.make(path))
    if ((flags & constants.O_TRUNC) !== 0) this.truncate(file, 0)
    return file
  }

  make(path: string, kind: Inode['kind'] = 'file'): Inode {
    const inode = new Inode(kind, ++this.#counter)
    this.link(inode, path)
    return inode
  }

  makeFolders(path: string): void {
    if (this.find(path) !== undefined) return
    this.makeFolders(path.slice(0, path.lastIndexOf('/')))
    this.make(path, 'folder')
  }

  link(inode: Inode, path: string): void {
    const place = this.#place(path, false)
    if (place.inode !== undefined) throw systemError('EEXIST', path)
    this.#rename([place, inode])
  }

  remove(path: string): void {
    this.get(path, false)
    this.#rename([this.#place(path, false), undefined])
  }

  move(from: string, to: string): void {
    const inode = this.get(from, false)
    this.#rename([this.#place(from, false), undefined], [this.#place(to, false), inode])
  }

  write(file: Inode, bytes: Uint8Array, offset = file.content.length): void {
    this.#change(file, { offset, bytes: Buffer.from(bytes) })
  }

  truncate(file: Inode, size: number): void {
    this.#change(file, { offset: size, bytes: null })
  }

  sync(inode: Inode): void {
    if (inode.kind === 'folder') this.#journal = []
    inode.durable = inode.content
    inode.unsynced = []
    this.#unsynced.delete(inode)
  }

  #change(file: Inode, change: Change): void {
    file.content = changed(file.content, change)
    file.unsynced.push(change)
    file.version = ++this.#counter
    this.#unsynced.add(file)
  }

  /** Changes names in one step of the journal. */
  #rename(...steps: ReadonlyArray<readonly [Place, Inode | undefined]>): void {
    for (const [place, inode] of steps) setEntry(place, inode)
    this.#journal.push(() => {
      for (const [place] of steps) setEntry(place, place.inode)
    })
  }

  #place(path: string, followsLink: boolean): Place {
    const names = path.slice(this.path.length + 1).split('/')
    let place: Place = { folder: this.#top, name: '', inode: this.#top, path: this.path }
    for (let name; (name = names.shift()) !== undefined;) {
      if (name === '') continue
      const folder = place.inode
      if (folder?.kind !== 'folder') throw systemError(folder ? 'ENOTDIR' : 'ENOENT', path)
      const inode = folder.entries.get(name)
      if (inode?.kind === 'link' && (followsLink || names.length > 0))
        names.unshift(...inode.target.split('/'))
      else place = { folder, name, inode, path: `${place.path}/${name}` }
    }
    return place
  }
}

function setEntry({ folder, name }: Place, inode: Inode | undefined): void {
  const old = folder.entries.get(name)
  if (old !== undefined) old.links--
  if (inode === undefined) folder.entries.delete(name)
  else {
    folder.entries.set(name, inode)
    inode.links++
  }
}

/** Contents are never changed in place, so a sync need not copy them. */
function changed(content: Buffer, { offset, bytes }: Change): Buffer {
  const next = Buffer.alloc(bytes ? Math.max(content.length, offset + bytes.length) : offset)
  content.copy(next)
  bytes?.copy(next, offset)
  return next
}

/** The error has no stack, which would cost more than the call. */
export function systemError(code: string, path: string): Error {
  const message = `${code}: ${path}`
  return Object.assign(Object.create(Error.prototype) as Error, { code, message, stack: message })
}
