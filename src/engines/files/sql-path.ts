import { sqlString } from '../../sql/quoting.ts'

/**
 * Quotes a path for DuckDB's reader functions, which treat paths as glob patterns: unescaped,
 * `a[1].csv` would match `a1.csv`.
 */
export function sqlPath(path: string): string {
  return sqlString(path.replaceAll(/[*?[]/g, '[$&]'))
}
