/**
 * `/reedbase/position/1.0`: asks a member about the log of its copy of a database.
 *
 * - `NAME`: how far has the primary written its log?
 * - `NAME committed`: which position covers every commit of the primary, also asynchronous ones?
 * - `NAME shown`: which position covers all that the copy has shown to reads?
 * - `NAME next-transaction`: which ID would the primary assign next? It stands in for the LSN.
 * - `NAME SYSTEM/TIMELINE/LSN`: does the copy have this position, or get it within a moment?
 *
 * The response is `SYSTEM/TIMELINE/LSN`. If there is none, it is empty for the first request and
 * `-` for the others. An older node leaves a request that it does not know empty.
 */
import { readPosition } from '../../../query-protocol/core/position.ts'
import { databaseNameForm } from '../../../base/name-forms.ts'

export const POSITION_PROTOCOL = '/reedbase/position/1.0'
/** The same questions as requests of the product, which need no new stream each. */
export const POSITION_TYPE = 'reedbase.position'
/** Maximum size of a request and of a response. */
export const POSITION_BYTES_MAX = 128
export const COMMITTED = 'committed'
export const SHOWN = 'shown'
/** Asks for the ID that a PostgreSQL primary would give its next transaction. */
export const NEXT_TRANSACTION = 'next-transaction'
export const NO_POSITION = '-'

export interface PositionRequest {
  readonly database: string
  /** `COMMITTED`, a position, or null for the written position. */
  readonly about: string | null
}

export function encodePositionRequest({ database, about }: PositionRequest): Uint8Array {
  return Buffer.from(about === null ? database : `${database} ${about}`)
}

/** Returns null for a malformed request. */
export function decodePositionRequest(bytes: Uint8Array): PositionRequest | null {
  const [database = '', about = null, ...rest] = Buffer.from(bytes).toString('latin1').split(' ')
  const isKnown =
    about === null ||
    [COMMITTED, SHOWN, NEXT_TRANSACTION].includes(about) ||
    readPosition(about) !== null
  return databaseNameForm.test(database) && isKnown && rest.length === 0
    ? { database, about }
    : null
}

/** Null for an empty or malformed response. */
export function decodePosition(bytes: Uint8Array): string | null {
  const position = Buffer.from(bytes).toString('latin1')
  return readPosition(position) === null ? null : position
}
