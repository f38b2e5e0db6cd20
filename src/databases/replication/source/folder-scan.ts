/**
 * Lists the files that a source publishes. Followers get the content of data files only: a folder
 * may hold anything else, which no query could read. Other files are listed as empty, because their
 * names decide notices, and whether a folder is a table of a data lake.
 */
import { readdirSync, realpathSync, statSync } from 'node:fs'
import { dirname, join, sep } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { isMissing } from '../../../base/files/atomic-write.ts'
import { formatOf } from '../../../engines/files/tables/table-files.ts'
import type { Layout } from '../core/blocks.ts'
import { FILES_MAX, isPlainName } from '../core/file-changes.ts'
import { logNameOf } from '../core/state.ts'

export interface FoundFile {
  /** Without symbolic links. Null for a file that is listed as empty. */
  readonly path: string | null
  /** Differs after any change of the file. */
  readonly fileStat: string
}

const WITHHELD: FoundFile = { path: null, fileStat: '' }
/** Stands for the content of a folder that the engine does not enter. */
const PLACEHOLDER = '.keep'
const DEPTH_MAX = 20
/** Calls are synchronous, which is ten times cheaper. Other work gets a turn after this many. */
const ENTRIES_A_TURN = 256

export class FolderScan {
  /** By their names in a state. */
  readonly files = new Map<string, FoundFile>()
  /** The folders that were listed, each with its inode. */
  readonly folders = new Map<string, number>()
  /** The served file or folder, without symbolic links. */
  readonly root: string
  #entries = 0

  private constructor(root: string) {
    this.root = root
  }

  /** @throws the file system's error */
  static async of(path: string, layout: Layout): Promise<FolderScan> {
    const scan = new FolderScan(realpathSync(path))
    const { root } = scan
    if (layout.kind === 'folder') await scan.#addFolder(root, layout.root, [])
    else {
      scan.folders.set(dirname(root), statSync(dirname(root)).ino)
      scan.#addFile(root, layout.root)
      if (layout.kind === 'duckdb') scan.#addFile(`${root}.wal`, logNameOf(layout))
    }
    return scan
  }

  async #addFolder(folder: string, name: string, above: readonly string[]): Promise<void> {
    this.folders.set(folder, statSync(folder).ino)
    const inside = [...above, folder]
    for (const entry of readdirSync(folder, { withFileTypes: true })) {
      if (++this.#entries % ENTRIES_A_TURN === 0) await nextTurn()
      if (this.files.size > FILES_MAX) throw new Error(`it has more than ${FILES_MAX} files`)
      if (entry.name === 'lost+found') continue
      const inner = `${name}/${entry.name}`
      if (!isPlainName(entry.name)) {
        // Such a name cannot travel. Only a file that no query reads may be left out.
        if (entry.isFile() && formatOf(entry.name) === null) continue
        throw new Error(`the name ${inner} has a backslash`)
      }
      try {
        const written = join(folder, entry.name)
        const path = entry.isSymbolicLink() ? realpathSync(written) : written
        const isFolder = (entry.isSymbolicLink() ? statSync(path) : entry).isDirectory()
        const isServed = path.startsWith(this.root + sep) && !entry.name.startsWith('.')
        if (!isFolder && isServed && formatOf(entry.name) !== null) this.#addFile(path, inner)
        else if (!isFolder) this.files.set(inner, WITHHELD)
        else if (isServed && !inside.includes(path) && inside.length < DEPTH_MAX)
          await this.#addFolder(path, inner, inside)
        else this.files.set(`${inner}/${PLACEHOLDER}`, WITHHELD)
      } catch (error) {
        if (!isMissing(error)) throw error
      }
    }
  }

  #addFile(path: string, name: string): void {
    const found = statSync(path, { throwIfNoEntry: false })
    if (found === undefined) return
    const fileStat = `${found.ino} ${found.size} ${found.mtimeMs} ${found.ctimeMs}`
    this.files.set(name, found.isFile() ? { path, fileStat } : WITHHELD)
  }
}
