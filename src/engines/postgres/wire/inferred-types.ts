/**
 * A prepared statement keeps the types that the server has inferred for its parameters, even after
 * a migration. If an implicit cast leads from the old type to the new, the statement still runs,
 * but may read its values otherwise: `timestamp` drops the offset that `timestamptz` would use.
 */
import type { BoundStatement } from '../parameters.ts'

/** No implicit cast starts at `bool`, `bytea`, `uuid` or `jsonb`, so a new type causes an error. */
const WITHOUT_CASTS: ReadonlySet<number> = new Set([16, 17, 2950, 3802])
const INTEGERS: ReadonlySet<number> = new Set([20, 21, 23])
/** Even `real` holds integers of this length exactly. */
const EXACT_DIGITS = 7

/** Whether outdated `inferred` types could change a value of the statement without an error. */
export function mayReadOtherwise(
  { types, values }: BoundStatement,
  inferred: readonly number[],
): boolean {
  return inferred.some(
    (type, at) =>
      types[at] === 0 &&
      !WITHOUT_CASTS.has(type) &&
      !(INTEGERS.has(type) && (values[at]?.length ?? 0) <= EXACT_DIGITS),
  )
}

/** Reads the body of a ParameterDescription. */
export function readParameterTypes(body: Buffer): number[] {
  return Array.from({ length: body.readUInt16BE(0) }, (_, at) => body.readUInt32BE(2 + 4 * at))
}
