/**
 * Fetches a small result before anybody reads it. A query holds one of the node's few slots until
 * its result has been fetched, and programs rarely read the result of a write or of `SELECT 1`.
 */
import type { EngineBatch } from '../query-protocol/results/encoded-result.ts'
import type { QueryResponse } from '../query-protocol/types.ts'

type Step = IteratorResult<EngineBatch>

/** Fetching stops at this size, so the rest of a large result waits for its reader. */
const READ_AHEAD_BYTES = 64 << 10

export interface FetchedResponse extends QueryResponse {
  /** Resolves when fetching stops: with true if the reader needs nothing more from the node. */
  readonly isWhole: Promise<boolean>
}

export function readAhead(response: QueryResponse): FetchedResponse {
  const source = response.batches[Symbol.asyncIterator]()
  const fetched: Array<Promise<Step>> = []
  let isLeft = false
  let isRead = false
  const fetchNext = (bytesSoFar: number): Promise<boolean> => {
    if (isLeft || bytesSoFar >= READ_AHEAD_BYTES) return Promise.resolve(false)
    const step = source.next()
    fetched.push(step)
    return step.then(
      ({ done, value }) => done === true || fetchNext(bytesSoFar + Math.max(1, value.bytes.length)),
      () => true, // The reader gets this error from `fetched`.
    )
  }
  const batches: AsyncIterableIterator<EngineBatch> = {
    [Symbol.asyncIterator]: () => batches,
    next: async () => {
      const step = await (fetched.shift() ?? source.next())
      isRead = step.done === true
      return step
    },
    return: async () => {
      isLeft = true
      await source.return?.()
      return { done: true, value: undefined }
    },
  }
  const isWhole = fetchNext(0)
  return { ...response, batches, isWhole, trailer: () => (isRead ? response.trailer() : null) }
}
