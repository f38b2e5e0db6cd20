/**
 * A DuckDB instance that has one state of a followed file attached, or none. Attaching a state
 * costs a tenth of a new instance.
 */
import { linkSync, mkdirSync, rmSync, unlinkSync, writeFileSync } from 'node:fs'
import { readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import duckdb from '@duckdb/node-bindings'
import { ignoreMissing } from '../../../base/files/atomic-write.ts'
import { sqlIdentifier, sqlString } from '../../../sql/quoting.ts'
import type { DuckDbOptions } from '../duckdb-options.ts'
import { logPathOf } from '../file/log-file.ts'
import { applySandbox, configuration } from '../instance.ts'
import { openDatabase, runStatement, strings } from '../raw-database.ts'
import type { FollowedLog } from './followed-log.ts'

interface Opened {
  readonly options: DuckDbOptions
  /** Empty if there is none. */
  readonly spillDir: string
  readonly instance: duckdb.Database
  readonly connection: duckdb.Connection
  readonly catalog: string
}

/** Removes the links that a kill during an attach has left in a database's spill folder. */
export async function removeLeftLinks(folder: string): Promise<void> {
  for (const name of (await readdir(folder, { recursive: true }).catch(ignoreMissing)) ?? [])
    if (/^state-\d+[/\\]\d+\.duckdb(?:\.wal)?$/.test(name))
      await rm(join(folder, name), { force: true })
}

export class Attachment {
  readonly instance: duckdb.Database
  readonly connection: duckdb.Connection
  readonly #opened: Opened
  readonly #catalog: string
  /** The name of the empty database that stands in while no state is attached. */
  readonly #blank: string
  #links = 0
  #isDetached = false

  private constructor(opened: Opened) {
    this.instance = opened.instance
    this.connection = opened.connection
    this.#opened = opened
    this.#catalog = sqlIdentifier(opened.catalog)
    this.#blank = sqlIdentifier(`${opened.catalog} detached`)
  }

  /** @throws the engine's own error */
  static async open(options: DuckDbOptions, path: string, spillDir: string): Promise<Attachment> {
    const instance = await openDatabase(path, {
      ...configuration(options, spillDir),
      access_mode: 'READ_ONLY',
      // Otherwise ATTACH uses the database that it replaces, and fails.
      immediate_transaction_mode: false,
    })
    const connection = await duckdb.connect(instance)
    const named = await duckdb.query(connection, 'SELECT system.main.current_database()')
    const [[catalog = ''] = []] = await strings(named)
    await applySandbox(connection, [], [])
    return new Attachment({ options, spillDir, instance, connection, catalog })
  }

  /** Returns false if the state needs a new instance, as on a file system without links. */
  attach(path: string, log: FollowedLog): Promise<boolean> {
    return this.#attempt('a state was not attached', async () => {
      await this.#attachByLink(path, log)
      if (this.#isDetached)
        await runStatement(this.connection, `USE ${this.#catalog}; DETACH ${this.#blank}`)
      this.#isDetached = false
    })
  }

  /** Closes the file, which nothing may read any more. Returns false if only `close` will do. */
  detach(): Promise<boolean> {
    this.#isDetached = true
    return this.#attempt('a state was not detached', () =>
      runStatement(
        this.connection,
        `ATTACH ':memory:' AS ${this.#blank} (READ_WRITE); USE ${this.#blank}; DETACH ${this.#catalog}`,
      ),
    )
  }

  async close(): Promise<void> {
    const { spillDir } = this.#opened
    duckdb.disconnect_sync(this.connection)
    duckdb.close_sync(this.instance)
    if (spillDir !== '') await rm(spillDir, { recursive: true, force: true })
  }

  async #attempt(failure: string, work: () => Promise<void>): Promise<boolean> {
    const { options, spillDir } = this.#opened
    if (spillDir === '') return false
    try {
      await work()
      return true
    } catch (error) {
      // The new instance reports a fault of the file.
      options.log.debug({ database: options.database, err: error }, failure)
      return false
    }
  }

  /** DuckDB replaces a database only from another path, and its sandbox allows the spill folder. */
  async #attachByLink(path: string, log: FollowedLog): Promise<void> {
    const { spillDir } = this.#opened
    const link = join(spillDir, `${++this.#links}.duckdb`)
    mkdirSync(spillDir, { recursive: true, mode: 0o700 })
    try {
      linkSync(path, link)
      writeFileSync(logPathOf(link), log.joined(), { mode: 0o600 })
      await runStatement(
        this.connection,
        `ATTACH OR REPLACE ${sqlString(link)} AS ${this.#catalog} (READ_ONLY, TYPE duckdb)`,
      )
      // DuckDB does not miss a log that was deleted meanwhile, but this call does.
      unlinkSync(logPathOf(link))
    } finally {
      for (const made of [link, logPathOf(link)]) rmSync(made, { force: true })
    }
  }
}
