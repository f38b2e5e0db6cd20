/**
 * Rewrites a private DuckDB file without the space of dropped and deleted data. DuckDB uses free
 * blocks again, but returns only those at the end of a file. The rewritten file replaces the
 * original only if both have the same catalogue and the same rows.
 */
import { chmod, mkdtemp, rename, rm, stat } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import duckdb from '@duckdb/node-bindings'
import { grantedMemoryBytes } from '../../../base/process/granted.ts'
import { sqlIdentifier, sqlString } from '../../../sql/quoting.ts'
import { openDatabase, strings } from '../raw-database.ts'
import { readFailure } from '../sql-error.ts'

export interface Compaction {
  readonly isRewritten: boolean
  /** Why a file that is mostly unused was left as it is. */
  readonly problem: string | null
}

type Query = (sql: string) => Promise<string[][]>

const UNUSED_BYTES_MIN = 4 << 20
const HERE = 'database_name = current_database()'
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

/** Nobody else may have the file open, and it must have no log. */
export async function compactFile(path: string): Promise<Compaction> {
  const { size, mode } = await stat(path)
  if (size < UNUSED_BYTES_MIN) return { isRewritten: false, problem: null }
  const folder = await mkdtemp(`${path}.compact-`)
  // The file's name is that of its catalogue, which macros may use.
  const copy = join(folder, basename(path))
  try {
    const before = await withAttached(path, 'READ_ONLY', async (query) => {
      const unusedBytes = size - (await estimateUsedBytes(query))
      if (unusedBytes < Math.max(UNUSED_BYTES_MIN, size / 2)) return null
      const content = await describe(query)
      await copyDatabase(query, copy)
      const triggers = await query(
        `SELECT sql FROM duckdb_triggers() WHERE ${HERE} ORDER BY trigger_oid`,
      )
      return { content, triggers }
    })
    if (before === null) return { isRewritten: false, problem: null }
    // COPY FROM DATABASE leaves triggers out.
    await withAttached(copy, 'READ_WRITE', async (query) => {
      for (const [sql = ''] of before.triggers) await query(sql)
      await query('CHECKPOINT')
    })
    const after = await withAttached(copy, 'READ_ONLY', describe)
    for (const [part, digest] of before.content)
      if (after.get(part) !== digest)
        return { isRewritten: false, problem: `a rewritten file would differ in its ${part}` }
    if ((await stat(copy)).size >= size) return { isRewritten: false, problem: null }
    await chmod(copy, mode)
    await rename(copy, path)
    return { isRewritten: true, problem: null }
  } catch (error) {
    return { isRewritten: false, problem: readFailure(error).message.split('\n', 1).join() }
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}

/** A table with an index keeps its deleted rows, in blocks that count as used. */
async function estimateUsedBytes(query: Query): Promise<number> {
  const [[blockBytes, usedBlocks] = []] = await query(
    `SELECT block_size, used_blocks FROM pragma_database_size() WHERE ${HERE}`,
  )
  let blocks = Number(usedBlocks)
  for (const { table, storedRows } of await tablesOf(query)) {
    const [[rows] = []] = await query(`SELECT count(*) FROM ${table}`)
    if (Number(rows) >= storedRows) continue
    const [[held] = []] = await query(`SELECT count(DISTINCT block) FROM (
      SELECT unnest(list_append(additional_block_ids, block_id)) AS block
      FROM pragma_storage_info(${sqlString(table)})) WHERE block >= 0`)
    blocks -= Number(held) * (1 - Number(rows) / storedRows)
  }
  return blocks * Number(blockBytes)
}

async function tablesOf(query: Query): Promise<Array<{ table: string; storedRows: number }>> {
  const found = await query(
    `SELECT estimated_size, database_name, schema_name, table_name FROM duckdb_tables() WHERE ${HERE}`,
  )
  return found.map(([rows, ...names]) => ({
    table: names.map(sqlIdentifier).join('.'),
    storedRows: Number(rows),
  }))
}

async function copyDatabase(query: Query, to: string): Promise<void> {
  const [[name = '', version = '', blockBytes] = []] = await query(
    `SELECT database_name, regexp_extract(tags['storage_version'], 'v[0-9.]+'), block_size
     FROM duckdb_databases() JOIN pragma_database_size() USING (database_name) WHERE ${HERE}`,
  )
  const target = sqlIdentifier(`${name}_compact`)
  const format = `TYPE duckdb, STORAGE_VERSION ${sqlString(version)}, BLOCK_SIZE ${blockBytes}`
  await query(`ATTACH ${sqlString(to)} AS ${target} (${format})`)
  await query(`COPY FROM DATABASE ${sqlIdentifier(name)} TO ${target}`)
  await query(`CHECKPOINT ${target}`)
}

/** Returns a digest of each catalogue, and of the rows of each table. */
async function describe(query: Query): Promise<Map<string, string>> {
  const digests = new Map<string, string>()
  const add = async (part: string, rows: string): Promise<void> => {
    const digest = await query(`SELECT count(*), sum(hash(row(*COLUMNS(*)))) FROM ${rows}`)
    digests.set(part, digest.join())
  }
  const lasting = `COLUMNS(lambda name: NOT regexp_full_match(name, '${INCIDENTAL}'))`
  for (const kind of CATALOGUES)
    await add(kind, `(SELECT ${lasting}::VARCHAR FROM duckdb_${kind}() WHERE ${HERE})`)
  for (const { table } of await tablesOf(query)) await add(`rows of ${table}`, table)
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
