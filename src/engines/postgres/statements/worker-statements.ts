/**
 * Finds the statements that a Citus worker answers like the coordinator: those that read or change
 * only distributed and reference tables, and use only built-in functions and types. Everything else
 * goes to the coordinator, which alone has local tables and may change the schema.
 */
import { createCache } from '../../../base/core/cache.ts'
import { sqlString } from '../../../sql/quoting.ts'
import type { CodeQuery } from './code-catalog.ts'
import type { StatementKind } from './statement-kinds.ts'

/** A table may be dropped or undistributed through another node. */
const VALID_MS = 1_000
const ENTRIES_MAX = 1024
const KEY_CHARACTERS_MAX = 1 << 20
/** Built-in functions and types that use the catalog, sequences or locks of one server. */
const OF_ONE_SERVER =
  /^(?:pg_(?!sleep)|lo_|lo(?:read|write)$|txid_|to_reg|reg(?!exp|r_)|has_|(?:next|curr|set|last)val$|format_type$|ts_stat$|set_config$)|_description$|_to_xml/

export class WorkerStatements {
  readonly #query: CodeQuery
  #known = createCache<{ readonly fits: boolean; readonly atMs: number }>(
    ENTRIES_MAX,
    KEY_CHARACTERS_MAX,
  )

  /** `query` runs on any member of the cluster. */
  constructor(query: CodeQuery) {
    this.#query = query
  }

  /** Returns the answer of `fit` if it is known without a question, and otherwise null. */
  known(kinds: readonly StatementKind[]): boolean | null {
    const key = keyOf(kinds)
    if (key === null || key === '') return key === ''
    const known = this.#known.get(key)
    return known !== undefined && performance.now() - known.atMs < VALID_MS ? known.fits : null
  }

  /** Whether a worker may run all these statements; null if the server does not answer. */
  async fit(kinds: readonly StatementKind[]): Promise<boolean | null> {
    const key = keyOf(kinds)
    // The statement may be about to change the schema.
    if (key === null) this.#forget()
    const known = this.known(kinds)
    if (key === null || known !== null) return known
    const [cache, atMs] = [this.#known, performance.now()]
    const answer = await this.#query(questionOf(key))
    if (answer === null) return null
    cache.set(key, { fits: answer === 't', atMs })
    return answer === 't'
  }

  #forget(): void {
    this.#known = createCache(ENTRIES_MAX, KEY_CHARACTERS_MAX)
  }
}

/** Lists the names to ask about as JSON. Empty if there are none; null if no worker can fit. */
function keyOf(kinds: readonly StatementKind[]): string | null {
  const names: Array<readonly [use: 'read' | 'write' | 'builtin', name: string]> = []
  for (const { uses, effect, step, server, setsPath } of kinds) {
    // Tables are judged by the node's search_path. Another path may lead to a local table.
    if (setsPath === true) return null
    if (uses === undefined) {
      const isSetting = effect === 'setting' || (effect === 'session' && server === 'any')
      if (step === 'begin' || isSetting) continue
      return null
    }
    for (const table of uses.tables) names.push([uses.changes ? 'write' : 'read', table])
    for (const called of [...uses.functions, ...(uses.types ?? [])]) {
      const name = called.replace(/^pg_catalog\./, '')
      if (OF_ONE_SERVER.test(name)) return null
      names.push(['builtin', name])
    }
  }
  return names.length === 0 ? '' : JSON.stringify(names)
}

/**
 * A type of a user has another OID on each server, which clients look up at the coordinator. A
 * worker cannot fill a `serial` column that is smaller than `bigint`.
 */
function questionOf(key: string): string {
  const hex = Buffer.from(key).toString('hex')
  return `SELECT pg_catalog.bool_and(CASE WHEN used ->> 0 = 'builtin' THEN
    (SELECT pg_catalog.bool_and(oid < 16384) IS TRUE FROM (
      SELECT oid FROM pg_catalog.pg_proc WHERE proname = (used ->> 1)::name UNION ALL
      SELECT oid FROM pg_catalog.pg_type WHERE typname = (used ->> 1)::name) named)
  ELSE EXISTS (
    SELECT FROM pg_catalog.pg_dist_partition JOIN pg_catalog.pg_class c ON c.oid = logicalrelid
      JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
    WHERE relname = pg_catalog.regexp_replace(used ->> 1, '^.*[.]', '')::name
      AND (used ->> 1 = nspname || '.' || relname OR used ->> 1 = relname AND pg_catalog.pg_table_is_visible(c.oid))
      AND NOT EXISTS (SELECT FROM pg_catalog.pg_attribute
        LEFT JOIN pg_catalog.pg_attrdef ON adrelid = attrelid AND adnum = attnum
        WHERE attrelid = c.oid AND (atttypid >= 16384 OR used ->> 0 = 'write' AND atttypid IN (21, 23)
          AND (attidentity <> '' OR adbin::text ~ ':consttype 2205 ')))
  ) END)
  FROM pg_catalog.json_array_elements(pg_catalog.convert_from(pg_catalog.decode(${sqlString(hex)}, 'hex'), 'UTF8')::json) used`
}
