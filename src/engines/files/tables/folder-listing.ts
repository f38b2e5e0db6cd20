/**
 * Lists the data files of a folder, and detects added, removed and renamed files by the timestamps
 * of the folders alone.
 */
import { type Dirent, readdirSync, realpathSync, statSync } from 'node:fs'
import { basename, join, sep } from 'node:path'
import { pathError } from '../../duckdb/database-path.ts'
import { type FileStat, isSameStat, statOf, unsettledMs } from './file-stat.ts'
import {
  formatOf,
  groupTables,
  tableName,
  type TableFiles,
  type TableProblem,
} from './table-files.ts'

const FILES_MAX = 100_000
const DEPTH_MAX = 16

interface Folder {
  readonly path: string
  /** Null when the folder changed so recently that a further change might not show. */
  readonly stat: FileStat | null
}

export class FolderListing {
  readonly #database: string
  readonly #root: string
  readonly #only: string | null
  #folders: readonly Folder[] = []
  #tables: ReadonlyMap<string, TableFiles> = new Map()

  /** `root` is a real path. With `only`, all its other entries are left out. */
  constructor(database: string, root: string, only: string | null = null) {
    this.#only = only
    this.#database = database
    this.#root = root
  }

  /**
   * Returns the same map as long as nothing has changed.
   * @throws MeshError ERR_DATABASE_PATH: the folder is gone, unreadable, or holds too many files
   */
  tables(): ReadonlyMap<string, TableFiles> {
    const isCurrent =
      this.#folders.length > 0 &&
      this.#folders.every(({ path, stat }) => stat !== null && isSameStat(stat, statOf(path)))
    if (!isCurrent) this.#list()
    return this.#tables
  }

  #list(): void {
    const found = new FolderWalk(this.#root)
    try {
      if (this.#only === null) found.walk('', [])
      else found.walk(this.#only, [this.#root])
    } catch (error) {
      throw pathError(
        this.#database,
        `${this.#root} cannot be listed: ${(error as Error).message}`,
        'Check that the folder exists and that the node may read it.',
        this.#root,
      )
    }
    if (found.files.length > FILES_MAX)
      throw pathError(
        this.#database,
        `${this.#root} holds more than ${FILES_MAX.toLocaleString('en')} data files.`,
        'Serve its subfolders as databases of their own.',
        this.#root,
      )
    const tables = groupTables(found.files, basename(this.#root)).map(
      (files) => [files.table, files] as const,
    )
    this.#tables = new Map([...tables, ...found.refused])
    this.#folders = found.folders
  }
}

class FolderWalk {
  readonly files: string[] = []
  readonly folders: Folder[] = []
  /** Subfolders that cannot be read, by the table that they would be. */
  readonly refused = new Map<string, TableFiles>()
  readonly #root: string

  constructor(root: string) {
    this.#root = root
  }

  /** `folder` is relative to the root, and empty for the root itself; `above` has real paths. */
  walk(folder: string, above: readonly string[]): void {
    const path = join(this.#root, folder)
    const stat = statOf(path)
    const isSettled = stat !== null && unsettledMs(stat, Date.now()) === 0
    this.folders.push({ path, stat: isSettled ? stat : null })
    const inside = [...above, realpathSync.native(path)]
    for (const entry of readdirSync(path, { withFileTypes: true })) {
      if (this.files.length > FILES_MAX) return
      if (isHidden(entry.name, above.length)) continue
      const name = folder === '' ? entry.name : `${folder}/${entry.name}`
      if (this.#isFolder(entry, name)) this.#enter(name, inside)
      else if (formatOf(entry.name) !== null) this.files.push(name)
    }
  }

  #isFolder(entry: Dirent, name: string): boolean {
    if (!entry.isSymbolicLink()) return entry.isDirectory()
    return statSync(join(this.#root, name), { throwIfNoEntry: false })?.isDirectory() ?? false
  }

  #enter(name: string, above: readonly string[]): void {
    if (above.length > DEPTH_MAX) return
    try {
      const real = realpathSync.native(join(this.#root, name))
      if (!isWithin(this.#root, real)) this.#refuse(name, outsideProblem(name, real))
      // A link to an ancestor folder would cause a loop.
      else if (!above.includes(real)) this.walk(name, above)
    } catch (error) {
      this.#refuse(name, {
        message: `${name} cannot be read: ${(error as Error).message}`,
        nextStep: 'Let the node read it, or take it out of the folder.',
      })
    }
  }

  #refuse(name: string, problem: TableProblem): void {
    const table = tableName(name.split('/')[0] ?? name)
    this.refused.set(table, { table, format: 'text', files: [{ name, partitions: {} }], problem })
  }
}

/** Programs that write whole folders give their metadata files a leading underscore. */
function isHidden(name: string, depth: number): boolean {
  return name.startsWith('.') || name === 'lost+found' || (depth > 0 && name.startsWith('_'))
}

/** `real` is a real path, without links. */
export function isWithin(root: string, real: string): boolean {
  return real.startsWith(root.endsWith(sep) ? root : root + sep)
}

export function outsideProblem(name: string, real: string): TableProblem {
  return {
    message: `${name} is a link out of the folder, to ${real}`,
    nextStep: 'Put a copy into the folder, or serve the other folder.',
  }
}
