/**
 * Detects hotspots: tables, or this node as a whole, that receive too many queries. By default a
 * hotspot begins at 1,000 queries a second over 60 s, and ends below 80 % of that rate.
 *
 * Queries are counted where they arrive, not where they run. Otherwise a hot table would cool down
 * as soon as its queries moved to peers, and heat up again when they returned.
 *
 * The sliding window has 30 buckets, so a steady rate reads up to 1/30 too low, and never too high.
 * Each bucket counts at most `tablesMax` tables, with the Space-Saving algorithm (Metwally et al.,
 * "Efficient Computation of Frequent and Top-k Elements in Data Streams", ICDT 2005). Only the
 * guaranteed part of a count is used: count − error. With N queries in the window, a table's count
 * is never too high, and at most N / tablesMax too low. So there are no false hotspots. With 128
 * counters at 10,000 queries/s, a hot table's rate may read up to 78/s too low.
 */
import { MeshError } from '../../../base/errors.ts'
import {
  completeOptions,
  count,
  decimal,
  duration,
  HOUR_MS,
  rate,
} from '../../../base/options/core/ranges.ts'
import { Deadlines } from '../../../base/core/deadlines.ts'

export const HOTSPOT_OPTIONS = {
  queriesPerSecond: rate(
    1_000,
    [0.1, 1_000_000],
    'Rate at which a table, or the whole node, counts as hot. Lower it to spread load sooner.',
  ),
  windowMs: duration(
    60_000,
    [300, HOUR_MS],
    'Time over which the rate is measured. Raise it to ignore longer peaks.',
  ),
  coolRatio: decimal(
    0.8,
    [0.01, 1],
    'A hotspot ends below this share of the rate. Lower it if hotspots begin and end repeatedly.',
  ),
  tablesMax: count(
    128,
    [1, 10_000],
    'Tables counted in each thirtieth of the window. Raise it for exact rates with many tables.',
  ),
  shareToMoveMax: decimal(
    0.9,
    [0, 1],
    "Maximum share of a hot table's queries that run on other nodes. Lower it to keep more queries local.",
  ),
}

export type HotspotOptions = { readonly [Name in keyof typeof HOTSPOT_OPTIONS]: number }

/** @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID */
export function parseHotspotOptions(input: Readonly<Partial<HotspotOptions>> = {}): HotspotOptions {
  const options = completeOptions('hotspots', HOTSPOT_OPTIONS, input)
  const { queriesPerSecond, windowMs } = options
  if (queriesPerSecond * windowMs < 1_000)
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `hotspots.queriesPerSecond (${queriesPerSecond}) over hotspots.windowMs (${windowMs}) is less than one query: every table would be hot`,
    )
  return options
}

export interface HotspotInput {
  readonly database: string
  /**
   * The distinct tables that the query uses. If empty, the query is counted under the table `null`.
   */
  readonly tables: readonly string[]
}

export type HotspotSubject =
  | { readonly scope: 'node' }
  /** A hot table. `table` is null for a database's queries whose tables are unknown. */
  | { readonly scope: 'table'; readonly database: string; readonly table: string | null }

export type HotspotEffect = {
  readonly kind: 'hotspot-detected' | 'hotspot-ended'
  readonly subject: HotspotSubject
  readonly ratePerSecond: number
}

const bucketCount = 30
/** Maximum number of tables counted for one query, which limits the work that its SQL can cause. */
const tablesPerQueryMax = 16
const nameLengthMax = 512

interface Total {
  readonly subject: HotspotSubject
  count: number
  isHot: boolean
}

/** The per-table query counts for one thirtieth of the sliding window (Space-Saving algorithm). */
class Bucket {
  readonly #indices = new Map<string, number>()
  readonly #keys: string[] = []
  readonly #counts: Float64Array
  readonly #errors: Float64Array
  /** Number of queries that arrived during this bucket's time. */
  arrivals = 0

  constructor(tablesMax: number) {
    this.#counts = new Float64Array(tablesMax)
    this.#errors = new Float64Array(tablesMax)
  }

  /**
   * Counts one query for `key`. If the bucket is full, evicts the key with the lowest count, and
   * returns it with its guaranteed count. O(1), or O(tablesMax) with an eviction.
   */
  increment(key: string): { readonly key: string; readonly guaranteed: number } | null {
    const index = this.#indices.get(key)
    if (index !== undefined) {
      this.#counts[index] = (this.#counts[index] as number) + 1
      return null
    }
    if (this.#keys.length < this.#counts.length) {
      this.#put(key, this.#keys.length, 0)
      return null
    }
    let least = 0
    for (let i = 1; i < this.#counts.length; i++)
      if ((this.#counts[i] as number) < (this.#counts[least] as number)) least = i
    const leastCount = this.#counts[least] as number
    const evicted = {
      key: this.#keys[least] as string,
      guaranteed: leastCount - (this.#errors[least] as number),
    }
    this.#indices.delete(evicted.key)
    this.#put(key, least, leastCount)
    return evicted
  }

  /** Yields each key with a lower bound of its count: the count minus its possible error. */
  *guaranteed(): Generator<readonly [string, number]> {
    for (let i = 0; i < this.#keys.length; i++)
      yield [this.#keys[i] as string, (this.#counts[i] as number) - (this.#errors[i] as number)]
  }

  clear(): void {
    this.#indices.clear()
    this.#keys.length = 0
    this.arrivals = 0
  }

  #put(key: string, index: number, error: number): void {
    this.#indices.set(key, index)
    this.#keys[index] = key
    this.#counts[index] = error + 1
    this.#errors[index] = error
  }
}

export class Hotspots {
  readonly options: HotspotOptions
  readonly #bucketMs: number
  readonly #buckets: Bucket[]
  /** Number of the current bucket: nowMs / bucketMs, rounded down. */
  #current = -Infinity
  /** The query count of each table over the whole sliding window. */
  readonly #totals = new Map<string, Total>()
  readonly #node: Total = { subject: { scope: 'node' }, count: 0, isHot: false }
  #hot = 0
  readonly #deadlines = new Deadlines<'slide'>()

  /** @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID */
  constructor(options: Readonly<Partial<HotspotOptions>> = {}) {
    this.options = parseHotspotOptions(options)
    const { windowMs } = this.options
    // Round the bucket length to whole milliseconds, so that a timer set for the start of a bucket
    // cannot fall into the previous one through floating-point error.
    this.#bucketMs = Math.ceil(windowMs / bucketCount)
    this.#buckets = Array.from({ length: bucketCount }, () => new Bucket(this.options.tablesMax))
  }

  // --- Getters

  get nodeRatePerSecond(): number {
    return this.#rate(this.#node.count)
  }

  /** Number of tables that have a count in the sliding window; at most 30 × tablesMax. */
  get tablesTracked(): number {
    return this.#totals.size
  }

  /** Whether a table is a hotspot. Pass null as `table` for queries whose tables are unknown. */
  isHot(database: string, table: string | null): boolean {
    return this.#totals.get(keyOf(database, table))?.isHot ?? false
  }

  /** Returns a table's query rate as of the last update. It never exceeds the true rate. */
  ratePerSecond(database: string, table: string | null): number {
    return this.#rate(this.#totals.get(keyOf(database, table))?.count ?? 0)
  }

  /** Current hotspots, the node first, then tables by descending rate. */
  hotspots(): ReadonlyArray<{ readonly subject: HotspotSubject; readonly ratePerSecond: number }> {
    const tables = [...this.#totals.values()]
      .filter(({ isHot }) => isHot)
      .sort((a, b) => b.count - a.count)
    return [...(this.#node.isHot ? [this.#node] : []), ...tables].map(({ subject, count }) => ({
      subject,
      ratePerSecond: this.#rate(count),
    }))
  }

  /**
   * Returns the share, 0–1, of a table's queries that should run on other copies; 0 unless the
   * table is hot. The share grows with the rate above the threshold. The formula is our own
   * extension:
   *
   *     min(1 − threshold / rate, copies / (copies + 1), shareToMoveMax)
   */
  shareToMove(database: string, table: string | null, otherCopies: number): number {
    const total = this.#totals.get(keyOf(database, table))
    if (total === undefined || !total.isHot || !(otherCopies > 0)) return 0
    const excess = 1 - this.options.queriesPerSecond / this.#rate(total.count)
    return Math.max(
      0,
      Math.min(excess, otherCopies / (otherCopies + 1), this.options.shareToMoveMax),
    )
  }

  // --- Inputs

  /** Counts a query for this node and for its tables. Returns the hotspots that began or ended. */
  handleQuery(nowMs: number, { database, tables }: HotspotInput): HotspotEffect[] {
    const effects = this.#slide(nowMs)
    const bucket = this.#bucketAt(this.#current)
    bucket.arrivals++
    this.#node.count++
    this.#heat(this.#node, effects)
    if (tables.length === 0) this.#count(bucket, database, null, effects)
    else
      for (let i = 0; i < Math.min(tables.length, tablesPerQueryMax); i++)
        this.#count(bucket, database, tables[i] as string, effects)
    return effects
  }

  // --- Timers

  /**
   * Returns when the window must next slide. Null while nothing is hot: the next query slides it.
   */
  nextDeadlineMs(): number | null {
    return this.#deadlines.nextMs()
  }

  handleTimeout(nowMs: number): HotspotEffect[] {
    const isDue = this.#deadlines.takeDue(nowMs) !== null
    const effects = this.#slide(nowMs)
    if (isDue) this.#schedule()
    return effects
  }

  // --- Private methods

  #count(bucket: Bucket, database: string, table: string | null, effects: HotspotEffect[]): void {
    if (database.length + (table ?? '').length > nameLengthMax) return
    const key = keyOf(database, table)
    const evicted = bucket.increment(key)
    if (evicted !== null) this.#subtract(evicted.key, evicted.guaranteed, effects)
    let total = this.#totals.get(key)
    if (total === undefined)
      this.#totals.set(
        key,
        (total = { subject: { scope: 'table', database, table }, count: 0, isHot: false }),
      )
    total.count++
    this.#heat(total, effects)
  }

  #heat(total: Total, effects: HotspotEffect[]): void {
    if (total.isHot || this.#rate(total.count) < this.options.queriesPerSecond) return
    total.isHot = true
    this.#hot++
    effects.push({
      kind: 'hotspot-detected',
      subject: total.subject,
      ratePerSecond: this.#rate(total.count),
    })
    this.#schedule()
  }

  #cool(total: Total, effects: HotspotEffect[]): void {
    if (
      !total.isHot ||
      this.#rate(total.count) >= this.options.queriesPerSecond * this.options.coolRatio
    )
      return
    total.isHot = false
    this.#hot--
    effects.push({
      kind: 'hotspot-ended',
      subject: total.subject,
      ratePerSecond: this.#rate(total.count),
    })
    if (this.#hot === 0) this.#deadlines.clear()
  }

  #subtract(key: string, count: number, effects: HotspotEffect[]): void {
    const total = this.#totals.get(key)
    if (total === undefined) return
    total.count -= count
    this.#cool(total, effects)
    if (total.count <= 0) this.#totals.delete(key)
  }

  /** Advances the sliding window to `nowMs`, and drops the buckets that have fallen out of it. */
  #slide(nowMs: number): HotspotEffect[] {
    const effects: HotspotEffect[] = []
    const now = Math.floor(nowMs / this.#bucketMs)
    // If the clock has gone backwards, keep using the current bucket.
    if (now <= this.#current) return effects
    const passed = Math.min(bucketCount, now - this.#current)
    for (let i = 0; i < passed; i++) this.#expire(this.#bucketAt(now - i), effects)
    this.#current = now
    this.#cool(this.#node, effects)
    return effects
  }

  #expire(bucket: Bucket, effects: HotspotEffect[]): void {
    for (const [key, guaranteed] of bucket.guaranteed()) this.#subtract(key, guaranteed, effects)
    this.#node.count -= bucket.arrivals
    bucket.clear()
  }

  #bucketAt(number: number): Bucket {
    return this.#buckets[((number % bucketCount) + bucketCount) % bucketCount] as Bucket
  }

  #schedule(): void {
    if (this.#hot > 0) this.#deadlines.set('slide', (this.#current + 1) * this.#bucketMs)
  }

  #rate(count: number): number {
    return (count * 1_000) / (this.#bucketMs * bucketCount)
  }
}

/** Returns the map key of a table. The key for `null` (unknown) cannot collide with a real name. */
function keyOf(database: string, table: string | null): string {
  return table === null ? `-${database}` : `+${database.length}:${database}:${table}`
}
