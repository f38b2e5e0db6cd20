/** Converts a DuckDB file that nobody serves to the storage version that enforces foreign keys. */
import { existsSync } from 'node:fs'
import { realpath } from 'node:fs/promises'
import duckdb from '@duckdb/node-bindings'
import { MeshError } from '../../base/errors.ts'
import { STORAGE_VERSION } from '../../engines/duckdb/create-database.ts'
import { isDuckDbFile } from '../../engines/duckdb/database-path.ts'
import { LOG_ENDINGS } from '../../engines/duckdb/file/log-file.ts'
import { openDatabase, runStatement, strings } from '../../engines/duckdb/raw-database.ts'
import { readFailure } from '../../engines/duckdb/sql-error.ts'
import {
  KEYS_SCHEMA,
  objectsQuery,
  readObjects,
} from '../../postgres-emulation/catalog/engine-objects.ts'
import { ownSchemaOf, qualifyOwnSchema } from '../../postgres-emulation/dialect/own-schema.ts'
import { Draft } from '../../postgres-emulation/dialect/schema/draft.ts'
import { checkKey, foreignKeysOf } from '../../sql/schema/foreign-keys.ts'
import { sqlIdentifier, sqlString } from '../../sql/quoting.ts'

const SETTINGS = {
  autoinstall_known_extensions: false,
  autoload_known_extensions: false,
}
const STOP_NODE = 'Stop the node that serves the file with rdb stop, and try again.'

/**
 * Converts the file in place, and returns the names of the foreign keys that are enforced from now
 * on. A row that violates one of them leaves the file as it is.
 * @throws MeshError ERR_DATABASE_PATH
 */
export async function convertDatabase(path: string): Promise<string[]> {
  const failure = (problem: string, nextStep: string): MeshError =>
    new MeshError('ERR_DATABASE_PATH', `${path} cannot be converted: ${problem}`, {
      nextStep,
      details: { path },
    })
  if (!(await isDuckDbFile(path)))
    throw failure('it is no DuckDB file', 'Give the path that rdb db:databases --json shows.')
  const file = await realpath(path)
  // Only a node can tell whether a log belongs to its file.
  if (LOG_ENDINGS.some((ending) => existsSync(file + ending)))
    throw failure('it has a log', `${STOP_NODE} After a crash, serve it as primary once.`)
  let instance: duckdb.Database | undefined
  let connection: duckdb.Connection | undefined
  try {
    instance = await openDatabase(':memory:', SETTINGS)
    connection = await duckdb.connect(instance)
    // Only ATTACH raises the version of an existing file.
    const options = `TYPE duckdb, STORAGE_VERSION '${STORAGE_VERSION}'`
    await runStatement(connection, `ATTACH ${sqlString(file)} (${options})`)
    const names = 'SELECT database_name FROM duckdb_databases() WHERE path IS NOT NULL'
    const [[name = ''] = []] = await strings(await duckdb.query(connection, names))
    await runStatement(connection, `USE ${sqlIdentifier(name)}.main`)
    return await convert(connection)
  } catch (error) {
    const { message } = readFailure(error)
    const isViolated = message.includes('violates foreign key')
    throw failure(message, isViolated ? 'Correct or delete such rows, and try again.' : STOP_NODE)
  } finally {
    if (connection !== undefined) duckdb.disconnect_sync(connection)
    if (instance !== undefined) duckdb.close_sync(instance)
  }
}

async function convert(connection: duckdb.Connection): Promise<string[]> {
  const objects = readObjects(await strings(await duckdb.query(connection, objectsQuery())))
  const run = async (...statements: readonly string[]): Promise<void> => {
    for (const sql of statements)
      await runStatement(connection, qualifyOwnSchema(sql, ownSchemaOf(objects)))
  }
  const draft = new Draft(objects)
  const keys = foreignKeysOf(draft.tables).filter(({ reference }) => reference.keptBy === 'nothing')
  await run(...keys.map(checkKey))
  // DuckDB stores the new version with a checkpoint that follows a change.
  const scratch = `${KEYS_SCHEMA}_converting`
  await run(`CREATE SCHEMA IF NOT EXISTS ${scratch}`, `DROP SCHEMA ${scratch}`, 'CHECKPOINT')
  for (const { table, constraint, reference } of keys) {
    constraint.reference = { ...reference, keptBy: 'triggers' }
    draft.unchecked.add(constraint)
    draft.change(table)
  }
  const statements = draft.steps().flatMap((step) => {
    if (typeof step === 'string') return [step]
    return 'create' in step ? [step.narrowed ?? step.create] : []
  })
  await run('BEGIN', ...statements, 'COMMIT', 'CHECKPOINT')
  return keys.map(({ constraint }) => constraint.name)
}
