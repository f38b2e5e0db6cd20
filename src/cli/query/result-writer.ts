import { Option } from 'commander'
import type { QueryResult } from '../../client/types.ts'
import { type DecimalForm, decimalForms } from '../../query-protocol/results/types.ts'
import type { TextOutput } from '../context.ts'
import type { ResultWriter } from './chunked-text.ts'

export const resultFormats = ['table', 'json', 'jsonl', 'csv', 'arrow'] as const
export type OutputFormat = (typeof resultFormats)[number]

/** Loads the writer when a result arrives, because the writers import the client library. */
export async function loadWriter(
  format: OutputFormat,
  { escapeFormulas = false }: { readonly escapeFormulas?: boolean | undefined } = {},
): Promise<ResultWriter> {
  if (format === 'table') return (await import('./table-writer.ts')).writeTable
  if (format === 'arrow') return writeArrow
  const { writeCsv, writeJson, writeJsonLines, writeSpreadsheetCsv } =
    await import('./text-writers.ts')
  return {
    json: writeJson,
    jsonl: writeJsonLines,
    csv: escapeFormulas ? writeSpreadsheetCsv : writeCsv,
  }[format]
}

export function decimalsOption(): Option {
  return new Option('--decimals <form>', 'DECIMAL in JSON: text, or a number with all its digits')
    .choices(decimalForms)
    .default('text')
}

/** Reads the values of a result as text output needs them, with all digits of their numbers. */
export async function printed(result: QueryResult, decimals: DecimalForm): Promise<QueryResult> {
  const { ClientQueryResult } = await import('../../client/query-result.ts')
  return result instanceof ClientQueryResult ? result.printed(decimals) : result
}

const writeArrow: ResultWriter = async (result, output) => {
  for await (const bytes of result.arrowStream()) await output.write(bytes)
  return 0
}

export function strictOption(): Option {
  return new Option('--strict', 'fail if the engine warns that the rows may be wrong')
}

export function jsonOption(): Option {
  return new Option('--json', 'the same as --format json').conflicts('format')
}

export function chosenFormat(
  { format, json }: { readonly format?: OutputFormat; readonly json?: true },
  { isTerminal }: Pick<TextOutput, 'isTerminal'>,
): OutputFormat {
  return json === true ? 'json' : (format ?? (isTerminal ? 'table' : 'jsonl'))
}
