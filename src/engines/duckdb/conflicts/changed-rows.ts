/**
 * Finds the rows that differ between two snapshots of a table, and whether two sets of rows meet.
 * Each snapshot is scanned once for a hash of each bucket of rows. Only the buckets that differ are
 * then read row by row.
 */
import type { Query } from './catalog.ts'

export interface RowSet {
  /** The buckets that may hold rows of the set. */
  buckets(): Promise<bigint[]>
  /** The ids of the set in these buckets. The caller needs none but those `among`, if given. */
  idsIn(buckets: readonly bigint[], among?: ReadonlySet<bigint>): Promise<Set<bigint>>
}

/** What to compare. `id` and `content` are SQL expressions. */
export interface Comparison {
  readonly table: string
  readonly id: string
  readonly content: string
  /** An id without these lowest bits is its bucket. */
  readonly bucketBits: number
  /** Whether an id that only the later snapshot has is a difference. */
  readonly countsAdded: boolean
}

/** DuckDB's vectors have 2,048 rows. */
export const ROW_BUCKET_BITS = 11
/** Texts, and values of at most 64 bits. */
const HASHED_WHOLE =
  /^(?:VARCHAR|BLOB|BOOLEAN|U?(?:TINY|SMALL|BIG)INT|U?INTEGER|FLOAT|DOUBLE|DATE|TIME|TIMESTAMP(?: WITH TIME ZONE)?|DECIMAL\((?:\d|1[0-8]),\d+\))$/
const SLICE_BUCKETS = 16
const LISTED_IDS_MAX = 64

export class ChangedRows implements RowSet {
  readonly #comparison: Comparison
  /** Null where the table does not exist. */
  readonly #before: Query | null
  readonly #after: Query | null
  #buckets: Promise<bigint[]> | null = null
  #lastSlice: { readonly key: string; readonly ids: Set<bigint> } | null = null

  constructor(comparison: Comparison, before: Query | null, after: Query | null) {
    this.#comparison = comparison
    this.#before = before
    this.#after = after
  }

  buckets(): Promise<bigint[]> {
    const { id, bucketBits } = this.#comparison
    return (this.#buckets ??= this.#differing(`${id} >> ${bucketBits}`, 'true'))
  }

  async idsIn(buckets: readonly bigint[], among?: ReadonlySet<bigint>): Promise<Set<bigint>> {
    const { id, bucketBits } = this.#comparison
    const bits = BigInt(bucketBits)
    const isListed = among !== undefined && among.size <= LISTED_IDS_MAX
    const [low = 0n, high = 0n] = [buckets[0], buckets.at(-1)]
    // The range lets DuckDB skip the rest of the table.
    const range = `${id} BETWEEN ${low << bits} AND ${((high + 1n) << bits) - 1n}`
    const key = isListed
      ? `${range} AND ${id} IN (${[...among].join()})`
      : `${range} AND (${id} >> ${bits}) IN (${buckets.join()})`
    if (this.#lastSlice?.key !== key)
      this.#lastSlice = { key, ids: new Set(await this.#differing(id, key)) }
    return this.#lastSlice.ids
  }

  async #differing(group: string, condition: string): Promise<bigint[]> {
    const { table, id, content, countsAdded } = this.#comparison
    // The outer hash keeps XOR from cancelling two values that have changed places. The 1 keeps a
    // row of zeros from having the hash 0.
    const digest = `system.main.bit_xor(system.main.hash(system.main.hash(1, ${id}, ${content})))`
    const sql = `SELECT coalesce(system.main.string_agg(part || ' ' || digest), '')
      FROM (SELECT ${group} AS part, ${digest} AS digest FROM ${table} WHERE ${condition} GROUP BY 1)`
    const read = async (query: Query | null): Promise<Set<string>> =>
      new Set((await query?.(sql))?.[0]?.[0]?.match(/[^,]+/g))
    const before = await read(this.#before)
    const after = await read(this.#after)
    const differing = [...before].filter((pair) => !after.has(pair))
    const added = countsAdded ? [...after].filter((pair) => !before.has(pair)) : []
    return [...new Set([...differing, ...added].map((pair) => BigInt(pair.split(' ')[0] ?? '')))]
  }
}

/**
 * Returns an expression whose hash differs for different values. DuckDB's own hash is the same for
 * 0 and -1 in 128 bits, and for NULL and a struct of nulls.
 */
export function hashable(value: string, type: string): string {
  if (HASHED_WHOLE.test(type)) return value
  // The text of an instant depends on the time zone of the connection.
  return type.includes('WITH TIME ZONE')
    ? `system.main.create_sort_key(${value}, 'ASC NULLS LAST')`
    : `CAST(${value} AS VARCHAR)`
}

export function listedRows(ids: Set<bigint>): RowSet {
  const bucketOf = (id: bigint): bigint => id >> BigInt(ROW_BUCKET_BITS)
  return {
    buckets: () => Promise.resolve([...new Set([...ids].map(bucketOf))]),
    idsIn: (buckets) =>
      Promise.resolve(new Set([...ids].filter((id) => buckets.includes(bucketOf(id))))),
  }
}

/** Whether a row is in both sets. It is quickest if the first is the smaller. */
export async function meet(one: RowSet | 'all', other: RowSet | 'all'): Promise<boolean> {
  if (one === 'all') return other === 'all' || (await meet(other, one))
  let buckets = await one.buckets()
  if (other !== 'all' && buckets.length > SLICE_BUCKETS) {
    const others = new Set(await other.buckets())
    buckets = buckets.filter((bucket) => others.has(bucket))
  }
  buckets = buckets.toSorted((a, b) => Number(a - b))
  for (let at = 0; at < buckets.length; at += SLICE_BUCKETS) {
    const slice = buckets.slice(at, at + SLICE_BUCKETS)
    const ids = await one.idsIn(slice)
    if (ids.size === 0) continue
    const others = other === 'all' ? ids : await other.idsIn(slice, ids)
    if ([...others].some((id) => ids.has(id))) return true
  }
  return false
}
