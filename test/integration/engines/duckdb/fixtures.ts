import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DuckDBInstance } from '@duckdb/node-api'
import type { DuckDbEngine, DuckDbOptions } from '../../../../src/engines/duckdb/duckdb-options.ts'
import { openDuckDb } from '../../../../src/engines/duckdb/open-duckdb.ts'
import { silentLog } from '../../../support/log.ts'

export { silentLog }

export async function temporaryFolder(): Promise<{ path: string; remove(): Promise<void> }> {
  const path = await mkdtemp(join(tmpdir(), 'reedbase-duckdb-'))
  return { path, remove: () => rm(path, { recursive: true, force: true }) }
}

/** Runs statements on a file of its own connection, outside any sandbox. */
export async function prepareFile(path: string, statements: readonly string[]): Promise<void> {
  const instance = await DuckDBInstance.create(path)
  const connection = await instance.connect()
  for (const statement of statements) await connection.run(statement)
  connection.closeSync()
  instance.closeSync()
}

export function openEngine(path: string, more: Partial<DuckDbOptions> = {}): Promise<DuckDbEngine> {
  return openDuckDb({ ...engineOptions(path), ...more })
}

export function engineOptions(path: string): DuckDbOptions {
  return {
    database: 'test',
    path,
    role: 'replica',
    memoryLimitBytes: 512 * 2 ** 20,
    threads: 2,
    tempDir: null,
    concurrentQueriesMax: 8,
    log: silentLog,
  }
}
