/** Point reads of DuckDB's own library, in this process. */
import { DuckDBInstance } from '@duckdb/node-api'
import { ITEMS } from './site.ts'

const SECONDS = 1

/**
 * Returns a function that measures the reads a second, with a prepared statement for each client.
 */
export async function startBareReads(
  cleanUp: AsyncDisposableStack,
): Promise<(clients: number) => Promise<number>> {
  const instance = await DuckDBInstance.create()
  cleanUp.defer(() => instance.closeSync())
  await (await instance.connect()).run(ITEMS)
  const readUntil = async (endMs: number): Promise<number> => {
    const connection = await instance.connect()
    const statement = await connection.prepare('SELECT n, name FROM items WHERE id = $1')
    let reads = 0
    for (; performance.now() < endMs; reads++) {
      statement.bindInteger(1, 1 + Math.floor(Math.random() * 100_000))
      ;(await statement.runAndReadAll()).getRows()
    }
    connection.closeSync()
    return reads
  }
  return async (clients) => {
    const endMs = performance.now() + 1_000 * SECONDS
    const reads = await Promise.all(Array.from({ length: clients }, () => readUntil(endMs)))
    return reads.reduce((sum, each) => sum + each) / SECONDS
  }
}
