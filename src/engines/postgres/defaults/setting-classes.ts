/**
 * The settings whose server-wide default must be the primary's. All others stay each server's own.
 * A test walks `pg_settings`, and fails on a setting that nobody has classified.
 */

/**
 * - `answer`: it can change the answer to a read. Reads avoid a replica that cannot take the value.
 * - `behaviour`: it changes limits, notices or what a client is told. A replica takes the value if
 *   it can, and gets reads either way.
 * - `privileged`: it can change an answer, and a client's role may not set it.
 */
export type SettingClass = 'answer' | 'behaviour' | 'privileged'

export const READ_ONLY_DEFAULT = 'default_transaction_read_only'
const VARIABLE_CONFLICT = 'plpgsql.variable_conflict'

/** Settings of extensions with their defaults. A session lacks them until it loads the library. */
export const EXTENSION_DEFAULTS: ReadonlyMap<string, string> = new Map([
  ['pg_trgm.similarity_threshold', '0.3'],
  ['pg_trgm.word_similarity_threshold', '0.6'],
  ['pg_trgm.strict_word_similarity_threshold', '0.5'],
  ['hnsw.ef_search', '40'],
  ['hnsw.iterative_scan', 'off'],
  ['hnsw.max_scan_tuples', '20000'],
  ['ivfflat.probes', '1'],
  ['ivfflat.iterative_scan', 'off'],
  ['ivfflat.max_probes', '32768'],
  ['plpgsql.check_asserts', 'on'],
  [VARIABLE_CONFLICT, 'error'],
])

const NAMES: Readonly<Record<SettingClass, string>> = {
  answer: `array_nulls backslash_quote bytea_output client_encoding datestyle
    default_text_search_config extra_float_digits gin_fuzzy_search_limit intervalstyle lc_monetary
    lc_numeric lc_time quote_all_identifiers restrict_nonsystem_relation_kind row_security
    search_path standard_conforming_strings timezone timezone_abbreviations transform_null_equals
    xmlbinary xmloption ${[...EXTENSION_DEFAULTS.keys()].filter((name) => name !== VARIABLE_CONFLICT).join(' ')}`,
  behaviour: `client_min_messages default_transaction_deferrable default_transaction_isolation
    ${READ_ONLY_DEFAULT} escape_string_warning exit_on_error idle_in_transaction_session_timeout
    lock_timeout password_encryption scram_iterations statement_timeout transaction_timeout`,
  privileged: `lo_compat_privileges ${VARIABLE_CONFLICT}`,
}

/** By names in lower case. */
export const SETTING_CLASSES: ReadonlyMap<string, SettingClass> = new Map(
  (Object.keys(NAMES) as SettingClass[]).flatMap((kind) =>
    NAMES[kind].split(/\s+/).map((name) => [name, kind] as const),
  ),
)

/** A name with a dot belongs to an application, or to an extension that is not loaded. */
const CUSTOM = /^\w+(?:\.\w+)+$/
/** Common extensions whose settings only tune or observe a server. */
const OPERATING = /^(?:auto_explain|citus|cron|pg_prewarm|pg_stat_\w+|pgaudit|timescaledb)\./

/** Returns null for a setting of each server's own. */
export function classOf(name: string): SettingClass | null {
  return SETTING_CLASSES.get(name) ?? (CUSTOM.test(name) && !OPERATING.test(name) ? 'answer' : null)
}
