/** Settings of DuckDB instances, and the sandbox that holds their queries. */
import { mkdir } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import type duckdb from '@duckdb/node-bindings'
import { STREAMING_BUFFER } from './connections/engine-connection.ts'
import { CALLER_SETTINGS } from './connections/caller-rules.ts'
import { pathError } from './database-path.ts'
import type { DuckDbOptions } from './duckdb-options.ts'
import { runStatement } from './raw-database.ts'
import { sqlString } from '../../sql/quoting.ts'

const TEMP_BYTES_MAX_DEFAULT = 8 * 2 ** 30

/**
 * Settings that keep the rules of DuckDB 1.5. Stored views, macros, defaults and checks rely on
 * these rules. Without them, `x -> x + 1` or a division by zero in a view would fail.
 */
export const RELEASED_BEHAVIOUR = {
  error_on_division_by_zero: false,
  lambda_syntax: 'ENABLE_SINGLE_ARROW',
  legacy_disable_null_type: true,
  regex_match_operator_semantics: 'full',
  show_behavior: 'TABLE',
  table_function_identifier_conversion: 'ENABLE_IMPLICIT_STRING',
} as const

export function configuration(
  {
    threads,
    memoryLimitBytes,
    tempBytesMax,
  }: Pick<DuckDbOptions, 'threads' | 'memoryLimitBytes' | 'tempBytesMax'>,
  spillDir: string,
): Readonly<Record<string, string | number | boolean>> {
  return {
    ...RELEASED_BEHAVIOUR,
    threads,
    memory_limit: `${Math.floor(memoryLimitBytes / 1024)}KiB`,
    temp_directory: spillDir,
    max_temp_directory_size: `${Math.floor((tempBytesMax ?? TEMP_BYTES_MAX_DEFAULT) / 1024)}KiB`,
    autoinstall_known_extensions: false,
    autoload_known_extensions: false,
    allow_community_extensions: false,
    allow_persistent_secrets: false,
    errors_as_json: true,
    // BEGIN takes the snapshot, and not the first statement that uses the database.
    immediate_transaction_mode: true,
    // Returns freed memory to the system within seconds, not at the engine's next allocation.
    allocator_background_threads: true,
  }
}

export async function spillFolder(
  options: Pick<DuckDbOptions, 'database' | 'tempDir'>,
): Promise<string> {
  if (options.tempDir === null) return ''
  const folder = join(resolve(options.tempDir), encodeURIComponent(options.database))
  try {
    await mkdir(folder, { recursive: true, mode: 0o700 })
  } catch (error) {
    throw pathError(
      options.database,
      `the folder ${folder} for spill files cannot be made: ${(error as Error).message}`,
      'Check the data folder, its permissions and the free disk space.',
      folder,
    )
  }
  return folder
}

/**
 * Lets SQL reach only these files and folders, and locks the settings. DuckDB adds its own file and
 * the spill folder. The engine can still change `ownSettings`.
 */
export async function applySandbox(
  connection: duckdb.Connection,
  paths: readonly string[],
  folders: readonly string[],
  ownSettings: readonly string[] = [],
): Promise<void> {
  await runStatement(connection, "SET GLOBAL TimeZone = 'UTC'")
  await runStatement(connection, `SET GLOBAL allowed_paths = [${paths.map(sqlString).join(', ')}]`)
  await runStatement(
    connection,
    `SET GLOBAL allowed_directories = [${folders.map(sqlString).join(', ')}]`,
  )
  await runStatement(connection, 'SET GLOBAL enable_external_access = false')
  // Connections set these for themselves; users' statements cannot set anything.
  const connectionSettings = [STREAMING_BUFFER.setting, ...CALLER_SETTINGS, ...ownSettings].map(
    sqlString,
  )
  await runStatement(connection, `SET GLOBAL allowed_configs = [${connectionSettings.join(', ')}]`)
  await runStatement(connection, 'SET GLOBAL lock_configuration = true')
}
