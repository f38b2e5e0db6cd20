import type * as QueryResults from './query-result.ts'
import type { QueryResponse } from '../query-protocol/types.ts'
import { withCallerStack } from './caller-stack.ts'
import type { QueryResult } from './types.ts'

/** Cached, because even importing a loaded module takes as long as sending a query. */
let decoder: typeof QueryResults | null = null

export async function loadDecoder(): Promise<typeof QueryResults> {
  return (decoder ??= await import('./query-result.ts'))
}

/** Decodes a response. Loads the decoder while the node works on the first query. */
export async function openResult(answer: Promise<QueryResponse>): Promise<QueryResult> {
  if (decoder === null) {
    // The query may fail while the decoder loads; avoid an unhandled rejection.
    answer.catch(() => undefined)
  }
  const { ClientQueryResult } = decoder ?? (await loadDecoder())
  let response: QueryResponse
  try {
    response = await answer
  } catch (error) {
    throw withCallerStack(error)
  }
  try {
    return new ClientQueryResult(response)
  } catch (error) {
    await response.batches[Symbol.asyncIterator]().return?.()
    throw error
  }
}
