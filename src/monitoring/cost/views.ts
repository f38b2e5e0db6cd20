/** The costs of the mesh, as `rdb cost`, the HTTP API and the dashboard show them. */
import type { CostRow, CostSum } from './core/rows.ts'

export interface CostView {
  /** The nodes that answered, and since when each counts. */
  readonly nodes: ReadonlyArray<{ readonly name: string; readonly sinceWallMs: number }>
  /** Members whose counts are missing. */
  readonly silent: ReadonlyArray<{ readonly name: string; readonly reason: string }>
  /** Names of the members that state no price. */
  readonly withoutPrices: readonly string[]
  readonly total: CostSum
  /** The database is null for the mesh's own traffic. */
  readonly databases: ReadonlyArray<CostSum & Pick<CostRow, 'database'>>
  readonly rows: readonly CostRow[]
}
