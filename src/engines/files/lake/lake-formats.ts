/**
 * Recognises the folders of table formats that keep replaced and deleted rows in their data files.
 * Only the format's own log says which files count.
 */
import { existsSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { readFolder } from '../tables/readable-paths.ts'
import { FileFault } from '../tables/stand-ins.ts'

export type LakeFormat = 'Delta Lake' | 'Iceberg' | 'Hudi' | 'Paimon' | 'DuckLake'

export const DELTA_LOG = '_delta_log'

const ICEBERG_METADATA = /\.metadata\.json(?:\.gz)?$/
/** The catalogue of DuckLake may be anywhere, so only the names of its files reveal it. */
const DUCKLAKE_FILE = /^ducklake-[0-9a-f-]{36}.*\.parquet$/

/** @param names the entries of the folder */
export function lakeFormatOf(path: string, names: readonly string[]): LakeFormat | null {
  // A folder of metadata that cannot be listed is judged by the folder beside it.
  const holds = (folder: string, pattern: RegExp, beside: string): boolean =>
    names.includes(folder) &&
    (namesIn(join(path, folder))?.some((name) => pattern.test(name)) ?? names.includes(beside))
  if (names.includes(DELTA_LOG)) return 'Delta Lake'
  if (names.includes('.hoodie')) return 'Hudi'
  if (holds('metadata', ICEBERG_METADATA, 'data')) return 'Iceberg'
  if (holds('schema', /^schema-\d+$/, 'snapshot')) return 'Paimon'
  return names.some((name) => DUCKLAKE_FILE.test(name)) ? 'DuckLake' : null
}

/** Refuses a folder that belongs to a table above it. Returns null for any other folder. */
export function lakePartFault(path: string): FileFault | null {
  const lake = lakeAbove(path)
  if (lake === null) return null
  return new FileFault(
    `is a part of the ${lake.format} table ${lake.path}, and its files may hold deleted rows`,
    `Serve ${lake.path} instead.`,
  )
}

/** Finds the table that a folder belongs to, if it is a partition or the data folder of one. */
function lakeAbove(path: string): { readonly path: string; readonly format: LakeFormat } | null {
  if (!/=|^data$|^bucket-\d+$/.test(basename(path))) return null
  const parent = dirname(path)
  const names = [DELTA_LOG, '.hoodie', 'metadata', 'data', 'schema', 'snapshot'].filter((name) =>
    existsSync(join(parent, name)),
  )
  const format = lakeFormatOf(parent, names)
  return format === null ? lakeAbove(parent) : { path: parent, format }
}

/** Returns null for a folder that cannot be listed. */
function namesIn(path: string): string[] | null {
  try {
    return readFolder(path).map(({ name }) => name)
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    return code === 'ENOENT' || code === 'ENOTDIR' || code === 'ELOOP' ? [] : null
  }
}
