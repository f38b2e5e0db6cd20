import { MeshError } from '../base/errors.ts'

/**
 * Replaces the stack of an error, which shows only the decoding of a node's answer, with the chain
 * of functions that await the query. Call it from the `catch` of an async function: V8 collects
 * that chain on demand, so a query that succeeds pays nothing. The stack of a bug stays.
 */
export function withCallerStack(error: unknown): unknown {
  if (error instanceof MeshError && error.code !== 'ERR_INTERNAL')
    Error.captureStackTrace(error, withCallerStack)
  return error
}
