/** Results as JSON and CSV, for programs. */
import { uniqueNames } from '../../client/query-result.ts'
import type { QueryResult } from '../../client/types.ts'
import type { ResultValue } from '../../query-protocol/results/types.ts'
import { csvLine, escapeFormula, toJson, toText } from '../../query-protocol/results/value-text.ts'
import type { TextOutput } from '../context.ts'
import { ChunkedText, type ResultWriter } from './chunked-text.ts'
import { LossyCsv } from './lossy-csv.ts'

/** Writes one JSON array, one row per line. */
export const writeJson: ResultWriter = async (result, output) => {
  const object = jsonObject(result)
  let count = 0
  await writeRows(result, output, {
    head: '[',
    lineOf: (row) => `${count++ === 0 ? '' : ','}\n${object(row)}`,
  })
  await output.write(count === 0 ? ']\n' : '\n]\n')
  return 0
}

/** Writes one object per line. Every line is complete, even if the result fails midway. */
export const writeJsonLines: ResultWriter = async (result, output) => {
  const object = jsonObject(result)
  await writeRows(result, output, { head: '', lineOf: (row) => `${object(row)}\n` })
  return 0
}

export const writeCsv: ResultWriter = csvWriter((field) => field)

/** Writes CSV with texts escaped so that spreadsheets do not run them as formulas. */
export const writeSpreadsheetCsv: ResultWriter = csvWriter(escapeFormula)

function csvWriter(safe: (field: string) => string): ResultWriter {
  const field = (value: ResultValue): string | null => (value === null ? null : safe(toText(value)))
  return async (result, output, warn) => {
    const lossy = new LossyCsv()
    await writeRows(result, output, {
      head: csvLine(uniqueNames(result.columns).map(safe)),
      lineOf: (row) => lossy.pass(csvLine(row.map(field))),
    })
    const isSaved = result.columns.length === 1 && !output.isTerminal
    if (isSaved && lossy.warning !== null) warn?.(lossy.warning)
    return 0
  }
}

async function writeRows(
  result: QueryResult,
  output: TextOutput,
  {
    head,
    lineOf,
  }: { readonly head: string; readonly lineOf: (row: readonly ResultValue[]) => string },
): Promise<void> {
  // Programs get every character as it is; a terminal gets control characters as text.
  const text = new ChunkedText({
    write: (chunk) => output.write(output.isTerminal ? chunk : Buffer.from(chunk)),
  })
  // Buffer the header until the first rows arrive, so that a failed query writes nothing.
  text.add(head)
  for await (const batch of result) {
    for (let row = 0; row < batch.rowCount; row++) {
      text.add(lineOf(result.columns.map((_, column) => batch.value(row, column))))
      if (text.isFull) await text.flush()
    }
    await text.flush()
  }
  await text.flush()
}

function jsonObject({ columns }: QueryResult): (row: readonly ResultValue[]) => string {
  const names = uniqueNames(columns).map((name) => JSON.stringify(name))
  return (row) =>
    `{${names.map((name, column) => `${name}:${toJson(row[column] ?? null)}`).join(',')}}`
}
