/** Results as JSON and CSV, for programs. */
import { uniqueNames } from '../../client/query-result.ts'
import type { QueryResult } from '../../client/types.ts'
import type { ResultValue } from '../../query-protocol/results/types.ts'
import { csvLine, escapeFormula, toJson, toText } from '../../query-protocol/results/value-text.ts'
import type { TextOutput } from '../context.ts'
import { ChunkedText, type ResultWriter } from './chunked-text.ts'

/** One array with a row a line. */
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

/** One object a line. Every line is complete, even if the result breaks off after it. */
export const writeJsonLines: ResultWriter = async (result, output) => {
  const object = jsonObject(result)
  await writeRows(result, output, { head: '', lineOf: (row) => `${object(row)}\n` })
  return 0
}

export const writeCsv: ResultWriter = csvWriter((field) => field)

/** CSV in which no text is a formula. */
export const writeSpreadsheetCsv: ResultWriter = csvWriter(escapeFormula)

function csvWriter(safe: (field: string) => string): ResultWriter {
  const field = (value: ResultValue): string | null => (value === null ? null : safe(toText(value)))
  return async (result, output) => {
    await writeRows(result, output, {
      head: csvLine(uniqueNames(result.columns).map(safe)),
      lineOf: (row) => csvLine(row.map(field)),
    })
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
  const text = new ChunkedText(output)
  // Written with the first rows, so that a query that fails writes nothing.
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
