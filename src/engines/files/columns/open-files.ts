/**
 * Tells whether the reading of a column rests on some of its files only. One file may prove that
 * the day comes first, but that is a guess for a file whose own dates leave it open.
 */
import type duckdb from '@duckdb/node-bindings'
import type { CellFormat } from './cell-format.ts'
import { CELL_FORMATS } from './cell-formats.ts'
import type { ColumnEvidence } from './column-evidence.ts'
import { hasTwoReadings } from './column-readings.ts'
import { findGroupEvidence } from './find-evidence.ts'

const FORMATS = new Map(CELL_FORMATS.map((format) => [format.id, format]))

function fitting(evidence: ColumnEvidence): CellFormat[] {
  return evidence?.formats?.flatMap((id) => FORMATS.get(id) ?? []) ?? []
}

/** Whether the cells of one file leave the order of day and month, or the decimal sign, open. */
export function isOpenFile(evidence: ColumnEvidence): boolean {
  return hasTwoReadings(fitting(evidence))
}

/** Whether the cells prove a reading that the cells of one of their files may leave open. */
export function dependsOnFiles(evidence: ColumnEvidence): boolean {
  const formats = fitting(evidence)
  const [first] = formats
  const hasRival =
    /^%[dm].%[dm]/.test(first?.date ?? '') ||
    first?.id.startsWith('grouped') === true ||
    first?.decimal === ','
  return hasRival && !hasTwoReadings(formats)
}

/**
 * Completes the evidence of a source that has the rows of several files.
 * @param file SQL for the value that tells the file of a row
 */
export async function withOpenFiles(
  connection: duckdb.Connection,
  source: string,
  file: string,
  names: readonly string[],
  evidence: readonly ColumnEvidence[],
): Promise<readonly ColumnEvidence[]> {
  const asked = names.filter((_, index) => dependsOnFiles(evidence[index] ?? null))
  if (asked.length === 0) return evidence
  const files = await findGroupEvidence(connection, source, file, asked, CELL_FORMATS)
  const open = new Set(asked.filter((_, at) => files.some((own) => isOpenFile(own[at] ?? null))))
  return evidence.map((found, index) =>
    found !== null && open.has(names[index] ?? '') ? { ...found, hasOpenFile: true } : found,
  )
}
