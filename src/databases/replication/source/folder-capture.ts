/**
 * Takes the states of files that other programs write: a folder, one data file, or a DuckDB file
 * that this node only reads. Nothing says when such a change is complete, so a state is taken when
 * two scans find the same.
 */
import { type FSWatcher, realpathSync, statSync, watch } from 'node:fs'
import { readdir, realpath } from 'node:fs/promises'
import { basename, dirname, join, sep } from 'node:path'
import { errorMessage } from '../../../base/errors.ts'
import { ignoreMissing, isMissing } from '../../../base/files/atomic-write.ts'
import { inParallel } from '../../../base/in-parallel.ts'
import { pause, type Timer } from '../../../base/time/clock.ts'
import type { ByteRange } from '../core/blocks.ts'
import { FILES_MAX, isPlainName } from '../core/file-changes.ts'
import { type BlockPlace, type FileEntry, logNameOf } from '../core/state.ts'
import { followError } from '../follow-error.ts'
import { hashFile, readBlock } from '../hashes.ts'
import type { Capture, CaptureDeps, Captured } from './capture.ts'

interface Found {
  /** Without symbolic links. */
  readonly path: string
  /** Differs after any change of the file. */
  readonly look: string
}

type Scan = ReadonlyMap<string, Found>

const QUIET_MS = 50
const RESCAN_MS = 5_000
const FILES_AT_ONCE = 8

export class FolderCapture implements Capture {
  readonly #deps: CaptureDeps
  #known = new Map<string, Found & { readonly entry: FileEntry }>()
  readonly #watchers = new Map<string, FSWatcher>()
  #rescan: Timer | null = null

  constructor(deps: CaptureDeps) {
    this.#deps = deps
    deps.signal.addEventListener('abort', () => {
      this.#rescan?.cancel()
      this.#watch(new Set())
    })
  }

  async take(suspects: readonly BlockPlace[]): Promise<Captured> {
    const { layout, signal, clock, onChange } = this.#deps
    for (const { file } of suspects) this.#known.delete(file)
    // Changes on a file server reach no watcher.
    this.#rescan?.cancel()
    this.#rescan = clock.setTimer(RESCAN_MS, onChange)
    for (let scan = await this.#scan(); !this.#isKnown(scan); scan = await this.#scan()) {
      const known = new Map<string, Found & { readonly entry: FileEntry }>()
      await inParallel(scan, FILES_AT_ONCE, async ([name, found]) => {
        const old = this.#known.get(name)
        const entry =
          old?.look === found.look
            ? old.entry
            : await hashFile(found.path, layout, name, signal).catch(ignoreMissing)
        if (entry !== undefined) known.set(name, { ...found, entry })
      })
      this.#known = known
      await pause(clock, QUIET_MS, signal)
      signal.throwIfAborted()
    }
    const files = new Map(Array.from(this.#known, ([name, { entry }]) => [name, entry]))
    return { files, origin: null }
  }

  async read(file: string, range: ByteRange): Promise<Uint8Array | null> {
    const path = this.#known.get(file)?.path
    if (path === undefined || (await realpath(path).catch(ignoreMissing)) !== path) return null
    return await readBlock(path, range)
  }

  #isKnown(scan: Scan): boolean {
    if (scan.size !== this.#known.size) return false
    for (const [name, { look }] of scan) if (this.#known.get(name)?.look !== look) return false
    return true
  }

  async #scan(): Promise<Scan> {
    const { database, path, layout } = this.#deps
    const scan = new Map<string, Found>()
    const folders = new Set([dirname(path)])
    try {
      const root = await realpath(path)
      if (layout.kind === 'folder') await scanFolder(root, root, layout.root, scan, folders)
      else {
        folders.add(dirname(root))
        addFile(layout.root, root, scan)
        if (layout.kind === 'duckdb') addFile(logNameOf(layout), `${root}.wal`, scan)
      }
    } catch (error) {
      throw followError(
        `${basename(path)}, the source of ${database}, cannot be read: ${errorMessage(error)}`,
        'Put it back, or mount its disk. Followers keep their data meanwhile.',
        error,
      )
    } finally {
      this.#watch(this.#deps.signal.aborted ? new Set() : folders)
    }
    return scan
  }

  #watch(folders: ReadonlySet<string>): void {
    const { database, onChange, log } = this.#deps
    for (const [folder, watcher] of this.#watchers) {
      if (folders.has(folder)) continue
      watcher.close()
      this.#watchers.delete(folder)
    }
    for (const folder of folders) {
      if (this.#watchers.has(folder)) continue
      try {
        this.#watchers.set(
          folder,
          watch(folder, { persistent: false }, onChange).on('error', onChange),
        )
      } catch (error) {
        log.debug({ database, folder, err: error }, 'a folder is scanned instead of watched')
      }
    }
  }
}

/** Leaves out hidden files, and links that lead out of `root`, as the engine does. */
async function scanFolder(
  root: string,
  folder: string,
  name: string,
  scan: Map<string, Found>,
  folders: Set<string>,
): Promise<void> {
  folders.add(folder)
  for (const entry of await readdir(folder, { withFileTypes: true })) {
    if (entry.name.startsWith('.') || !isPlainName(entry.name)) continue
    try {
      const written = join(folder, entry.name)
      const path = entry.isSymbolicLink() ? realpathSync(written) : written
      if (!path.startsWith(root + sep) || `${folder}${sep}`.startsWith(path + sep)) continue
      if (entry.isDirectory() || (entry.isSymbolicLink() && statSync(path).isDirectory()))
        await scanFolder(root, path, `${name}/${entry.name}`, scan, folders)
      else addFile(`${name}/${entry.name}`, path, scan)
    } catch (error) {
      if (!isMissing(error)) throw error
    }
    if (scan.size > FILES_MAX) throw new Error(`it has more than ${FILES_MAX} files`)
  }
}

function addFile(name: string, path: string, scan: Map<string, Found>): void {
  const found = statSync(path, { throwIfNoEntry: false })
  if (found?.isFile() !== true) return
  scan.set(name, { path, look: `${found.ino} ${found.size} ${found.mtimeMs} ${found.ctimeMs}` })
}
