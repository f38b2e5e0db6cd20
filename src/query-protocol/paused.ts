/**
 * Lets a request outwait the pause of its database. Every hop has a timer for the deadline, so the
 * node hands the request back before that, unstarted, and the caller sends it again.
 */
import { MeshError } from '../base/errors.ts'
import type { QueryRequest } from './wire/types.ts'

/** Marks query options whose `timeoutMs` is a default, and not the user's choice. */
export const IS_DEFAULT_TIMEOUT = Symbol('the timeout is a default')

export function pausedError(database: string): MeshError {
  return new MeshError('ERR_QUERY_TIMEOUT', `${database} is paused, so the query did not start`, {
    nextStep: `Give the query more time, or end the pause with rdb db:resume ${database}.`,
    details: { started: 'no', paused: database },
  })
}

/** Whether the node has handed the request back, to be sent again. */
export function isHandedBack(error: unknown, request: QueryRequest): boolean {
  return request.outwaitsPause === true && error instanceof MeshError && 'paused' in error.details
}
