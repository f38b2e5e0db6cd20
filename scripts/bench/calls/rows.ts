/** The kinds of read whose calls are counted. Record the new count when a change lowers it. */

export const GROWTH_MAX = 1.1

export interface Row {
  readonly name: string
  readonly node: 'one' | 'all' | 'duckdb'
  /** The clients that take turns; 0 for a new connection for each read. */
  readonly clients: number
  readonly calls: number
}

export const ROWS: readonly Row[] = [
  { name: 'one server, a warm read', node: 'one', clients: 2, calls: 292 },
  { name: 'one server, a connection passed on', node: 'one', clients: 100, calls: 685 },
  { name: 'one server, a new connection', node: 'one', clients: 0, calls: 3_220 },
  { name: 'servers=all, a warm read', node: 'all', clients: 2, calls: 524 },
  { name: 'servers=all, a connection passed on', node: 'all', clients: 100, calls: 1_007 },
  { name: 'servers=all, a new connection', node: 'all', clients: 0, calls: 3_678 },
  { name: 'DuckDB, a point read', node: 'duckdb', clients: 2, calls: 3_564 },
]
