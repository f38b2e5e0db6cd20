/** Reads the entry of a write-ahead log that names the table of the rows after it. */
import { fold } from '../../../sql/names.ts'

/** The first field holds the type of the entry. */
const FIELDS_AT = 3
/** Each form has these bytes before the schema, before the table, and at its end. */
const FORMS = [
  // DuckDB 2.0: a path of two names.
  ['6700640002', '', 'ffffffff'],
  // Files in an earlier format: a field for each name.
  ['6500', '6600', 'ffff'],
] as const

/**
 * Returns the name of the table, without its schema; null for an entry in an unknown form. It is in
 * lower case: after a rename that changes only the case, the log keeps the old spelling.
 */
export function loggedTable(payload: Buffer): string | null {
  for (const [beforeSchema, beforeTable, end] of FORMS) {
    let at = FIELDS_AT
    const skip = (hex: string): boolean =>
      payload.toString('hex', at, (at += hex.length / 2)) === hex
    const readName = (): string => {
      // The length has seven bits in each byte.
      let length = 0
      for (let weight = 1, byte = 0x80; byte >= 0x80; weight *= 0x80) {
        byte = payload[at++] ?? 0
        length += (byte & 0x7f) * weight
      }
      return payload.toString('utf8', at, (at += length))
    }
    if (!skip(beforeSchema) || readName() === '' || !skip(beforeTable)) continue
    const table = readName()
    if (skip(end) && at === payload.length) return fold(table)
  }
  return null
}
