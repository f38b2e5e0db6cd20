/**
 * The functions and views of PostgreSQL itself whose answer depends on the server that gives it.
 * All other stable functions may run on any copy. test/integration/engines/postgres/
 * server-functions.long.test.ts lists those, and fails on a function that is in neither list.
 */

/** Matches the names, also with their schema. `*` stands for the rest of a name. */
function builtIn(names: string, schemas = 'pg_catalog'): RegExp {
  const choices = names.trim().replaceAll('*', '\\w*').split(/\s+/).join('|')
  return new RegExp(`^(?:(?:${schemas})\\.)?(?:${choices})$`)
}

/**
 * Functions that only the primary answers rightly. A replica knows of a transaction only what it
 * has replayed, and its snapshots list no open one.
 */
const PRIMARY_FUNCTION = builtIn(`
  pg_current_snapshot pg_current_xact_id pg_current_xact_id_if_assigned pg_xact_status mxid_age
  txid_current_snapshot txid_current txid_current_if_assigned txid_status pg_current_wal_lsn`)
const AGE = builtIn('mxid_age')
const CATALOG = builtIn('pg_*', 'pg_catalog|public')
/** A replica shows this view otherwise, without an error. */
const PRIMARY_VIEW = builtIn('pg_prepared_xacts')

/** Functions and views that describe one server's processes and settings, and read no data. */
const STATE_FUNCTION = builtIn(`
  pg_stat_get_* pg_last_wal_* pg_last_xact_* pg_is_in_recovery pg_backend_pid pg_blocking_pids
  pg_postmaster_start_time pg_conf_load_time pg_backup_start_time pg_get_replication_slots
  pg_show_all_settings pg_config pg_numa_available`)
const STATE_VIEW = builtIn(
  'pg_stat_* pg_statio_* pg_replication_* pg_locks pg_settings pg_file_settings pg_hba_file_rules pg_config',
  'pg_catalog|public',
)

/** Statistics with a row for each object of the catalog. A lagging replica lacks new ones. */
const LISTING_VIEW = builtIn(`
  pg_stat_all_* pg_stat_sys_* pg_stat_user_* pg_stat_xact_* pg_statio_*`)

/** The part of that state which only code for replicas, or for both roles, asks for. */
const RECOVERY = builtIn('pg_is_in_recovery pg_last_wal_* pg_last_xact_* pg_stat_wal_receiver')

/** Functions and views about one server's files. Unlogged tables are empty on replicas. */
const FILE_FUNCTION = builtIn(`
  pg_relation_size pg_table_size pg_indexes_size pg_total_relation_size pg_database_size
  pg_tablespace_* pg_available_extension* pg_extension_update_paths`)
const FILE_VIEW = builtIn('pg_available_extensions pg_available_extension_versions')

/** Functions that read the catalog, so that a lagging replica may miss a new object. */
const CATALOG_FUNCTION = builtIn(
  'to_reg* has_*_privilege pg_has_role obj_description col_description pg_get_*def',
)

/** Settings that show whether the server is a replica. */
export const ROLE_SETTING = /transaction_read_only|in_hot_standby/i

/** `age` takes a time or a transaction ID. These are the catalog's columns with an ID. */
const XID_COLUMNS = 'xmin|xmax|(?:rel|dat)frozenxid|backend_xid|(?:backend|catalog)_xmin'
export const XID_COLUMN = new RegExp(`^(?:${XID_COLUMNS})$`)
const XID_AGE = new RegExp(
  `\\bage"?\\s*\\(\\s*(?!\\s)(?:[\\w".]{1,200}\\.|[^(),]{1,200}::\\s*(?:pg_catalog\\.)?(?="?xid\\b))?"?(?:${XID_COLUMNS}|xid)"?\\s*\\)`,
  'i',
)

/** Returns the server that these views and functions need. */
export function serverFor(
  tables: readonly string[],
  functions: readonly string[],
  asksXidAge = false,
): 'any' | 'own' | 'primary' {
  if (tables.some((name) => PRIMARY_VIEW.test(name))) return 'primary'
  if (asksXidAge || functions.some(isPrimaryFunction))
    return monitorsServer(tables, functions) ? 'own' : 'primary'
  const isAboutServer =
    tables.some((name) => STATE_VIEW.test(name) || FILE_VIEW.test(name)) ||
    functions.some((name) => STATE_FUNCTION.test(name) || FILE_FUNCTION.test(name))
  return isAboutServer ? 'own' : 'any'
}

/**
 * Whether a statement's questions about transactions belong to a check of one server: it reads only
 * the catalog, and asks for that server's state too, or only for ages. Such a check often calls the
 * primary's functions only `CASE WHEN NOT pg_is_in_recovery()`.
 */
export function monitorsServer(tables: readonly string[], functions: readonly string[]): boolean {
  const asksState =
    tables.some((name) => STATE_VIEW.test(name)) ||
    functions.some((name) => STATE_FUNCTION.test(name))
  const asksOnlyAges =
    tables.length > 0 && functions.every((name) => !isPrimaryFunction(name) || AGE.test(name))
  return (asksState || asksOnlyAges) && tables.every((name) => CATALOG.test(name))
}

/**
 * What a built-in function or a relation adds to the questions of `monitorsServer`. `refusal` is
 * stored code that raises an error of its own.
 */
export type Subject = 'recovery' | 'state' | 'catalog' | 'age' | 'transactions' | 'data' | 'refusal'

export function subjectOfFunction(name: string): Subject | null {
  if (isPrimaryFunction(name)) return AGE.test(name) ? 'age' : 'transactions'
  if (STATE_FUNCTION.test(name)) return RECOVERY.test(name) ? 'recovery' : 'state'
  return FILE_FUNCTION.test(name) || CATALOG_FUNCTION.test(name) ? 'catalog' : null
}

export function subjectOfRelation(name: string): Subject {
  if (isOnlyState(name)) return RECOVERY.test(name) ? 'recovery' : 'state'
  return CATALOG.test(name) ? 'catalog' : 'data'
}

function isOnlyState(relation: string): boolean {
  return STATE_VIEW.test(relation) && !LISTING_VIEW.test(relation)
}

export function isPrimaryFunction(name: string): boolean {
  return PRIMARY_FUNCTION.test(name)
}

/** Whether a read shows only the server's own state. `isPlain` judges its other functions. */
export function showsOnlyState(
  tables: readonly string[],
  functions: readonly string[],
  isPlain: (name: string) => boolean,
): boolean {
  return (
    tables.every(isOnlyState) &&
    functions.every(
      (name) => STATE_FUNCTION.test(name) || (isPlain(name) && !FILE_FUNCTION.test(name)),
    )
  )
}

/** Whether the body of a function calls `age` with what is written as a transaction ID. */
export function showsXidAge(code: string): boolean {
  return XID_AGE.test(code)
}
