/**
 * Finds the functions and stored code whose effect a read-only transaction does not stop: locks,
 * signals to other sessions, files, large objects, and changes of the transaction's own mode.
 */
import { patternOf } from '../../../postgres-protocol/settings/harmless-settings.ts'

/** Lists the functions of PostgreSQL and of common extensions that are safe without inspection. */
const FUNCTIONS = {
  /** Not volatile, and so common that they count as reads while the catalog is unavailable. */
  usual: patternOf(`count sum min max avg array_agg string_agg bool_and bool_or now lower upper
    length round abs substring generate_series row_number rank date_trunc extract to_char version
    current_setting repeat md5`),
  /** Volatile, but a statement that calls them is still a read. */
  reads: patternOf(`random random_normal gen_random_uuid uuidv4 uuidv7 clock_timestamp timeofday
    pg_sleep pg_sleep_for pg_sleep_until pg_is_in_recovery pg_last_wal_receive_lsn
    pg_last_wal_replay_lsn pg_last_xact_replay_timestamp pg_current_wal_lsn pg_blocking_pids
    pg_database_size pg_relation_size pg_table_size pg_indexes_size pg_total_relation_size
    pg_tablespace_size pg_partition_ancestors pg_partition_tree`),
  /** Harmless within stored code. A call of `set_config` is judged by the setting that it names. */
  reports: patternOf(`array_sample array_shuffle gen_random_* uuid_generate_* gen_salt set_config
    pgp_*_encrypt* pg_sleep* current_query currval lastval bthandler g*thandler ginhandler
    hashhandler brinhandler spghandler heap_tableam_handler bernoulli system system_rows system_time
    lo_get txid_status pg_xact_* pg_last_* pg_current_* pg_is_* pg_get_* pg_show_* pg_control_*
    pg_partition_* pg_*_size pg_*blocking_pids pg_*_actual_version pg_stat_get_* pg_stat_have_stats
    pg_stat_clear_snapshot pg_lock_status pg_prepared_xact pg_sequence_last_value
    pg_notification_queue_usage pg_jit_available pg_hba_file_rules pg_ident_file_mappings pg_ls_*dir
    pg_advisory_unlock* pg_stat_statements pg_stat_statements_info pg_buffercache_pages
    pg_buffercache_summary pgstattuple* pgstatindex pg_relpages pg_freespace citus_*_size`),
  /** These act, but a rollback undoes it. */
  undone: patternOf('pg_notify pg_advisory_xact_lock* pg_try_advisory_xact_lock*'),
} as const

/** Matches all other volatile functions of PostgreSQL, for use while its catalog is unavailable. */
const MAY_ACT = patternOf(`pg_* lo_* brin_* gin_* binary_upgrade_* query_to_* cursor_to_* currtid*
  plpgsql_* dsnowball_* ts_stat ts_rewrite loread lowrite nextval setval setseed amvalidate`)

/** Functions of extensions that run the SQL in their arguments, although they are not volatile. */
export const RUNS_SQL = /^(?:crosstab[234]?|connectby|xpath_table)$/

const COMMENT = /--.*|\/\*[^]*?(\*\/|$)/g
const COMMAND =
  /(?:^|[;'$]|\b(?:begin|then|else|loop))\s*(?:lock|notify|listen|load|reset|discard|copy|analy[sz]e|cluster|reindex|checkpoint)\b(?!\s*(?:[:=',]|$))/i
const FIXED_SETTING =
  /\bset(?:_config)?\b[^;,]{0,60}(?:_read_only|standard_conforming_strings|client_encoding)|\bread\s+write\b/i
const COMPUTED_SETTING = /\bset_config"?\s*(?:--|\/\*|\((?!\s*'[\w.]+'(?:::text)?\s*,))/i

export function isListedAs(row: keyof typeof FUNCTIONS, name: string): boolean {
  return FUNCTIONS[row].test(name)
}

/** Whether a call counts as a read without the catalog, although a user's schema may shadow it. */
export function isKnownRead(qualified: string): boolean {
  const name = qualified.replace(/^pg_catalog\./, '')
  return isListedAs('usual', name) || isListedAs('reads', name)
}

/** Whether a volatile function that is written in C only reports something. */
export function isHarmlessFunction(name: string): boolean {
  return isListedAs('reads', name) || isListedAs('reports', name)
}

/** Whether a function of this name may be one of PostgreSQL's that is not harmless. */
export function mayAct(name: string): boolean {
  return MAY_ACT.test(name) && !isHarmlessFunction(name)
}

/** Whether the body of a function shows such an effect, apart from the functions that it calls. */
export function showsEscape(code: string): boolean {
  // What looks like a comment may be part of a string, so both readings count.
  return [code, code.replace(COMMENT, blanked)].some(
    (text) => COMMAND.test(text) || FIXED_SETTING.test(text) || COMPUTED_SETTING.test(text),
  )
}

/** An opening that nothing closes is no comment, but line comments may follow it. */
function blanked(comment: string, closing?: string): string {
  return closing === '' ? comment.replace(/--.*/g, ' ') : ' '
}
