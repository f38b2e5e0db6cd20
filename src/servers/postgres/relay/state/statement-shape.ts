/**
 * The parameters and columns of a prepared statement. PostgreSQL never changes them, and drivers
 * rely on that, so a statement that is prepared again must have the same.
 */
import type { StatementShape } from '../../../../engines/postgres/links/server-link.ts'
import { MESSAGE_HEAD_BYTES } from '../../../../engines/postgres/wire/message-splitter.ts'
import type { ReportFields } from '../../wire/server-messages.ts'

/** Drivers recognize this error by its routine, and prepare their statement anew. */
export const SHAPE_CHANGED: ReportFields = {
  S: 'ERROR',
  V: 'ERROR',
  C: '0A000',
  M: 'cached plan must not change result type',
  F: 'plancache.c',
  R: 'RevalidateCachedQuery',
}

/** The servers of a cluster give the same type of a user different OIDs, from this one on. */
const FIRST_USER_OID = 16_384
const LIST_START = MESSAGE_HEAD_BYTES + 2
/** Offsets in a column of RowDescription, after its name. */
const TYPE_AT = 6
const MODIFIER_AT = 12
const COLUMN_BYTES = 18

/** Whether `found` has all that is known of `told`. */
export function hasShape(found: StatementShape, told: StatementShape): boolean {
  return (
    agrees(found.parameters, told.parameters, parametersIn) &&
    agrees(found.columns, told.columns, columnsIn)
  )
}

function agrees(found: Buffer | null, told: Buffer | null, read: (one: Buffer) => string): boolean {
  return told === null || (found !== null && (found.equals(told) || read(found) === read(told)))
}

function parametersIn(message: Buffer): string {
  const types: number[] = []
  for (let at = LIST_START; at < message.length; at += 4) types.push(typeAt(message, at))
  return types.join()
}

/** Leaves out the tables behind the columns, as PostgreSQL does, and the formats of a portal. */
function columnsIn(message: Buffer): string {
  const columns: Array<string | number> = [message[0] as number]
  for (let at = LIST_START; at < message.length;) {
    const rest = message.indexOf(0, at) + 1
    const name = message.toString('latin1', at, rest)
    columns.push(name, typeAt(message, rest + TYPE_AT), message.readInt32BE(rest + MODIFIER_AT))
    at = rest + COLUMN_BYTES
  }
  return columns.join()
}

function typeAt(message: Buffer, at: number): number {
  return Math.min(message.readUInt32BE(at), FIRST_USER_OID)
}
