/** Asks a DuckDB engine which of its views and macros hide the clock, chance or a sequence. */
import { SCHEMA_VERSION_QUERY } from '../../sql/column-marks.ts'
import { mayBeVolatile } from '../../sql/volatile-sql.ts'
import type { Run } from '../own-statements.ts'
import { varyingTest } from '../varying-names.ts'

const DEFINITIONS = `SELECT view_name, sql FROM system.main.duckdb_views() WHERE NOT internal
  UNION ALL SELECT function_name, macro_definition FROM system.main.duckdb_functions()
  WHERE NOT internal`

export class StoredDefinitions {
  #known: { readonly version: string; readonly test: (sql: string) => boolean } | null = null

  /** Implements `QueryEngine.mayVary`. @throws MeshError */
  async mayVary(sql: string, run: Run): Promise<boolean> {
    const [version = ''] = (await run(SCHEMA_VERSION_QUERY)).flat()
    if (this.#known?.version === version) return this.#known.test(sql)
    const definitions = (await run(DEFINITIONS)).map(([name = '', code = '']) => ({
      name: name.toLowerCase(),
      code,
      varies: mayBeVolatile(code),
    }))
    // The argument of `query_table` may compute the name of any view.
    const varies = definitions.some((each) => each.varies)
    const test = varyingTest([...definitions, { name: 'query_table', code: '', varies }])
    this.#known = { version, test }
    return test(sql)
  }
}
