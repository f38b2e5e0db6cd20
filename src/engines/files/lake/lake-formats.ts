/**
 * Recognises the folders of table formats that keep replaced and deleted rows in their data files.
 * Only the format's own log says which files count.
 */
import { existsSync, readdirSync, statSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'

export type LakeFormat = 'Delta Lake' | 'Iceberg' | 'Hudi' | 'Paimon' | 'DuckLake'

export const DELTA_LOG = '_delta_log'

const ICEBERG_METADATA = /\.metadata\.json(?:\.gz)?$/
/** The catalogue of DuckLake may be anywhere, so only the names of its files reveal it. */
const DUCKLAKE_FILE = /^ducklake-[0-9a-f-]{36}.*\.parquet$/

/** @param names the entries of the folder */
export function lakeFormatOf(path: string, names: readonly string[]): LakeFormat | null {
  const holds = (folder: string, pattern: RegExp): boolean =>
    names.includes(folder) && namesIn(join(path, folder)).some((name) => pattern.test(name))
  if (names.includes(DELTA_LOG)) return 'Delta Lake'
  if (names.includes('.hoodie')) return 'Hudi'
  if (holds('metadata', ICEBERG_METADATA)) return 'Iceberg'
  if (holds('schema', /^schema-\d+$/)) return 'Paimon'
  return names.some((name) => DUCKLAKE_FILE.test(name)) ? 'DuckLake' : null
}

/** Finds the table that a folder belongs to, if it is a partition or the data folder of one. */
export function lakeAbove(
  path: string,
): { readonly path: string; readonly format: LakeFormat } | null {
  if (!/=|^data$|^bucket-\d+$/.test(basename(path))) return null
  const parent = dirname(path)
  const names = [DELTA_LOG, '.hoodie', 'metadata', 'schema'].filter((name) =>
    existsSync(join(parent, name)),
  )
  const format = lakeFormatOf(parent, names)
  return format === null ? lakeAbove(parent) : { path: parent, format }
}

function namesIn(path: string): string[] {
  return statSync(path, { throwIfNoEntry: false })?.isDirectory() === true ? readdirSync(path) : []
}
