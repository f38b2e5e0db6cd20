/** Has other programs write seeded tables, serves and loads them, and judges the outcome. */
import { execFile, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { promisify } from 'node:util'
import { MeshError } from '../../../src/base/errors.ts'
import type { DuckDbEngine } from '../../../src/engines/duckdb/duckdb-options.ts'
import { createResultDecoder } from '../../../src/query-protocol/results/decoder.ts'
import { openDataFiles } from '../../../src/engines/files/tables/open-data-files.ts'
import { engineOptions } from '../../integration/engines/duckdb/fixtures.ts'
import type { LoadingNode } from '../../support/processes/loading-node.ts'
import { type Load, loadEachWay } from './loaded-ways.ts'
import { type ReadFile, silentDifference, type WrittenFile } from './verdict.ts'

/** Debian's packages install for this one. */
const PYTHON = '/usr/bin/python3'
/** A load often waits for the disk or for the node. */
const CONCURRENT_FILES = 3

export interface Outcome {
  readonly written: WrittenFile
  /** A difference that no warning names, or the error that refused the file. */
  readonly fault: string | null
  /** The kinds of its doubts, apart from those about columns with two readings. */
  readonly doubts: readonly string[]
  readonly hasWarning: boolean
  readonly loads: readonly Load[]
}

export function hasWriters(): boolean {
  return spawnSync(PYTHON, ['-c', 'import openpyxl, pandas, psycopg2']).status === 0
}

/**
 * Files with seeds from `loadedEnd` on are only served.
 * @param folder empty; it receives the files
 */
export async function roundTrip(
  folder: string,
  firstSeed: number,
  count: number,
  postgresPort: number,
  { node, loadedEnd }: { readonly node: LoadingNode; readonly loadedEnd: number },
): Promise<Outcome[]> {
  const script = join(import.meta.dirname, 'writers.py')
  const { stdout } = await promisify(execFile)(
    PYTHON,
    ['-B', script, folder, ...[firstSeed, count, postgresPort].map(String)],
    { maxBuffer: 2 ** 29 },
  )
  // The rows of a refused table show whether the refusal was needed.
  const served = { kind: 'folder', path: folder, realPath: folder, refusesDoubts: false } as const
  const { engine, cache } = await openDataFiles(engineOptions(folder), served)
  try {
    const files = stdout
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line) as WrittenFile)
    const tables = new Map<WrittenFile, ReadFile['rows'] | MeshError>()
    for (const file of files) tables.set(file, await readRows(engine, `t${file.seed}`))
    const reports = await engine.tables()
    const judge = async ([written, rows]: [
      WrittenFile,
      ReadFile['rows'] | MeshError,
    ]): Promise<Outcome> => {
      if (rows instanceof MeshError)
        return { written, fault: rows.message, doubts: [], hasWarning: false, loads: [] }
      const { columns = [], notices = [] } =
        reports.find(({ name }) => name === `t${written.seed}`) ?? {}
      const doubts = notices.filter(({ isDoubt }) => isDoubt)
      const needless = doubts.filter(
        ({ column }) => written.ambiguous?.includes(column ?? '') !== true,
      )
      return {
        written,
        hasWarning: doubts.length > 0,
        fault: silentDifference(written, { columns, rows, notices }),
        doubts: [...new Set(needless.map(({ kind }) => kind))],
        loads:
          written.seed >= loadedEnd
            ? []
            : await loadEachWay(node, join(folder, written.file), written, notices),
      }
    }
    return (await Readable.from(tables)
      .map(judge, { concurrency: CONCURRENT_FILES })
      .toArray()) as Outcome[]
  } finally {
    await engine.close()
    cache.release()
  }
}

async function readRows(
  engine: Pick<DuckDbEngine, 'execute'>,
  table: string,
): Promise<ReadFile['rows'] | MeshError> {
  try {
    const { format, header, batches } = await engine.execute({
      sql: `SELECT CAST(COLUMNS(*) AS VARCHAR) FROM ${table}`,
      parameters: [],
      signal: new AbortController().signal,
    })
    const decoder = createResultDecoder(format, header)
    const rows: Array<Array<string | null>> = []
    for await (const { bytes } of batches) {
      const batch = decoder.decode(bytes)
      for (let row = 0; row < batch.rowCount; row++)
        rows.push(decoder.columns.map((_, column) => batch.value(row, column) as string | null))
    }
    return rows
  } catch (error) {
    if (error instanceof MeshError) return error
    throw error
  }
}

/** The share of undamaged files that must stay without a warning is above 98 %. */
export const WARNED_SHARE_MAX = 0.02

export function warnedShare(outcomes: ReadonlyArray<Pick<Outcome, 'written' | 'doubts'>>): number {
  const undamaged = outcomes.filter(({ written }) => written.damage === null)
  return undamaged.filter(({ doubts }) => doubts.length > 0).length / undamaged.length
}
