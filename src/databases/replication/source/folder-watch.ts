/** Reports that something may have changed in some folders. */
import { type FSWatcher, watch } from 'node:fs'
import { join } from 'node:path'
import type { Timer } from '../../../base/time/clock.ts'
import { isOnSharedFileSystem } from '../../../engines/files/tables/open-writers.ts'
import type { CaptureDeps } from './capture.ts'
import type { FolderScan } from './folder-scan.ts'

/** Watchers miss writes through other hard links, and a disk that is mounted over the folder. */
const RESCAN_MS = 15_000
const UNWATCHED_RESCAN_MS = 1_000

export class FolderWatch {
  readonly #deps: CaptureDeps
  readonly #watchers = new Map<string, { readonly inode: number; readonly watcher: FSWatcher }>()
  #rescan: Timer | null = null

  constructor(deps: CaptureDeps) {
    this.#deps = deps
    deps.signal.addEventListener('abort', () => this.follow(null))
  }

  /** Watches the folders of a scan. Null: the scan has failed. */
  follow(scan: FolderScan | null): void {
    const { signal, clock, onChange } = this.#deps
    const folders = signal.aborted ? undefined : scan?.folders
    for (const [folder, { inode, watcher }] of this.#watchers) {
      if (folders?.get(folder) === inode) continue
      watcher.close()
      this.#watchers.delete(folder)
    }
    this.#rescan?.cancel()
    if (signal.aborted) return
    const isWatched = scan !== null && this.#watchAll(scan)
    this.#rescan = clock.setTimer(isWatched ? RESCAN_MS : UNWATCHED_RESCAN_MS, onChange)
  }

  /** Returns whether every change will be reported. */
  #watchAll({ folders, root }: FolderScan): boolean {
    const { database, layout, onChange, log } = this.#deps
    try {
      for (const [folder, inode] of folders) {
        if (this.#watchers.has(folder)) continue
        const handleEvent = (_: string, name: string | null): void => {
          if (layout.kind === 'folder' || name === null || join(folder, name).startsWith(root))
            onChange()
        }
        const watcher = watch(folder, { persistent: false }, handleEvent).on('error', onChange)
        this.#watchers.set(folder, { inode, watcher })
      }
      const isLink = root !== this.#deps.path
      // Changes that other hosts make reach no watcher.
      return !isLink && !isOnSharedFileSystem(root)
    } catch (error) {
      log.debug({ database, err: error }, 'a folder is scanned instead of watched')
      return false
    }
  }
}
