/**
 * Lists the files that a source publishes. Followers get the content of data files only: a folder
 * may hold anything else, which no query could read. Other files are listed as empty, because their
 * names decide notices, and whether a folder is a table of a data lake. A data file or folder that
 * cannot be read or sent is listed with its fault, and followers get a stand-in for it.
 */
import { type Dirent, realpathSync, statSync } from 'node:fs'
import { dirname, join, posix } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { lakePartFault } from '../../../engines/files/lake/lake-formats.ts'
import { type FileStat, statOf } from '../../../engines/files/tables/file-stat.ts'
import {
  folderFault,
  isFolder,
  readableFile,
  readFolder,
  realPathWithin,
} from '../../../engines/files/tables/readable-paths.ts'
import { FileFault, FOLDER_STAND_IN } from '../../../engines/files/tables/stand-ins.ts'
import { formatOf } from '../../../engines/files/tables/table-files.ts'
import type { Layout } from '../core/blocks.ts'
import { belongsTo, FILES_MAX, isPlainName, NAME_CHARACTERS_MAX } from '../core/file-changes.ts'
import { logNameOf } from '../core/state.ts'

export interface FoundFile {
  /** Without symbolic links. Null for a file whose content is not sent. */
  readonly path: string | null
  /** Differs after any change of the file. */
  readonly fileStat: string
  readonly stat?: FileStat | null
  readonly fault?: FileFault
}

const WITHHELD: FoundFile = { path: null, fileStat: '' }
/** Stands for the content of a folder that is empty, or that the engine does not enter. */
const PLACEHOLDER = '.keep'
const DEPTH_MAX = 20
/** Calls are synchronous, which is ten times cheaper. Other work gets a turn after this many. */
const ENTRIES_A_TURN = 256
/** Errors that concern one path. Any other may mean a failing disk, and fails the whole state. */
const PATH_ERRORS = ['EACCES', 'EPERM', 'ENOENT', 'ELOOP', 'ENOTDIR', 'ENAMETOOLONG']

export class FolderScan {
  /** By their names in a state. */
  readonly files = new Map<string, FoundFile>()
  /** The folders that were listed, each with its inode. */
  readonly folders = new Map<string, number>()
  /** The served file or folder, without symbolic links. */
  readonly root: string
  readonly #layout: Layout
  #entries = 0

  private constructor(root: string, layout: Layout) {
    this.root = root
    this.#layout = layout
  }

  /** @throws the file system's error */
  static async of(path: string, layout: Layout): Promise<FolderScan> {
    const scan = new FolderScan(realpathSync.native(path), layout)
    if (layout.kind === 'folder') await scan.#addRoot()
    else scan.#addSingle()
    return scan
  }

  async #addRoot(): Promise<void> {
    const name = this.#layout.root
    const fault = lakePartFault(this.root)
    if (fault !== null) this.#add(`${name}/${FOLDER_STAND_IN}`, faulty(fault))
    const entries = fault === null ? readFolder(this.root) : []
    await this.#addEntries(this.root, name, entries, [])
  }

  #addSingle(): void {
    const folder = dirname(this.root)
    this.folders.set(folder, statSync(folder).ino)
    const paths = new Map([[this.#layout.root, this.root]])
    if (this.#layout.kind === 'duckdb') paths.set(logNameOf(this.#layout), `${this.root}.wal`)
    for (const [name, path] of paths) {
      const stats = statSync(path, { throwIfNoEntry: false })
      if (stats !== undefined)
        this.files.set(name, stats.isFile() ? { path, ...statsOf(path) } : WITHHELD)
    }
  }

  /** @param above the real paths of the folders that lead to this one */
  async #addEntries(
    folder: string,
    name: string,
    entries: readonly Dirent[],
    above: readonly string[],
  ): Promise<void> {
    const inode = statOf(folder)?.ino
    if (inode !== undefined) this.folders.set(folder, inode)
    for (const entry of entries) {
      if (++this.#entries % ENTRIES_A_TURN === 0) await nextTurn()
      if (this.files.size > FILES_MAX) throw new Error(`it has more than ${FILES_MAX} files`)
      if (entry.name === 'lost+found') continue
      const inner = `${name}/${entry.name}`
      if (isFolder(entry)) await this.#addFolder(entry, inner, [...above, folder])
      else this.#add(inner, formatOf(entry.name) === null ? WITHHELD : this.#dataFile(entry))
    }
  }

  async #addFolder(entry: Dirent, name: string, above: readonly string[]): Promise<void> {
    const before = this.files.size
    if (!entry.name.startsWith('.') && above.length < DEPTH_MAX) {
      let path: string
      let entries: Dirent[]
      try {
        path = realPathWithin(this.root, join(entry.parentPath, entry.name))
        entries = above.includes(path) ? [] : readFolder(path)
      } catch (error) {
        this.#add(`${name}/${FOLDER_STAND_IN}`, faulty(folderFault(error)))
        return
      }
      await this.#addEntries(path, name, entries, above)
    }
    if (this.files.size === before) this.#add(`${name}/${PLACEHOLDER}`, WITHHELD)
  }

  #dataFile(entry: Dirent): FoundFile {
    const written = join(entry.parentPath, entry.name)
    const { stat, fileStat } = statsOf(written)
    // Hashing finds the other faults of a plain file, once for each change.
    if (entry.isFile() && fileStat !== '') return { path: written, stat, fileStat }
    try {
      const path = readableFile(this.root, written)
      return { path, stat, fileStat: `${fileStat} ${path}` }
    } catch (error) {
      return faulty(error as FileFault)
    }
  }

  /** Replaces a path that no follower accepts by one in the same table. */
  #add(name: string, found: FoundFile): void {
    if (belongsTo(this.#layout, name)) {
      this.files.set(name, found)
      return
    }
    let sent = name
      .split('/')
      .map((part) => (isPlainName(part) ? part : part.replaceAll('\\', '-')))
      .join('/')
    const file = posix.basename(sent)
    while (sent.length > NAME_CHARACTERS_MAX) sent = posix.join(sent, '../..', file)
    const fault = new FileFault(
      `stands for a file that cannot be sent to followers: its path has over ${NAME_CHARACTERS_MAX} characters, or .. beside a backslash`,
      'Rename the file at the source, or run the query there.',
    )
    this.files.set(sent, found === WITHHELD ? found : faulty(fault))
  }
}

/** Whether a stand-in may carry the fault. Otherwise followers keep the files that they have. */
export function isPathFault({ cause }: FileFault): boolean {
  return cause === undefined || PATH_ERRORS.includes((cause as NodeJS.ErrnoException).code ?? '')
}

/** @throws the file system's error, unless a stand-in may carry it */
function faulty(fault: FileFault): FoundFile {
  if (!isPathFault(fault)) throw fault.cause
  return { path: null, fileStat: fault.message, fault }
}

/** `fileStat` is empty for a file that is missing or out of reach. */
function statsOf(path: string): Required<Pick<FoundFile, 'stat' | 'fileStat'>> {
  const stat = statOf(path)
  const fileStat = stat === null ? '' : `${stat.ino} ${stat.size} ${stat.mtimeMs} ${stat.ctimeMs}`
  return { stat, fileStat }
}
