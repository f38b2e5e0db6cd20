/**
 * Lists the data files of a folder, and detects added, removed and renamed files by the timestamps
 * of the folders alone.
 */
import { type Dirent, realpathSync } from 'node:fs'
import { basename, join, posix } from 'node:path'
import { pathError } from '../../duckdb/database-path.ts'
import { type LogSegment, logSegment } from '../lake/delta-segment.ts'
import { DELTA_LOG, type LakeFormat, lakeFormatOf, lakePartFault } from '../lake/lake-formats.ts'
import { type FileStat, isSameStat, statOf, unsettledMs } from './file-stat.ts'
import { isMarker, type PassedEntry, passedNotices, type PassReason } from './passed-over.ts'
import { folderFault, isFolder, readFolder, realPathWithin } from './readable-paths.ts'
import { FOLDER_STAND_IN, readStandIn } from './stand-ins.ts'
import {
  formatOf,
  groupTables,
  sameNameProblem,
  tableName,
  type TableFiles,
  tableOfSubfolder,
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
  #passedOver: readonly PassedEntry[] = []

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

  /** Files and folders outside all tables that the last listing passed over. */
  get passedOver(): readonly PassedEntry[] {
    return this.#passedOver
  }

  #list(): void {
    const found = new FolderWalk(this.#root)
    try {
      found.start(this.#only)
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
    const folder = basename(this.#root)
    const tables = new Map(groupTables(found.files, folder).map((files) => [files.table, files]))
    const owners = new Map(
      found.files.map((name) => topOf(name)).map((top) => [top, tableOfSubfolder(top, folder)]),
    )
    // Beside partitions, the folder of the database is itself the folder of a table.
    const isPartitioned = found.files.some((name) => /^[^/=]+=[^/]*\//.test(name))
    const passed = Map.groupBy(
      found.passedOver,
      ({ name }) => owners.get(topOf(name)) ?? (isPartitioned ? tableName(folder) : null),
    )
    for (const [table, files] of tables) {
      const entries = passed.get(table)
      if (entries !== undefined)
        tables.set(table, { ...files, passedOver: passedNotices(entries, true) })
    }
    for (const lake of found.lakes) {
      const other = tables.get(lake.table)
      tables.set(lake.table, other === undefined ? lake : sameNameProblem(lake, other))
    }
    this.#tables = new Map([...tables, ...found.refused])
    this.#passedOver = (passed.get(null) ?? []).filter(({ reason }) => reason !== 'table')
    this.#folders = found.folders
  }
}

class FolderWalk {
  readonly files: string[] = []
  readonly folders: Folder[] = []
  /** Tables whose own log says which files count. */
  readonly lakes: TableFiles[] = []
  readonly passedOver: PassedEntry[] = []
  /** Subfolders that cannot be read, by the table that they would be. */
  readonly refused = new Map<string, TableFiles>()
  readonly #root: string

  constructor(root: string) {
    this.#root = root
  }

  /** @param only the one subfolder to list; null for the whole root */
  start(only: string | null): void {
    const path = join(this.#root, only ?? '')
    const fault = lakePartFault(path) ?? readStandIn(join(path, FOLDER_STAND_IN))
    if (fault === null) {
      this.#walk(only ?? '', only === null ? [] : [this.#root])
      return
    }
    this.#watch(path)
    this.#refuseLake(only ?? '', fault.problemOf(path))
  }

  /** `folder` is relative to the root, and empty for the root itself; `above` has real paths. */
  #walk(folder: string, above: readonly string[]): void {
    const path = join(this.#root, folder)
    const entries = this.#entries(folder)
    const names = entries.map(({ name }) => name)
    const lake = lakeFormatOf(path, names)
    if (lake !== null) {
      this.#addLake(folder, lake)
      return
    }
    if (above.length === 1 && !folder.includes('=') && names.every(isMarker))
      this.#pass(`${folder}/`, 'empty')
    const inside = [...above, realpathSync.native(path)]
    for (const entry of entries) {
      if (this.files.length > FILES_MAX) return
      const name = posix.join(folder, entry.name)
      const hidden = hiddenReason(entry.name, above.length)
      if (entry.name === 'lost+found') continue
      if (isFolder(entry)) {
        if (hidden === null) this.#enter(name, inside)
        else if (!isMarker(entry.name)) this.#pass(`${name}/`, hidden)
      } else if (hidden === null && formatOf(entry.name) !== null) this.files.push(name)
      else if (!isMarker(entry.name)) this.#pass(name, hidden ?? 'ending')
    }
  }

  #entries(folder: string): Dirent[] {
    const path = join(this.#root, folder)
    this.#watch(path)
    return readFolder(path)
  }

  /** Records the state of a folder, so that a change of it is noticed. */
  #watch(path: string): void {
    const stat = statOf(path)
    const isSettled = stat !== null && unsettledMs(stat, Date.now()) === 0
    this.folders.push({ path, stat: isSettled ? stat : null })
  }

  #pass(name: string, reason: PassReason): void {
    if (this.passedOver.length < FILES_MAX) this.passedOver.push({ name, reason })
  }

  #addLake(folder: string, format: LakeFormat): void {
    const shown = folder === '' ? basename(this.#root) : folder
    if (folder.includes('/')) this.#pass(`${folder}/`, 'table')
    if (format !== 'Delta Lake') {
      this.#refuseLake(folder, {
        message: `${shown} is a table in the ${format} format, which is not supported: its data files may hold deleted and replaced rows`,
        nextStep: `Export its current rows to Parquet files or a Delta table with a program that reads ${format}, and serve those.`,
      })
      return
    }
    const log = posix.join(folder, DELTA_LOG)
    let segment: LogSegment
    try {
      realPathWithin(this.#root, join(this.#root, log))
      segment = logSegment(this.#entries(log).map(({ name }) => name))
    } catch (error) {
      this.#refuseLake(folder, folderFault(error).problemOf(log))
      return
    }
    if ('fault' in segment)
      this.#refuseLake(folder, {
        message: `${shown} is a Delta table that cannot be read: its log ${segment.fault}`,
        nextStep: `Copy the whole table again with its ${DELTA_LOG}, or export it to plain Parquet files.`,
      })
    else {
      const files = segment.names.map((name) => ({ name: `${log}/${name}`, partitions: {} }))
      this.lakes.push({ table: tableName(shown), format: 'delta', files, problem: null })
    }
  }

  #refuseLake(folder: string, problem: TableProblem): void {
    const table = tableName(folder === '' ? basename(this.#root) : folder)
    const files = [{ name: folder === '' ? '.' : folder, partitions: {} }]
    this.lakes.push({ table, format: 'parquet', files, problem })
  }

  #enter(name: string, above: readonly string[]): void {
    if (above.length > DEPTH_MAX) {
      this.#pass(`${name}/`, 'deep')
      return
    }
    try {
      const real = realPathWithin(this.#root, join(this.#root, name))
      if (above.includes(real)) this.#pass(`${name}/`, 'loop')
      else this.#walk(name, above)
    } catch (error) {
      this.#refuse(name, folderFault(error).problemOf(name))
    }
  }

  #refuse(name: string, problem: TableProblem): void {
    const table = tableOfSubfolder(topOf(name), basename(this.#root))
    this.refused.set(table, { table, format: 'text', files: [{ name, partitions: {} }], problem })
  }
}

/**
 * Programs that write whole folders give their metadata and unfinished work a leading underscore.
 * A partition such as `_day=1` holds data all the same.
 */
function hiddenReason(name: string, depth: number): PassReason | null {
  if (name.startsWith('.')) return 'hidden'
  const isWork = name === '_temporary' || (depth > 0 && name.startsWith('_') && !name.includes('='))
  return isWork ? 'underscore' : null
}

function topOf(name: string): string {
  return name.split('/', 1)[0] ?? name
}
