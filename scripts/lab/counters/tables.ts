/**
 * The tables of the counters lab. A counter `x` has a column `x_ids` beside it, to which each
 * change appends its id in the same statement. So the data says which changes it has kept.
 */

export const ROWS = 300

/** `guarded` is changed only under an advisory lock. `list` is a counter whose ids are a list. */
export const SCHEMA = `
  CREATE TABLE counters (
    k INTEGER PRIMARY KEY, a INTEGER DEFAULT 0, a_ids VARCHAR DEFAULT '', b INTEGER DEFAULT 0,
    b_ids VARCHAR DEFAULT '', list INTEGER DEFAULT 0, list_ids INTEGER[] DEFAULT []);
  CREATE TABLE accounts (k INTEGER PRIMARY KEY, a INTEGER DEFAULT 0, a_ids VARCHAR DEFAULT '');
  CREATE TABLE guarded (k INTEGER PRIMARY KEY, a INTEGER DEFAULT 0, a_ids VARCHAR DEFAULT '');
  INSERT INTO counters (k) FROM range(${ROWS});
  INSERT INTO accounts (k) FROM range(${ROWS});
  INSERT INTO guarded (k) FROM range(${ROWS})`

/** Returns one `Counter` a row. */
export const COUNTERS_SQL = `
  SELECT 'counters.a ' || k AS name, a AS total, a_ids AS ids FROM counters UNION ALL
  SELECT 'counters.b ' || k, b, b_ids FROM counters UNION ALL
  SELECT 'counters.list ' || k, list, array_to_string(list_ids, ' ') FROM counters UNION ALL
  SELECT 'accounts.a ' || k, a, a_ids FROM accounts UNION ALL
  SELECT 'guarded.a ' || k, a, a_ids FROM guarded ORDER BY ALL`

export interface Counter {
  readonly name: string
  readonly total: number
  /** The ids of the changes, with spaces between them. */
  readonly ids: string | null
}

/** An amount that a change adds to one counter. */
export interface Addition {
  readonly table: 'counters' | 'accounts' | 'guarded'
  readonly column: 'a' | 'b' | 'list'
  readonly key: number
  readonly amount: number
}

export function counterOf({ table, column, key }: Addition): string {
  return `${table}.${column} ${key}`
}
