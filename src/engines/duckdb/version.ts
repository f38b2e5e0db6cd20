/** The version of DuckDB, for code that must not load it. A test holds it to the library's. */
export const DUCKDB_VERSION = '2.0.1'

/** Whether a version may write files or logs that this one cannot read. Patches do not. */
export function isNewerDuckDb(version: string): boolean {
  const rank = (text: string): number => {
    const [major = NaN, minor = NaN] = text.split('.').map(Number)
    return major * 1000 + minor
  }
  return !(rank(version) <= rank(DUCKDB_VERSION))
}
