/**
 * Parquet files are read in place: their table is a view. The view is recreated when a file
 * changes, so that columns and partitions are found once, not with each query.
 */
import duckdb from '@duckdb/node-bindings'
import { MeshError } from '../../../base/errors.ts'
import { partitionOptions } from '../columns/partition-types.ts'
import { sqlPath } from '../sql-path.ts'
import type { ReadFiles, SourceFile } from '../types.ts'
import { runStatement, strings } from '../../duckdb/raw-database.ts'
import { sqlIdentifier } from '../../../sql/quoting.ts'
import { readFailure } from '../../duckdb/sql-error.ts'

export const viewParquet: ReadFiles = async (files, { connection, target }) => {
  const paths = `[${files.map(({ path }) => sqlPath(path)).join(', ')}]`
  const partitions = new Set(files.flatMap((file) => Object.keys(file.partitions)))
  const options = [
    ...(files.length > 1 ? ['union_by_name = true'] : []),
    ...Object.entries(partitionOptions(files)).map((pair) => pair.join(' = ')),
  ].join(', ')
  // DuckDB also finds partitions in the path above the folder. They are not columns of the table.
  const outer =
    partitions.size > 0 ? outerPartitions(files).filter((key) => !partitions.has(key)) : []
  const columns = outer.length > 0 ? `* EXCLUDE (${outer.map(sqlIdentifier).join(', ')})` : '*'
  try {
    await runStatement(
      connection,
      `CREATE VIEW ${target} AS SELECT ${columns} FROM read_parquet(${paths}, ${options})`,
    )
    const described = await strings(await duckdb.query(connection, `DESCRIBE ${target}`))
    const rows = await strings(
      await duckdb.query(
        connection,
        `SELECT sum(num_rows)::VARCHAR FROM parquet_file_metadata(${paths})`,
      ),
    )
    return {
      columns: described.map(([name = '', type = '']) => ({ name, type })),
      rows: Number(rows[0]?.[0]),
      encodings: [],
      notices: [],
      resume: null,
    }
  } catch (error) {
    const { message } = readFailure(error)
    const file = files.find(({ path }) => message.includes(path)) ?? files[0]
    throw new MeshError('ERR_TABLE_FILE', `${file?.name}: ${message}`, {
      nextStep: 'Write the file again, or take it out of the folder.',
      details: { file: file?.name ?? '' },
    })
  }
}

function outerPartitions(files: readonly SourceFile[]): string[] {
  const [first] = files
  const folders = first === undefined ? [] : first.path.slice(0, -first.name.length).split('/')
  return folders.flatMap((folder) => /^([^=]+)=/.exec(folder)?.[1] ?? [])
}
