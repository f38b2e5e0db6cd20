/**
 * The digests of a copy's tables in a load snapshot, by which members find copies that differ. All
 * copies of a node together take at most 8 KiB there: small databases come first, and a large one
 * reports as many tables as fit, by name.
 */
import type { CopyReport } from '../core/types.ts'
import type * as wire from '../../membership/wire/generated/membership.ts'

/** Size of all copies in a snapshot. */
export const COPIES_BYTES_MAX = 8 << 10

/** Tags and lengths of a table with its digest, and of a copy. */
const tableBytes = 6
const copyBytes = 12

export function copiesToWire(
  copies: readonly CopyReport[],
  databases: readonly string[],
): wire.CopyTables[] {
  let roomBytes = COPIES_BYTES_MAX
  return copies
    .filter(({ database }) => databases.includes(database))
    .toSorted((one, other) => one.tables.length - other.tables.length)
    .flatMap(({ database, tables, isWhole }) => {
      roomBytes -= copyBytes
      if (roomBytes < 0) return []
      const sent: wire.TableDigest[] = []
      for (const { name, digest } of tables.toSorted((a, b) => (a.name < b.name ? -1 : 1))) {
        const sentDigest = digest ?? ''
        roomBytes -= Buffer.byteLength(name) + sentDigest.length + tableBytes
        if (roomBytes < 0) break
        sent.push({ name, digest: sentDigest })
      }
      const partial = !isWhole || sent.length < tables.length
      return [{ database: databases.indexOf(database), tables: sent, partial }]
    })
}

/** Null when a copy refers to a database that the snapshot does not list. */
export function copiesFromWire(
  copies: readonly wire.CopyTables[],
  databases: readonly string[],
): CopyReport[] | null {
  const reports = copies.flatMap(({ database: index, tables, partial }) => {
    const database = databases[index]
    if (database === undefined) return []
    return [
      {
        database,
        tables: tables.map(({ name, digest }) => ({ name, digest: digest === '' ? null : digest })),
        isWhole: !partial,
      },
    ]
  })
  return reports.length === copies.length ? reports : null
}
