/**
 * A node's primary file, and the work file beside it that will replace it. It lies at the
 * configured path of a primary, and otherwise in the copy's folder.
 */
import { appendFile, chmod, copyFile, realpath, rename, rm, stat } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { ignoreMissing, syncFolder } from '../../../base/files/atomic-write.ts'
import type { Layout } from '../core/blocks.ts'
import type { History } from '../core/lineage.ts'
import { type Description, logNameOf, type State } from '../core/state.ts'
import { handoverError } from '../follow-error.ts'
import type { CopyStore } from '../follower/copy-store.ts'
import type { Follower } from '../follower/follower.ts'
import { Slot } from '../follower/slot.ts'
import { digestOf, hashOf, withFile } from '../hashes.ts'
import type { Replica } from '../replica.ts'
import { readOrigin, removeCheckpointRecord, writeHistory } from '../source/history-file.ts'
import { grantOf } from './saved-role.ts'

const LOG_ENDINGS = ['.wal', '.wal.checkpoint', '.wal.recovery', '.wal.owner']

interface Installation {
  readonly follower: Follower
  readonly description: Description
  readonly history: History
}

export class PrimaryFile {
  /** Without symbolic links. */
  readonly #path: string
  readonly #work: Slot

  private constructor(path: string, work: Slot) {
    this.#path = path
    this.#work = work
  }

  static async at(path: string, layout: Layout): Promise<PrimaryFile> {
    if ((await stat(path).catch(ignoreMissing))?.isFile() === false)
      throw handoverError(`${path} is not a file`, 'Move it away, or correct the path.')
    const real = (await realpath(path).catch(ignoreMissing)) ?? path
    return new PrimaryFile(
      real,
      new Slot(join(dirname(real), `.${basename(real)}.handover`), layout),
    )
  }

  get folder(): string {
    return dirname(this.#path)
  }

  /** The same place, with a slot on its disk as the work file. */
  with(work: Slot): PrimaryFile {
    return new PrimaryFile(this.#path, work)
  }

  /** Brings the work file to a state of the store. Returns false if the store has moved on. */
  async build(state: State, store: CopyStore, signal: AbortSignal): Promise<boolean> {
    const missed = await this.#work.build(state.files, {
      beside: null,
      fetch: async (block) => {
        const bytes = await store.read(block, block.hash)
        return bytes !== null && hashOf(bytes) === block.hash ? bytes : null
      },
      onBytes: () => undefined,
      signal,
    })
    return missed.length === 0
  }

  /** Makes the work file survive a power failure. Returns its inode. */
  async sync(): Promise<string> {
    const work = this.#work
    await work.sync()
    return (await inodeOf(work.pathOf(work.layout.root))) ?? ''
  }

  async hasWork(digest: string, signal: AbortSignal): Promise<boolean> {
    await this.#work.scan(signal)
    return digestOf(this.#work.files) === digest
  }

  async isPlaced(inode: string): Promise<boolean> {
    return (await inodeOf(this.#path)) === inode
  }

  /**
   * Moves the work file into place. After a crash it can be repeated, until `isPlaced` holds.
   * @param mayOverwrite whether the old file may be deleted; otherwise it is kept aside
   * @returns the new path of the old file, if it was kept
   */
  async place(mayOverwrite: boolean): Promise<string | null> {
    const path = this.#path
    const work = this.#work
    const file = work.pathOf(work.layout.root)
    const old = await stat(path).catch(ignoreMissing)
    const time = new Date().toISOString().replace(/[-:.]/g, '')
    const aside = old === undefined || mayOverwrite ? null : `${path}.replaced-${time}`
    // A slot leaves its files read-only.
    await chmod(file, (old?.mode ?? 0) | 0o600)
    if (aside !== null)
      for (const ending of [...LOG_ENDINGS, ''])
        await rename(path + ending, aside + ending).catch(ignoreMissing)
    await removeDatabaseFile(path)
    if (work.files.has(logNameOf(work.layout))) {
      await copyFile(work.pathOf(logNameOf(work.layout)), `${path}.wal`)
      await syncFile(`${path}.wal`)
    }
    await syncFolder(dirname(path))
    await rename(file, path)
    return aside
  }

  /** Like `place`. A file at the configured path is kept if it has changed since it was left. */
  async placeFor(replica: Replica): Promise<void> {
    const { database, ownPath, savedRole, log } = replica
    const isAsLeft = (await statOf(this.#path)) === grantOf(savedRole)?.look
    const aside = await this.place(ownPath === null || isAsLeft)
    if (aside !== null)
      log.warn({ database }, `${ownPath} has changed while it was not served. It is now ${aside}.`)
  }

  /** Adds whole commits to the log of the placed file. */
  async appendLog(commits: Uint8Array): Promise<void> {
    if (commits.length === 0) return
    await appendFile(`${this.#path}.wal`, commits, { mode: 0o600, flush: true })
  }

  /** Makes the placed file the primary, in place of the follower. It can be repeated. */
  async install(replica: Replica, { follower, description, history }: Installation): Promise<void> {
    await this.syncPlace()
    await this.removeWork()
    await removeCheckpointRecord(replica.folder)
    await writeHistory(replica.folder, { ...history, origin: await readOrigin(this.#path) })
    await replica.becomeSource(follower, description)
  }

  /** Makes `place` durable. */
  syncPlace(): Promise<void> {
    return syncFolder(dirname(this.#path))
  }

  removeWork(): Promise<void> {
    return rm(this.#work.path, { recursive: true, force: true })
  }
}

/** Differs after any change of a DuckDB file or its log. */
export async function statOf(path: string): Promise<string> {
  const real = (await realpath(path).catch(ignoreMissing)) ?? path
  const found = await Promise.all(
    [real, `${real}.wal`].map((file) => stat(file, { bigint: true }).catch(ignoreMissing)),
  )
  return found.map((s) => s && `${s.ino} ${s.size} ${s.mtimeNs} ${s.ctimeNs}`).join()
}

export async function removeDatabaseFile(path: string): Promise<void> {
  for (const ending of ['', ...LOG_ENDINGS]) await rm(path + ending, { force: true })
}

async function inodeOf(path: string): Promise<string | undefined> {
  return (await stat(path, { bigint: true }).catch(ignoreMissing))?.ino.toString()
}

function syncFile(path: string): Promise<void> {
  return withFile(path, 'r+', (file) => file.sync())
}
