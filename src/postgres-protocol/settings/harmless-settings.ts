/**
 * The settings that a read-only client may change. A test holds the list to `pg_settings`: it has
 * no setting that needs a superuser, since the node's role may be one.
 */

/** Settings that hold for every session of a read-only client, whatever it asks for. */
export const FIXED_SETTINGS: ReadonlyMap<string, string> = new Map([
  ['default_transaction_read_only', 'on'],
  // Otherwise the server would end a string at another quote than the node's parser.
  ['standard_conforming_strings', 'on'],
])

/** A `*` stands for any characters. Names with a dot belong to applications and extensions. */
const NAMES = `*.* role session_authorization seed
  application_name array_nulls backslash_quote bytea_output check_function_bodies client_*
  datestyle default_text_search_config escape_string_warning exit_on_error extra_float_digits
  gin_fuzzy_search_limit icu_validation_level intervalstyle lc_monetary lc_numeric lc_time
  quote_all_identifiers restrict_nonsystem_relation_kind row_security search_path timezone*
  transform_null_equals xmlbinary xmloption
  default_transaction_deferrable default_transaction_isolation transaction_deferrable
  transaction_isolation synchronous_commit default_tablespace default_table_access_method
  default_toast_compression default_with_oids
  idle_*session_timeout lock_timeout statement_timeout transaction_timeout tcp_*
  constraint_exclusion cpu_*_cost cursor_tuple_fraction default_statistics_target effective_*
  enable_* *_collapse_limit force_parallel_mode debug_parallel_query geqo* jit jit_*_cost
  jit_expressions jit_tuple_deforming max_parallel_workers max_parallel_workers_per_gather
  max_parallel_maintenance_workers min_parallel_* parallel_* plan_cache_mode *_page_cost
  recursive_worktable_factor stats_fetch_consistency synchronize_seqscans
  hash_mem_multiplier io_combine_limit maintenance_* temp_buffers temp_tablespaces work_mem
  debug_pretty_print debug_print_* log_parameter_max_length_on_error trace_sort`

/** Returns the pattern for a list of names between spaces, in which `*` stands for anything. */
export function patternOf(names: string): RegExp {
  const choices = names.trim().replaceAll('.', '\\.').replaceAll('*', '.*').split(/\s+/)
  // A name with a line break fails at once, and not after each `*` has tried every length.
  return new RegExp(`^(?=.*$)(?:${choices.join('|')})$`)
}

const HARMLESS = patternOf(NAMES)

export function isHarmlessSetting(name: string): boolean {
  return HARMLESS.test(name.toLowerCase())
}

/** Whether a value of `client_encoding` means UTF-8. */
export function isUtf8(encoding: string): boolean {
  return /^\W*(?:utf\W?8|unicode)\W*$/i.test(encoding)
}
