/** Loads a file by import, by appending and by COPY, and judges each table as a served one. */
import { readFile } from 'node:fs/promises'
import { gunzipSync } from 'node:zlib'
import { MeshError } from '../../../src/base/errors.ts'
import type { TableNotice } from '../../../src/engines/file-tables.ts'
import { sqlIdentifier } from '../../../src/sql/quoting.ts'
import type { LoadingNode } from '../../support/processes/loading-node.ts'
import { type ReadFile, silentDifference, type WrittenFile } from './verdict.ts'

export interface Load {
  readonly way: 'import' | 'append' | 'COPY'
  readonly fault: string | null
  readonly isRefused: boolean
}

/** A text is the message of a refusal. */
type Loaded = Omit<ReadFile, 'rows'> | string

/** @param served the notices of the served file */
export async function loadEachWay(
  node: LoadingNode,
  path: string,
  written: WrittenFile,
  served: readonly TableNotice[],
): Promise<Load[]> {
  const { seed, names, copyOptions = null, damage } = written
  const table = `t${seed}`
  const columns = names.map((name, index) => ({ name, type: columnType(written, index) }))
  const definitions = columns.map(({ name, type }) => `${sqlIdentifier(name)} ${type}`)
  const create = `CREATE OR REPLACE TABLE ${table} (${definitions.join(', ')})`
  const judge = async (way: Load['way'], loaded: Loaded, mayRefuse: boolean): Promise<Load> => {
    const isRefused = typeof loaded === 'string'
    if (isRefused && !mayRefuse) return { way, fault: loaded, isRefused }
    // A refused import makes no table, so this fails if it has.
    if (isRefused && way === 'import') await node.run(create.replace(' OR REPLACE', ''))
    const rows = await node.run(`SELECT CAST(COLUMNS(*) AS VARCHAR) FROM ${table}`)
    if (isRefused) return { way, fault: rows.length > 0 ? 'a refusal left rows' : null, isRefused }
    const fault =
      silentDifference(written, { ...loaded, rows }) ??
      (way === 'import' ? differingNotices(served, loaded.notices) : null)
    return { way, fault, isRefused }
  }
  const hasDoubts = served.some(({ isDoubt }) => isDoubt === true)
  const loads = [await judge('import', await imported(node, path, table), hasDoubts)]
  await node.run(create)
  // A last line of nulls may be a spreadsheet's empty row.
  const endsEmpty = written.rows.at(-1)?.join('') === ''
  const mayRefuse = damage !== null || hasDoubts || endsEmpty
  loads.push(await judge('append', await imported(node, path, table), mayRefuse))
  if (copyOptions !== null) {
    await node.run(create)
    const forced = names.map(sqlIdentifier).join(', ')
    // Some writers quote the empty cell that stands for null.
    const nulls = copyOptions.includes('csv') ? `, FORCE_NULL (${forced})` : ''
    const sql = `COPY ${table} FROM STDIN (${copyOptions}, HEADER${nulls})`
    const said = await node.copy(sql, await textOf(path))
    // The columns hold all values whole, so a notice is a fault, too.
    loads.push(await judge('COPY', said === '' ? { columns, notices: [] } : said, damage !== null))
  }
  await node.run(`DROP TABLE ${table}`)
  return loads
}

function columnType({ kinds, rows }: WrittenFile, index: number): string {
  const kind = kinds[index] ?? 'text'
  if (kind === 'integer') return 'BIGINT'
  if (kind === 'float') return 'DOUBLE'
  if (kind !== 'decimal') return kind === 'text' ? 'VARCHAR' : kind
  const scales = new Set(rows.map((row) => row[index]?.split('.')[1]?.length ?? 0))
  return `DECIMAL(32,${Math.max(0, ...scales)})`
}

async function imported(node: LoadingNode, path: string, table: string): Promise<Loaded> {
  try {
    return await node.import(path, table)
  } catch (error) {
    if (error instanceof MeshError && error.code === 'ERR_TABLE_FILE') return error.message
    throw error
  }
}

function differingNotices(...lists: ReadonlyArray<readonly TableNotice[]>): string | null {
  const [served, loaded] = lists.map((notices) =>
    notices
      // That notice is about the table, which a served file does not have.
      .filter(({ kind }) => kind !== 'new-table')
      .map(({ isDoubt, message }) => (isDoubt === true ? 'doubt: ' : '') + message)
      .sort()
      .join(' '),
  )
  return served === loaded ? null : `the notices "${served}" came as "${loaded}"`
}

/** COPY takes neither compression nor UTF-16. */
async function textOf(path: string): Promise<string> {
  const stored = await readFile(path)
  const bytes = path.endsWith('.gz') ? gunzipSync(stored) : stored
  return new TextDecoder(bytes[0] === 0xff ? 'utf-16le' : 'utf-8').decode(bytes)
}
