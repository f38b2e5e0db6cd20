/**
 * Maps the files of a folder to tables. `orders.csv` is the table `orders`, and so are all files
 * below the folder `orders/`, whose subfolders may be partitions such as `year=2024`.
 */
import type { TableNotice } from '../../file-tables.ts'

/** The files of a `delta` table are those of its log. */
export type TableFormat = 'text' | 'json' | 'workbook' | 'parquet' | 'delta'

/** Whether the table is a view of its files, and has no rows in the cache. */
export function isReadInPlace(format: TableFormat | undefined): boolean {
  return format === 'parquet' || format === 'delta'
}

export interface TableFile {
  /** Relative to the folder of the database, with `/` between its parts. */
  readonly name: string
  /** Values of the `key=value` folders in the file's path. */
  readonly partitions: Readonly<Record<string, string>>
  /** One sheet of a workbook with several. */
  readonly sheet?: string
}

export interface TableProblem {
  readonly message: string
  readonly nextStep: string
}

export interface TableFiles {
  readonly table: string
  readonly format: TableFormat
  /** Sorted by name. */
  readonly files: readonly TableFile[]
  /** Why these files cannot be one table. */
  readonly problem: TableProblem | null
  /** Notices about what lies in the table's folder and is not read. */
  readonly passedOver?: readonly TableNotice[]
}

const FORMATS: Readonly<Record<string, TableFormat>> = {
  csv: 'text',
  tsv: 'text',
  json: 'json',
  jsonl: 'json',
  ndjson: 'json',
  xlsx: 'workbook',
  parquet: 'parquet',
}
const FORMAT_NAMES: Readonly<Record<TableFormat, string>> = {
  text: 'CSV',
  json: 'JSON',
  workbook: 'Excel',
  parquet: 'Parquet',
  delta: 'Delta Lake',
}

const DATA_FILE = new RegExp(
  `^(?!\\.|~\\$)(.+)\\.(${Object.keys(FORMATS).join('|')})(\\.gz|\\.zst)?$`,
  'is',
)

/** Returns null for any other file, such as a note, a hidden file or an editor's backup. */
export function formatOf(file: string): TableFormat | null {
  const [, , extension = '', compression] = DATA_FILE.exec(file) ?? []
  const format = FORMATS[extension.toLowerCase()] ?? null
  const isCompressible = format === 'text' || format === 'json'
  return compression !== undefined && !isCompressible ? null : format
}

/**
 * Letters, digits and underscores stay, in lower case; everything else becomes an underscore, and a
 * leading digit gets one before it.
 */
export function tableName(stem: string): string {
  const name = stem
    .normalize('NFC')
    .toLowerCase()
    .replace(/[^\p{L}\p{N}_]+/gu, '_')
    .replace(/^(?=\p{N})/u, '_')
  return name.replace(/^_+$/, 'table')
}

/** `2024.csv.gz` has the stem `2024`. */
export function stemOf(file: string): string {
  return DATA_FILE.exec(file)?.[1] ?? file
}

/**
 * The table of all that lies in a subfolder of the database.
 * @param folder the name of the database's folder, which names the table of its own partitions
 */
export function tableOfSubfolder(subfolder: string, folder: string): string {
  return tableName(partitionOf(subfolder) === null ? subfolder : folder)
}

interface Group {
  /** Entries of the folder that map to this table's name. */
  readonly owners: Set<string>
  readonly files: Array<TableFile & { readonly format: TableFormat }>
}

/**
 * Groups data files, given by their names relative to the folder, into tables sorted by name.
 * `folder` names the table of partitions that lie in the folder itself.
 */
export function groupTables(names: readonly string[], folder: string): TableFiles[] {
  const groups = new Map<string, Group>()
  for (const name of names.toSorted()) {
    const folders = name.split('/')
    const file = folders.pop() as string
    const format = formatOf(file)
    if (format === null) continue
    const [top] = folders
    const isPartition = top !== undefined && partitionOf(top) !== null
    const table = top === undefined ? tableName(stemOf(file)) : tableOfSubfolder(top, folder)
    const group = groups.get(table) ?? { owners: new Set(), files: [] }
    groups.set(table, group)
    group.owners.add(isPartition ? 'the partitions' : top === undefined ? file : `${top}/`)
    group.files.push({ name, format, partitions: partitionsOf(folders) })
  }
  return [...groups]
    .map(([table, { owners, files }]) => ({
      table,
      format: files[0]?.format ?? 'text',
      files: files.map(({ name, partitions }) => ({ name, partitions })),
      problem: problemOf(table, [...owners], [...new Set(files.map(({ format }) => format))]),
    }))
    .sort((a, b) => (a.table < b.table ? -1 : 1))
}

function problemOf(
  table: string,
  owners: readonly string[],
  formats: readonly TableFormat[],
): TableProblem | null {
  if (owners.length > 1)
    return {
      message: `${owners.slice(0, -1).join(', ')} and ${owners.at(-1)} would both be the table ${table}`,
      nextStep: 'Rename one of them, or take it out of the folder.',
    }
  if (formats.length > 1)
    return {
      message: `${owners[0]} holds files of different kinds: ${formats.map((format) => FORMAT_NAMES[format]).join(', ')}`,
      nextStep: 'Keep files of one kind in it.',
    }
  return null
}

/** Makes a problem of two tables that have the same name. */
export function sameNameProblem(files: TableFiles, other: TableFiles): TableFiles {
  const names = [other, files].map(({ files: [file] }) =>
    file?.sheet === undefined ? file?.name : `the sheet ${file.sheet} of ${file.name}`,
  )
  return {
    ...files,
    files: [...other.files, ...files.files],
    problem: {
      message: `${names.join(' and ')} would both be the table ${files.table}`,
      nextStep: 'Rename one of them.',
    },
  }
}

function partitionsOf(folders: readonly string[]): Record<string, string> {
  return Object.fromEntries(folders.flatMap((folder) => partitionOf(folder) ?? []))
}

function partitionOf(folder: string): [[key: string, value: string]] | null {
  const [, key, value] = /^([^=]+)=(.*)$/s.exec(folder) ?? []
  return key === undefined || value === undefined ? null : [[unescape(key), unescape(value)]]
}

/** Writers of partitions escape characters as URLs do. */
function unescape(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    return text // A plain % that escapes nothing.
  }
}
