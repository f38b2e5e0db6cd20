/**
 * The tables of a database of data files. Before a query runs, the tables that it reads are brought
 * up to date with their files.
 */
import { systemClock } from '../../../base/time/system-clock.ts'
import { waitAtMost } from '../../../base/time/clock.ts'
import { createHash } from 'node:crypto'
import { raceSignal } from 'race-signal'
import { MeshError } from '../../../base/errors.ts'
import { background } from '../../../base/background.ts'
import type { TableDigest, TableReport, TableSettings } from '../../file-tables.ts'
import type { Log } from '../../../base/log.ts'
import { cancelledError, closedError } from '../../engine-errors.ts'
import type { EngineFailure } from '../../duckdb/sql-error.ts'
import type { TableReferences } from '../../duckdb/statements/table-references.ts'
import { ALL_TABLES } from '../table-options.ts'
import { CacheSpace } from '../cache/cache-space.ts'
import { statOf } from './file-stat.ts'
import { LiveTable } from './live-table.ts'
import type { WriterSearch } from './open-writers.ts'
import { passedOverStep, withPassedOver } from './passed-over.ts'
import { isYoung } from './settled-files.ts'
import type { SheetTables } from './sheet-tables.ts'
import { stemOf, tableName, type TableFiles } from './table-files.ts'
import { HASHED_BYTES_MAX } from './table-digest.ts'
import { TableRefresher } from './table-refresher.ts'
import type { TableRecord } from '../cache/table-record.ts'
import type { Store } from '../cache/table-store.ts'
import { HeldTables } from './held-tables.ts'
import { type TableDoubts, whereSettingsGo } from './table-doubts.ts'
import { concerns } from '../verdicts.ts'

export interface LiveTablesDeps {
  readonly database: string
  /** The real path of the folder that file names are relative to. */
  readonly root: string
  readonly listing: Pick<SheetTables, 'tables' | 'passedOver'>
  readonly settings: Readonly<Record<string, TableSettings>>
  readonly doubts: TableDoubts
  /** Null means that queries wait until changed files are read. */
  readonly serveStaleMs: number | null
  /** The cache file; null for an in-memory cache. */
  readonly cachePath: string | null
  readonly cacheBytesMax: number | null
  /** Null if no other program writes the files, as at a follower. */
  readonly writes: WriterSearch | null
  readonly store: Store
  readonly records: ReadonlyMap<string, TableRecord>
  readonly log: Log
}

/** A query rechecks files that keep changing for this long, then takes the last complete state. */
const RECHECK_MS = 1000
/** Queries wait this long for a refresh, even if they may be served stale rows. */
const WAIT_MS_MAX = 1000
const GONE_MAX = 1000
const POLL_MS = 100
const NAMES_SHOWN = 10
const KEPT_AS_TEXT = /^(?:kept-as|stray)-text$/
/** Files changed within this time may change again without a trace. */
const VERSION_SETTLED_MS = 100

const NOT_LISTED: ReadonlyMap<string, TableFiles> = new Map()

interface Wanted {
  readonly table: LiveTable
  readonly needs: 'rows' | 'columns'
}

/** Refuses a statement whose tables cannot be read. @throws MeshError ERR_SQL, ERR_TABLE_FILE */
export type CheckTables = (references: TableReferences) => void

export class LiveTables {
  readonly #deps: LiveTablesDeps
  readonly #refresher: TableRefresher
  readonly #tables = new Map<string, LiveTable>()
  #listed = NOT_LISTED
  readonly #closing = new AbortController()

  constructor(deps: LiveTablesDeps) {
    this.#deps = deps
    const { cachePath, cacheBytesMax, store } = deps
    const space =
      cachePath === null
        ? null
        : new CacheSpace({
            path: cachePath,
            bytesMax: cacheBytesMax,
            usedBytes: () => store.usedBytes(),
            evict: () => this.#evict(),
          })
    this.#refresher = new TableRefresher({ ...deps, space })
    for (const [name, record] of deps.records) this.#tables.set(name, new LiveTable(name, record))
  }

  /**
   * Brings the tables of a statement up to date. They stay as they are in the cache until they
   * are released, which must be after the snapshot of the query is taken.
   * @throws MeshError ERR_SQL, ERR_TABLE_FILE, ERR_QUERY_CANCELLED, ERR_DATABASE_PATH
   */
  async hold(references: TableReferences, signal: AbortSignal): Promise<HeldTables> {
    const { names, readsCatalog } = references
    const held = await this.#hold(() => {
      const named = names.flatMap((name) => this.#tables.get(name) ?? [])
      const listed = readsCatalog ? this.#all().filter((table) => !named.includes(table)) : []
      return [...withNeed(named, 'rows'), ...withNeed(listed, 'columns')]
    }, signal)
    try {
      this.#check(references, this.#tables)
      held.check(references)
      return held
    } catch (error) {
      held.release()
      throw error
    }
  }

  /** Brings all tables up to date, for a transaction, whose statements are not known yet. */
  async holdAll(
    signal: AbortSignal,
  ): Promise<{ readonly held: HeldTables; readonly check: CheckTables }> {
    const held = await this.#hold(() => withNeed(this.#all(), 'rows'), signal)
    const failures = new Map(this.#all().map(({ name, failure }) => [name, { failure }]))
    return {
      held,
      check: (references) => {
        this.#check(references, failures)
        held.check(references)
      },
    }
  }

  async #hold(wanted: () => Wanted[], signal: AbortSignal): Promise<HeldTables> {
    const waitingFor = new Set<LiveTable>()
    let startMs: number | null = null
    try {
      for (;;) {
        if (this.#closing.signal.aborted) throw closedError()
        const listing = this.#list()
        if (listing !== null) {
          await raceSignal(listing, signal, { translateError: cancelledBeforeStart })
          continue
        }
        const all = wanted()
        const wallMs = Date.now()
        const changed = all
          .filter(({ table, needs }) => !table.isCurrent(wallMs, needs))
          .map(({ table }) => table)
          .filter((table) => !(waitingFor.has(table) && answersWithDoubt(table)))
        if (changed.length === 0 || this.#isGoodEnough(changed, wallMs, startMs))
          return new HeldTables(
            all.map(({ table }) => table),
            this.#deps.doubts,
          )
        startMs ??= wallMs
        for (const { table } of all) {
          if (!waitingFor.has(table)) table.wanted++
          waitingFor.add(table)
        }
        const refreshed = Promise.all(changed.map((table) => this.#refresher.refresh(table)))
        const wait =
          this.#deps.serveStaleMs === null ? refreshed : waitAtMost(systemClock, POLL_MS, refreshed)
        await raceSignal<unknown>(wait, signal, { translateError: cancelledBeforeStart })
      }
    } finally {
      for (const table of waitingFor) table.wanted--
    }
  }

  /**
   * Whether a query may get the last complete state of the tables: either they keep changing, or
   * their files take long to read and the settings allow stale rows.
   */
  #isGoodEnough(changed: readonly LiveTable[], wallMs: number, startMs: number | null): boolean {
    const { serveStaleMs } = this.#deps
    const isLate = startMs !== null && wallMs - startMs > RECHECK_MS
    return changed.every(({ record, refreshingSinceMs: sinceMs }) => {
      if (record === null || record.isEvicted === true) return false
      if (sinceMs === null) return isLate
      const ageMs = wallMs - sinceMs
      return serveStaleMs !== null && ageMs >= WAIT_MS_MAX && ageMs <= serveStaleMs
    })
  }

  #check(
    { read, file, computesName }: TableReferences,
    tables: ReadonlyMap<string, Pick<LiveTable, 'failure'>>,
  ): void {
    if (file !== null) throw this.#fileError(file)
    if (computesName)
      throw permissionError(
        'query_table takes the names of tables as plain text here',
        "Write the names themselves, such as query_table('orders').",
      )
    for (const name of read) {
      const failure = tables.get(name)?.failure ?? null
      if (failure !== null) throw failure.error
    }
  }

  /** Names the tables when a statement names one that does not exist. */
  nextStepOf({ kind, message }: EngineFailure): string | undefined {
    if (kind !== 'Catalog' || !message.startsWith('Table with name')) return undefined
    const names = [...this.#listed.keys()]
    const more = names.length > NAMES_SHOWN ? `, and ${names.length - NAMES_SHOWN} more` : ''
    const step =
      names.length === 0
        ? 'Put a data file into the folder: it has none.'
        : `Write one of its tables: ${names.slice(0, NAMES_SHOWN).join(', ')}${more}.`
    const asked = /^Table with name "?(.*?)"? does not exist/.exec(message)?.[1] ?? ''
    const passed = passedOverStep(this.#deps.listing.passedOver, asked)
    return passed === null ? step : `${passed} ${step}`
  }

  /** Says why a column is text, for a statement that has taken text for numbers or dates. */
  remedyForText({ read, columns }: TableReferences): string | undefined {
    return read.flatMap((table) =>
      (this.#tables.get(table)?.record?.notices ?? [])
        .filter((notice) => KEPT_AS_TEXT.test(notice.kind) && concerns(notice, columns))
        .map(({ message, nextStep }) =>
          [message, nextStep, whereSettingsGo(this.#deps.database, table)].join(' '),
        ),
    )[0]
  }

  #fileError(file: string): MeshError {
    const name = file.split('/').at(-1) ?? file
    const table = tableName(stemOf(name))
    return permissionError(
      `${file} is a file, and a query reaches only the tables of its database`,
      this.#tables.has(table)
        ? `Write ${table}, the table of this file.`
        : (passedOverStep(this.#deps.listing.passedOver, name) ??
            'Run SHOW TABLES to list the tables.'),
    )
  }

  #all(): LiveTable[] {
    return [...this.#tables.values()]
  }

  /** Applies the current listing of files. Returns null when there is nothing to wait for. */
  #list(): Promise<void> | null {
    const listed = this.#deps.listing.tables()
    if (listed instanceof Promise)
      return listed.then((tables) => {
        this.#adopt(tables)
      })
    if (listed !== this.#listed) this.#adopt(listed)
    return null
  }

  #adopt(listed: ReadonlyMap<string, TableFiles>): void {
    const { root } = this.#deps
    if (this.#listed === NOT_LISTED) this.#warnOfIdleSettings(listed)
    this.#listed = listed
    for (const [name, files] of listed) {
      const table = this.#tables.get(name) ?? new LiveTable(name, null)
      table.setFiles(root, files)
      this.#tables.set(name, table)
    }
    const gone = this.#all().filter(({ name }) => !listed.has(name))
    for (const table of gone) {
      if (table.files !== null || table.failure === null) table.handleGone(listed.values())
      if (table.record !== null) background(this.#refresher.refresh(table))
    }
    // Remember a bounded number of removed tables, so that a query can report what happened.
    for (const { name, record } of gone.slice(0, -GONE_MAX))
      if (record === null) this.#tables.delete(name)
  }

  /**
   * Only warns about settings without a table: the name may be misspelt, or the file come later.
   */
  #warnOfIdleSettings(listed: ReadonlyMap<string, TableFiles>): void {
    const { settings, database, log } = this.#deps
    for (const table of Object.keys(settings))
      if (!listed.has(table) && table !== ALL_TABLES)
        log.warn(
          { database, table },
          `The settings of ${database}.${table} have no effect: there is no such table.`,
        )
  }

  /** Reports the tables whose files exist, sorted by name. */
  async reports(): Promise<TableReport[]> {
    await this.#list()
    const tables = this.#all().filter(({ files }) => files !== null)
    for (const table of tables) this.#refresher.checks.hash(table)
    const reports = tables
      .sort((a, b) => (a.name < b.name ? -1 : 1))
      .map((table) => table.report())
      .map((one) => ({ ...one, notices: this.#deps.doubts.judge(one.name, one.notices) }))
    return withPassedOver(reports, this.#deps.listing.passedOver)
  }

  /** Tables that no query has needed have no digest yet. */
  async digests(): Promise<TableDigest[]> {
    await this.#list()
    const tables = this.#all().filter(({ files }) => files !== null)
    for (const table of tables)
      if (table.bytes <= HASHED_BYTES_MAX) this.#refresher.checks.hash(table)
    return tables.map(({ name, digest }) => ({ name, digest }))
  }

  /** Removes the rows of the least recently used table. Returns false when all are in use. */
  async #evict(): Promise<boolean> {
    const [oldest] = this.#all()
      .filter((table) => table.isEvictable)
      .sort((a, b) => a.usedAtMs - b.usedAtMs)
    if (oldest === undefined) return false
    await this.#refresher.evict(oldest)
    return true
  }

  /** Returns a version of the content of all files; null while one has just changed. */
  async version(): Promise<string | null> {
    await this.#list()
    // Queries may still get an older state.
    if (this.#deps.serveStaleMs !== null && this.#all().some((table) => table.isOutdated))
      return null
    const hash = createHash('sha256')
    const wallMs = Date.now()
    for (const { name, paths, unfinished } of this.#all()) {
      if (unfinished.length > 0) return null
      for (const path of paths) {
        const stat = statOf(path)
        if (stat === null || isYoung(stat, wallMs, VERSION_SETTLED_MS)) return null
        hash.update(`${name}/${stat.ino}/${stat.size}/${stat.mtimeMs}/${stat.ctimeMs}/`)
      }
    }
    // These files may fail a query whose result is cached.
    for (const { passedOver = [] } of this.#listed.values())
      for (const { message } of passedOver) hash.update(message)
    return hash.digest('base64url')
  }

  async close(): Promise<void> {
    this.#closing.abort()
    await this.#refresher.close()
  }
}

/** Whether a refresh has left rows or an error for a table whose files are still being written. */
function answersWithDoubt({ unfinished, refreshing, record, failure }: LiveTable): boolean {
  const hasRows = record !== null && record.isEvicted !== true
  return unfinished.length > 0 && refreshing === null && (hasRows || failure !== null)
}

function withNeed(tables: readonly LiveTable[], needs: Wanted['needs']): Wanted[] {
  return tables.map((table) => ({ table, needs }))
}

function permissionError(message: string, nextStep: string): MeshError {
  return new MeshError('ERR_SQL', message, { nextStep, details: { kind: 'Permission' } })
}

function cancelledBeforeStart(): Error {
  return cancelledError({ started: 'no' })
}
