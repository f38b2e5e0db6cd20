import { sqlString } from '../../../sql/quoting.ts'
import type { FileColumn } from './columns.ts'

/**
 * Reads a CSV table in DuckDB, in the format in which it is written. Incomplete lines of a
 * concurrent write are skipped.
 */
export function csvSource(path: string, columns: readonly FileColumn[]): string {
  return `read_csv(${sqlString(path)}, auto_detect = false, delim = ',', quote = '"', escape = '"', new_line = '\\n', header = true, ignore_errors = true, columns = {${columns.map(({ name, type }) => `${sqlString(name)}: ${sqlString(type)}`).join(', ')}})`
}
