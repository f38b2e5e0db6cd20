/**
 * The results of a transaction's statements. A small result is fetched at once, so the program may
 * read it later or never. A large result ends with its transaction, and a later reader gets an
 * error instead of too few rows.
 */
import { MeshError } from '../base/errors.ts'
import { PassedBatches } from '../query-protocol/passed-batches.ts'
import type { EngineBatch } from '../query-protocol/results/encoded-result.ts'
import type { QueryResponse } from '../query-protocol/types.ts'
import { readAhead } from './read-ahead.ts'

export class StatementResults {
  /** For each result that still depends on the node, the function that ends it. */
  readonly #closers = new Set<() => Promise<void>>()

  /** @param explain returns the error that the reader gets if the result fails */
  add(response: QueryResponse, explain: (error: unknown) => unknown): QueryResponse {
    // Engines use Arrow only for large results, whose next batch could keep the commit waiting.
    const ahead = response.format === 'arrow' ? null : readAhead(response)
    const { batches: unread, trailer } = ahead ?? response
    const forget = (): boolean => this.#closers.delete(close)
    const source = new PassedBatches(unread, { explain, handleEnded: forget })
    const fetching = ahead?.isWhole.then((isWhole) => isWhole && forget())
    let isCut = false
    const close = async (): Promise<void> => {
      await fetching
      if (!forget()) return
      isCut = true
      await source.return()
    }
    this.#closers.add(close)
    const batches: AsyncIterableIterator<EngineBatch> = {
      [Symbol.asyncIterator]: () => batches,
      next: async () => {
        const step = await source.next()
        if (step.done === true && isCut) throw unreadError()
        return step
      },
      return: () => source.return(),
    }
    return { ...response, batches, trailer }
  }

  /** Ends the large results that the program has not read to their end. */
  async close(): Promise<void> {
    await Promise.all([...this.#closers].map((close) => close()))
  }
}

function unreadError(): MeshError {
  return new MeshError('ERR_OPTION_INVALID', 'the transaction ended before this result was read', {
    nextStep: 'Read a large result inside the function of transaction(), and return its rows.',
  })
}
