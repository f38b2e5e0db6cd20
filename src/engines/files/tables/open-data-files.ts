/** Opens an engine whose tables are data files: one file, or those of a folder. */
import { rmSync } from 'node:fs'
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import duckdb from '@duckdb/node-bindings'
import { Engine } from '../../duckdb/duckdb-engine.ts'
import type { DuckDbOptions } from '../../duckdb/duckdb-options.ts'
import { applySandbox, configuration, spillFolder } from '../../duckdb/instance.ts'
import { openDatabase } from '../../duckdb/raw-database.ts'
import { StatementClassifier } from '../../duckdb/statements/classifier.ts'
import { NO_MACROS } from '../../duckdb/statements/function-lookup.ts'
import { type CacheFile, openCacheFile } from '../cache/cache-file.ts'
import { FolderListing } from './folder-listing.ts'
import { LiveTables } from './live-tables.ts'
import { watchWriters } from './open-writers.ts'
import { type Listing, SheetTables } from './sheet-tables.ts'
import { formatOf, stemOf, tableName, type TableFiles } from './table-files.ts'
import { TableDoubts } from './table-doubts.ts'
import { settingsByTable } from './table-settings.ts'
import { TableStore } from '../cache/table-store.ts'

export interface DataFiles {
  readonly kind: 'file' | 'folder'
  /** The path as the user gave it. */
  readonly path: string
  /** The path with links resolved. */
  readonly realPath: string
  /** The tables of a folder, instead of those that its files would make. */
  readonly listing?: Listing
  /** False if the caller finds the doubts in the reports, and refuses them itself. */
  readonly refusesDoubts?: boolean
}

export interface OpenDataFiles {
  readonly engine: Engine
  readonly cache: CacheFile
}

/** @throws MeshError ERR_DATABASE_PATH; the engine's own error */
export async function openDataFiles(
  options: DuckDbOptions,
  { kind, path, realPath, listing: fixed, refusesDoubts = true }: DataFiles,
): Promise<OpenDataFiles> {
  const { database, log, isFollowed = false } = options
  const spillDir = await spillFolder(options)
  // The states of a followed database lie in several folders, which share their unchanged files.
  const { cache, scratchDir } = await openCache(options, isFollowed ? path : realPath, spillDir)
  try {
    const connection = await duckdb.connect(cache.instance)
    await applySandbox(connection, kind === 'file' ? [realPath] : [], [
      ...(kind === 'folder' ? [realPath] : []),
      scratchDir,
    ])
    const settings = settingsByTable(options.tables ?? {})
    const store = new TableStore(cache.instance, scratchDir)
    const root = kind === 'folder' ? realPath : dirname(realPath)
    const listing =
      fixed ?? (kind === 'folder' ? new FolderListing(database, root) : oneFile(path, realPath))
    const tables = new LiveTables({
      database,
      root,
      listing: new SheetTables(listing, root),
      settings,
      doubts: new TableDoubts(database, settings, refusesDoubts),
      cachePath: cache.path,
      cacheBytesMax: options.cacheBytesMax ?? null,
      serveStaleMs: options.serveStaleMs ?? null,
      writes: isFollowed ? null : watchWriters(Date.now()),
      store,
      records: await store.load(settings, { hasMoved: isFollowed }),
      log,
    })
    const classifier = await StatementClassifier.create(connection, NO_MACROS)
    const engine = new Engine(options, cache.instance, classifier, tables, 'ERR_READ_ONLY')
    const names = [...listing.tables().keys()]
    log[isFollowed ? 'debug' : 'info'](
      { database, path, kind, tables: names },
      `Database ${database} is open: ${names.length} ${names.length === 1 ? 'table' : 'tables'} of ${path}.`,
    )
    return { engine, cache }
  } catch (error) {
    duckdb.close_sync(cache.instance)
    cache.release()
    throw error
  }
}

async function openCache(
  options: DuckDbOptions,
  source: string,
  spillDir: string,
): Promise<{ readonly cache: CacheFile; readonly scratchDir: string }> {
  const { database, cacheDir = null, log } = options
  const settings = {
    ...configuration(options, spillDir),
    // A query sees the state at its BEGIN, not at the first use of a table.
    immediate_transaction_mode: true,
  }
  if (cacheDir !== null) {
    const folder = join(cacheDir, encodeURIComponent(database))
    const cache = await openCacheFile({ database, folder, source, configuration: settings, log })
    return { cache, scratchDir: `${cache.path}.scratch` }
  }
  const scratchDir = await mkdtemp(join(tmpdir(), 'reedbase-tables-'))
  const release = (): void => rmSync(scratchDir, { recursive: true, force: true })
  const instance = await openDatabase(':memory:', settings)
  return { cache: { instance, path: null, release }, scratchDir }
}

/** Lists a single file. The given path names the table, even if it links to another name. */
function oneFile(path: string, realPath: string): Listing {
  const table = tableName(stemOf(basename(path)))
  const files: TableFiles = {
    table,
    format: formatOf(basename(path)) ?? 'text',
    files: [{ name: basename(realPath), partitions: {} }],
    problem: null,
  }
  const tables = new Map([[table, files]])
  return { tables: () => tables, passedOver: [] }
}
