/** Groups the rows of a result, so that a table can measure them before it draws them. */
import { systemClock } from '../../base/time/system-clock.ts'
import { waitAtMost } from '../../base/time/clock.ts'
import type { QueryResult } from '../../client/types.ts'
import type { ResultBatch } from '../../query-protocol/results/types.ts'

const firstRowsMin = 1_000
const firstCharactersMin = 256 << 10
/** Rows are shown at the latest this long after they arrived. */
const pauseMsMax = 200

/**
 * Yields the first thousand rows together, or fewer when the next ones take long, and then every
 * batch as it comes. Holds no more than one batch beyond that.
 */
export async function* rowBlocks(
  result: QueryResult,
  cellsOf: (batch: ResultBatch, row: number) => readonly string[],
): AsyncGenerator<ReadonlyArray<readonly string[]>, void, void> {
  const batches = result[Symbol.asyncIterator]()
  let rows: Array<readonly string[]> = []
  let characters = 0
  let isFirst = true
  let isDone = false
  try {
    while (!isDone) {
      const pulled = batches.next()
      if (rows.length > 0 && !(await isSettledWithin(pulled, pauseMsMax))) {
        isFirst = false
        yield rows
        rows = []
      }
      const next = await pulled
      isDone = next.done === true
      if (next.done === true) break
      for (let row = 0; row < next.value.rowCount; row++) {
        const cells = cellsOf(next.value, row)
        rows.push(cells)
        for (const cell of cells) characters += cell.length
      }
      if (isFirst && rows.length < firstRowsMin && characters < firstCharactersMin) continue
      isFirst = false
      yield rows
      rows = []
    }
    if (rows.length > 0) yield rows
  } catch (error) {
    isDone = true
    throw error
  } finally {
    // The reader left early, which cancels the query.
    if (!isDone) await batches.return?.()
  }
}

async function isSettledWithin(promise: Promise<unknown>, ms: number): Promise<boolean> {
  const settled = Promise.allSettled([promise])
  return (await waitAtMost(systemClock, ms, settled)) !== undefined
}
