/** Runs the node's own statements at an engine. They may name hidden schemas. */
import { createResultDecoder } from '../query-protocol/results/decoder.ts'
import type { QueryEngine } from './engine.ts'

/** Runs a statement, and returns its rows as text. */
export type Run = (sql: string) => Promise<string[][]>

export function runnerOf(executor: Pick<QueryEngine, 'execute'>, signal: AbortSignal): Run {
  return async (sql) => {
    const request = { sql, parameters: [], signal, isOwn: true }
    const { format, header, batches } = await executor.execute(request)
    const decoder = createResultDecoder(format, header)
    const rows: string[][] = []
    for await (const { bytes } of batches) {
      const batch = decoder.decode(bytes)
      for (let row = 0; row < batch.rowCount; row++)
        rows.push(decoder.columns.map((_, column) => String(batch.value(row, column))))
    }
    return rows
  }
}
