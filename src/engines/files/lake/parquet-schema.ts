/** Finds what the schema of a Parquet file says beyond the types that DuckDB gives its columns. */
import duckdb from '@duckdb/node-bindings'
import { nullableStrings } from '../../duckdb/raw-database.ts'
import { DECIMAL_DIGITS_MAX } from '../columns/number-formats.ts'
import { sqlPath } from '../sql-path.ts'
import type { SourceFile } from '../types.ts'

/** A scalar field at any depth. */
export interface StoredField {
  /** Spark and Hive store instants as INT96, which DuckDB reads without a zone. */
  readonly isInt96: boolean
  /** DuckDB reads a decimal of more than 38 digits as a DOUBLE. */
  readonly isWideDecimal: boolean
}

/** Returns the fields of each column, depth first. */
export async function storedFields(
  connection: duckdb.Connection,
  { path }: SourceFile,
): Promise<StoredField[][]> {
  const sql = `SELECT num_children::VARCHAR, type, precision::VARCHAR, duckdb_type
    FROM parquet_schema(${sqlPath(path)}) ORDER BY column_id`
  const nodes = await nullableStrings(await duckdb.query(connection, sql))
  let next = 1
  const readNode = (): StoredField[] => {
    const [children, type, precision, readAs] = nodes[next++] ?? []
    const inside = Array.from({ length: Number(children) }, readNode).flat()
    if (inside.length > 0 && readAs !== 'VARIANT') return inside
    return [{ isInt96: type === 'INT96', isWideDecimal: Number(precision) > DECIMAL_DIGITS_MAX }]
  }
  return Array.from({ length: Number(nodes[0]?.[0]) }, readNode)
}
