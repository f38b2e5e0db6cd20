/** Finds the files of the one table that the paths of `rdb db:import` stand for. */
import { realpath, stat } from 'node:fs/promises'
import { basename, dirname, relative, sep } from 'node:path'
import { errorMessage, MeshError } from '../../base/errors.ts'
import { FolderListing } from '../../engines/files/tables/folder-listing.ts'
import { isWithin } from '../../engines/files/tables/readable-paths.ts'
import {
  formatOf,
  stemOf,
  type TableFiles,
  tableName,
} from '../../engines/files/tables/table-files.ts'

export interface SourceFiles {
  /** The real path of the folder that the names of the files are relative to. */
  readonly root: string
  readonly table: TableFiles
  /** The visible sheets that `--sheet` passes over. */
  readonly otherSheets?: readonly string[]
}

interface Found {
  readonly path: string
  readonly realPath: string
  readonly isFolder: boolean
}

const ALLOWED =
  'Give .csv, .tsv, .json, .jsonl or .ndjson files (also as .gz or .zst), .xlsx or .parquet files, or one folder of them.'

/**
 * @param paths absolute paths of files of one kind, or of one folder
 * @throws MeshError ERR_TABLE_FILE, ERR_OPTION_INVALID
 */
export async function findSourceFiles(
  paths: readonly string[],
  sheet: string | undefined,
): Promise<SourceFiles> {
  const [first, ...others] = await Promise.all(paths.map(find))
  if (first === undefined) throw fileError('no file is named', ALLOWED)
  const source = first.isFolder && others.length === 0 ? ofFolder(first) : ofFiles(first, others)
  const { problem, format } = source.table
  if (problem !== null) throw fileError(problem.message, problem.nextStep)
  if (format === 'workbook') return await withSheet(source, sheet)
  if (sheet === undefined) return source
  throw new MeshError('ERR_OPTION_INVALID', `--sheet is for workbooks, and ${first.path} is none`, {
    nextStep: 'Leave it out.',
  })
}

async function find(path: string): Promise<Found> {
  try {
    const found = await stat(path)
    if (!found.isFile() && !found.isDirectory()) throw new Error('it is no file or folder')
    return { path, realPath: await realpath(path), isFolder: found.isDirectory() }
  } catch (error) {
    throw fileError(
      `${path} cannot be read: ${errorMessage(error)}`,
      'Check that it exists on this host, and that you may read it.',
    )
  }
}

/** Reads a folder as a node reads a subfolder of its database: as one table. */
function ofFolder({ path, realPath }: Found): SourceFiles {
  const root = dirname(realPath)
  const [table] = new FolderListing('import', root, basename(realPath)).tables().values()
  if (table === undefined) throw fileError(`${path} holds no data file`, ALLOWED)
  return { root, table }
}

function ofFiles(first: Found, others: readonly Found[]): SourceFiles {
  const format = formatOf(basename(first.path))
  const realPaths = new Set<string>()
  let root = dirname(first.realPath)
  for (const { path, realPath, isFolder } of [first, ...others]) {
    const own = isFolder ? null : formatOf(basename(path))
    if (own === null) throw fileError(`${path} is not a data file`, ALLOWED)
    if (own !== format)
      throw fileError(
        `${first.path} and ${path} are files of different kinds`,
        'Import one kind at a time, with --append for the later ones.',
      )
    if (realPaths.has(realPath)) throw fileError(`${path} is named twice`, 'Name each file once.')
    realPaths.add(realPath)
    while (!isWithin(root, realPath) && root !== dirname(root)) root = dirname(root)
  }
  const files = [...realPaths].map((path) => {
    return { name: relative(root, path).replaceAll(sep, '/'), partitions: {} }
  })
  const table = tableName(stemOf(basename(first.path)))
  return { root, table: { table, format: format ?? 'text', files, problem: null } }
}

/** Names the sheet of each workbook. A choice among several is never made for the user. */
async function withSheet(
  { root, table }: SourceFiles,
  wanted: string | undefined,
): Promise<SourceFiles> {
  const { listSheets } = await import('../../engines/files/workbook/workbook.ts')
  const files = []
  const others = new Set<string>()
  for (const file of table.files) {
    const sheets = await listSheets({ ...file, path: `${root}${sep}${file.name}` })
    const sheet = sheets.find((name) => name.toLowerCase() === wanted?.toLowerCase())
    if (sheet === undefined && (wanted !== undefined || sheets.length > 1))
      throw new MeshError(
        'ERR_OPTION_INVALID',
        `${file.name} has ${wanted === undefined ? 'several sheets' : `no sheet ${wanted}`}`,
        { nextStep: `Name one with --sheet: ${sheets.join(', ')}.` },
      )
    if (sheet !== undefined) for (const name of sheets) if (name !== sheet) others.add(name)
    files.push(sheet === undefined ? file : { ...file, sheet })
  }
  return { root, table: { ...table, files }, otherSheets: [...others] }
}

function fileError(message: string, nextStep: string): MeshError {
  return new MeshError('ERR_TABLE_FILE', message, { nextStep })
}
