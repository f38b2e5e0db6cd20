/** The rows in which costs are kept, sent and shown, and their sums. */

export const COST_KINDS = ['queries', 'replication', 'mesh', 'query-time', 'saved'] as const

export interface CostRow {
  /** Null for the kind `mesh`: gossip, probes, coordination, messages and handshakes. */
  readonly database: string | null
  /** The first three kinds count bytes, `query-time` seconds, and `saved` only money. */
  readonly kind: (typeof COST_KINDS)[number]
  /** Datacenter that sent the bytes, ran the queries or chose their route; `?` if unknown. */
  readonly from: string
  /** Datacenter that received the bytes; null for the other kinds. */
  readonly to: string | null
  readonly bytes: number
  readonly seconds: number
  /** At the present prices; null if no node concerned states one. */
  readonly money: number | null
}

export interface CostSum {
  /** Bytes between different datacenters. */
  readonly crossBytes: number
  readonly seconds: number
  readonly money: number | null
  /** Money that routing by price is expected to have saved. */
  readonly saved: number
}

export function keyOf({ database, kind, from, to }: CostRow): string {
  return `${database ?? '~'} ${COST_KINDS.indexOf(kind)} ${from} ${to ?? ''}`
}

export function added<Row extends CostRow>(row: Row, other: CostRow | undefined): Row {
  if (other === undefined) return row
  const [bytes, seconds] = [row.bytes + other.bytes, row.seconds + other.seconds]
  return { ...row, bytes, seconds, money: plus(row.money, other.money) }
}

/** Adds up the rows with the same key, and sorts them. */
export function merged(rows: readonly CostRow[]): CostRow[] {
  const sums = new Map<string, CostRow>()
  for (const row of rows) sums.set(keyOf(row), added(row, sums.get(keyOf(row))))
  return [...sums].sort(([one], [other]) => (one < other ? -1 : 1)).map(([, row]) => row)
}

export function sumOf(rows: readonly CostRow[]): CostSum {
  const sum = { crossBytes: 0, seconds: 0, money: null as number | null, saved: 0 }
  for (const { kind, from, to, bytes, seconds, money } of rows) {
    sum.seconds += seconds
    if (kind === 'saved') sum.saved += money ?? 0
    else if (from !== to) {
      sum.crossBytes += bytes
      sum.money = plus(sum.money, money)
    }
  }
  return sum
}

function plus(one: number | null, other: number | null): number | null {
  return one === null ? other : one + (other ?? 0)
}

/** Checks a row from a peer or a file. */
export function isRow(value: unknown): value is CostRow {
  const row = (value ?? {}) as Record<keyof CostRow, unknown>
  return (
    COST_KINDS.some((kind) => kind === row.kind) &&
    [row.database === null ? '' : row.database, row.from, row.to === null ? '' : row.to].every(
      (name) => typeof name === 'string' && name.length <= 256,
    ) &&
    [row.bytes, row.seconds, row.money === null ? 0 : row.money].every(isAmount)
  )
}

/** The bound keeps the sum over a thousand nodes within a BIGINT, and a time within a Date. */
export function isAmount(value: unknown): value is number {
  return typeof value === 'number' && value >= 0 && value <= 8e15
}
