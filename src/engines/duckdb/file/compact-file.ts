/**
 * Rewrites a private DuckDB file without dropped, deleted and temporary data, whose bytes DuckDB
 * leaves in a file. The rewritten file replaces the original only if both have the same catalogue
 * and the same rows.
 */
import { chmod, mkdtemp, rename, rm, stat } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import duckdb from '@duckdb/node-bindings'
import { grantedMemoryBytes } from '../../../base/process/granted.ts'
import { sqlIdentifier, sqlString } from '../../../sql/quoting.ts'
import { openDatabase, strings } from '../raw-database.ts'
import { readFailure } from '../sql-error.ts'
import { copyContents, HERE, KEPT, type Query, tablesOf } from './copy-contents.ts'

const CATALOGUES = [
  'databases',
  'schemas',
  'types',
  'sequences',
  'tables',
  'columns',
  'constraints',
  'indexes',
  'views',
  'functions',
  'triggers',
]
/** The columns of the catalogues that differ between equal files. */
const INCIDENTAL = '(.*_)?oid|path|estimated_size|constraint_index'

/**
 * Nobody else may have the file open, and it must have no log.
 * @returns why the file was left as it is, or null
 */
export async function compactFile(path: string): Promise<string | null> {
  const { mode } = await stat(path)
  const folder = await mkdtemp(`${path}.compact-`)
  // The file's name is that of its catalogue, which macros may use.
  const copy = join(folder, basename(path))
  try {
    const before = await withAttached(path, 'READ_ONLY', async (query) => {
      const content = await describe(query)
      await copyContents(query, copy)
      const triggers = await query(
        `SELECT sql FROM duckdb_triggers() WHERE ${KEPT} ORDER BY trigger_oid`,
      )
      return { content, triggers }
    })
    await withAttached(copy, 'READ_WRITE', async (query) => {
      for (const [sql = ''] of before.triggers) await query(sql)
      await query('CHECKPOINT')
    })
    const after = await withAttached(copy, 'READ_ONLY', describe)
    for (const [part, digest] of before.content)
      if (after.get(part) !== digest) return `a rewritten file would differ in its ${part}`
    await chmod(copy, mode)
    await rename(copy, path)
    return null
  } catch (error) {
    return readFailure(error).message.split('\n', 1).join()
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}

/** Returns a digest of each catalogue, and of the rows of each table. */
async function describe(query: Query): Promise<Map<string, string>> {
  const digests = new Map<string, string>()
  const add = async (part: string, rows: string): Promise<void> => {
    const digest = await query(`SELECT count(*), sum(hash(row(*COLUMNS(*)))) FROM ${rows}`)
    digests.set(part, digest.join())
  }
  const lasting = `COLUMNS(lambda name: NOT regexp_full_match(name, '${INCIDENTAL}'))`
  for (const kind of CATALOGUES) {
    const filter = kind === 'databases' ? HERE : KEPT
    await add(kind, `(SELECT ${lasting}::VARCHAR FROM duckdb_${kind}() WHERE ${filter})`)
  }
  for (const { name, columns } of await tablesOf(query))
    await add(`rows of ${name}`, `(SELECT ${columns} FROM ${name})`)
  return digests
}

/** Uses one thread and a part of the memory, because the process also serves queries. */
async function withAttached<T>(
  path: string,
  access: 'READ_ONLY' | 'READ_WRITE',
  work: (query: Query) => Promise<T>,
): Promise<T> {
  const instance = await openDatabase(':memory:', {
    autoinstall_known_extensions: false,
    autoload_known_extensions: false,
    temp_directory: `${path}.tmp`,
    memory_limit: `${Math.floor(grantedMemoryBytes() / 4)}B`,
    threads: 1,
  })
  const connection = await duckdb.connect(instance)
  const query: Query = async (sql) => await strings(await duckdb.query(connection, sql))
  try {
    await query("SET GLOBAL TimeZone = 'UTC'")
    await query(`ATTACH ${sqlString(path)} (TYPE duckdb, ${access})`)
    // The file's own macros and checks run here, and must reach no file outside its folder.
    await query(`SET allowed_directories = [${sqlString(dirname(path))}]`)
    await query('SET enable_external_access = false')
    const [[name = ''] = []] = await query(
      'SELECT database_name FROM duckdb_databases() WHERE path IS NOT NULL',
    )
    await query(`USE ${sqlIdentifier(name)}.main`)
    return await work(query)
  } finally {
    duckdb.disconnect_sync(connection)
    duckdb.close_sync(instance)
  }
}
