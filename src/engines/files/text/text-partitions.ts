/** Adds the `key=value` folders in the paths of text files to the columns of their table. */
import duckdb from '@duckdb/node-bindings'
import { sqlString } from '../../../sql/quoting.ts'
import { strings } from '../../duckdb/raw-database.ts'
import type { TableNotice } from '../../file-tables.ts'
import { mergeEvidence } from '../columns/column-evidence.ts'
import { findEvidence } from '../columns/find-evidence.ts'
import type { JoinedColumn } from '../columns/joined-columns.ts'
import { displacedColumn, isSameName } from '../columns/partition-columns.ts'
import { partitionColumns, partitionValue } from '../columns/partition-types.ts'
import { cellFormats } from '../columns/typed-columns.ts'
import type { ReadContext, SourceFile } from '../types.ts'
import type { TextSource } from './text-source.ts'

/** The files of one source. With several, the source's first column says which a row is from. */
export interface SourceFiles {
  readonly files: readonly SourceFile[]
  /** Lower-case names of the columns whose cells differ from the partition of their name. */
  readonly differing: readonly string[]
}

const FILE_NUMBER = 'CAST(c0 AS BIGINT)'

/** Returns the text of a partition in SQL; null when none of the files has a value. */
function partitionCell(values: ReadonlyArray<string | null>): string | null {
  const [first = null] = values
  if (values.every((value) => value === first)) return first === null ? null : sqlString(first)
  return partitionValue({ type: 'VARCHAR', values }, FILE_NUMBER)
}

/** Finds `SourceFiles.differing`. Numbers that differ only in padding zeros are the same. */
export async function findDiffering(
  files: readonly SourceFile[],
  { sql, layout }: TextSource,
  { connection }: ReadContext,
): Promise<string[]> {
  const plain = (text: string): string =>
    `regexp_replace(trim(${text}), '^0*([0-9]+)(?:[.]0*)?$', '\\1')`
  const differing: string[] = []
  for (const { name, values } of partitionColumns(files)) {
    const index = layout.names.findIndex((other) => isSameName(other, name))
    const cell = partitionCell(values)
    if (index === -1 || cell === null) continue
    const query = `SELECT 1 FROM ${sql} WHERE ${plain(`c${index}`)} <> ${plain(cell)} LIMIT 1`
    if ((await strings(await duckdb.query(connection, query))).length > 0)
      differing.push(name.toLowerCase())
  }
  return differing
}

export async function addPartitions(
  stored: readonly JoinedColumn[],
  sources: readonly SourceFiles[],
  { connection, settings }: ReadContext,
): Promise<{ readonly columns: JoinedColumn[]; readonly notices: TableNotice[] }> {
  const partitions = partitionColumns(sources.flatMap(({ files }) => files))
  const taken = [...stored, ...partitions].map(({ name }) => name)
  const columns = [...stored]
  const notices: TableNotice[] = []
  for (const { name, values } of partitions) {
    let end = 0
    const cells = sources.map(({ files }) =>
      partitionCell(values.slice(end, (end += files.length))),
    )
    const known = [...new Set(values)].flatMap((value) => (value === null ? [] : sqlString(value)))
    const source = `(SELECT unnest([${known.join(', ')}]::VARCHAR[]) AS v)`
    const [evidence = null] = await findEvidence(connection, source, ['v'], cellFormats(settings))
    const index = columns.findIndex((column) => isSameName(column.name, name))
    const twin = columns[index]
    if (twin === undefined) columns.push({ name, evidence, cells })
    else if (sources.some(({ differing }) => differing.includes(name.toLowerCase()))) {
      const displaced = displacedColumn(twin.name, taken)
      columns[index] = { ...twin, name: displaced.name }
      columns.push({ name, evidence, cells })
      notices.push(displaced.notice)
    } else {
      columns.splice(index, 1)
      // The files' own cells count only where a folder has no value.
      columns.push(
        values.includes(null)
          ? {
              name,
              evidence: mergeEvidence(evidence, twin.evidence),
              cells: cells.map(
                (cell, at) =>
                  `coalesce(${cell ?? 'NULL'}, ${twin.cells[at] ?? 'NULL'}, NULL::VARCHAR)`,
              ),
            }
          : { name, evidence, cells },
      )
    }
  }
  return { columns, notices }
}
