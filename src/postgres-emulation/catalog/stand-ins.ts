/**
 * Says of each function that the port answers in PostgreSQL's place whether its answer can be
 * trusted, and refuses or warns of the calls for which it cannot. A test fails on a function that
 * is missing.
 */
import { unsupported } from '../dialect/schema/draft.ts'
import { uncast } from '../dialect/setting-value.ts'
import type { Difference } from '../dialect/typed/context.ts'
import {
  constantText,
  type Fields,
  findAll,
  lastName,
  listOf,
  unwrap,
} from '../dialect/syntax/syntax-tree.ts'
import type { CatalogSession } from './types.ts'

/** Returns null for a call whose answer is right. It never depends on the values of parameters. */
type Check = (name: string, args: readonly unknown[], session: CatalogSession) => Difference | null

const NEEDS_SERVER = 'Use a PostgreSQL server if you need its value.'
const READING = /^(?:select|usage|connect|execute)$/i

const isRight: Check = () => null

/** Tools send such calls again and again, so a session is warned only once. */
function pretends(what: string, hint = NEEDS_SERVER): Check {
  return (name) => ({ isOnce: true, message: `${name}() ${what} here`, hint })
}

/** pgAdmin and pg_dump set these for each row of `pg_settings`, and no answer depends on them. */
const OF_TOOLS = /^(?:bytea_output hex| view, foreign-table)$/

const checkSetConfig: Check = (_name, args) => {
  const texts = args.slice(0, 2).map((each) => constantText(uncast(each)) ?? '')
  if (OF_TOOLS.test(texts.join(' '))) return null
  throw unsupported(
    'set_config() within a larger query, or with computed arguments,',
    'Send SELECT set_config(…) by itself, with constants or parameters, or use SET.',
  )
}

const checkCurrentSetting: Check = (_name, [setting]) => {
  if (constantText(uncast(setting)) !== null) return null
  throw unsupported(
    'current_setting() without a constant name here',
    'Write the name as a constant, or send SELECT current_setting($1) by itself.',
  )
}

const alwaysTrue = pretends('is always true', "Look up a user's rights with rdb users:list.")

/** A session that can write has each privilege, and any other has those to read. */
const checkPrivilege: Check = (name, args, session) => {
  const ownCount = name === 'has_column_privilege' ? 3 : 2
  const isOfOther = args.length > ownCount && namesOtherRole(args[0], session)
  const isHeld =
    READING.test(constantText(uncast(args.at(-1))) ?? '') ||
    session.setting?.('default_transaction_read_only') !== 'on'
  return isHeld && !isOfOther ? null : alwaysTrue(name, args, session)
}

const checkRole: Check = (name, args, session) =>
  args.slice(0, -1).some((role) => namesOtherRole(role, session))
    ? alwaysTrue(name, args, session)
    : null

const alwaysNull = pretends('is always null')

/** Tools ask about each of the user's functions in `pg_proc`, which lists none. */
const checkDefinition: Check = (name, args, session) =>
  unwrap(uncast(args[0]))[0] === 'ColumnRef' ? null : alwaysNull(name, args, session)

const GROUPS: ReadonlyArray<readonly [string, Check]> = [
  // These compute their answers from the catalogue, the session or their arguments.
  [
    `format_type pg_get_serial_sequence pg_get_userbyid pg_get_expr pg_get_constraintdef
    pg_get_viewdef pg_get_indexdef obj_description col_description pg_table_is_visible
    pg_type_is_visible pg_encoding_to_char pg_char_to_encoding getdatabaseencoding array_remove
    array_lower array_upper vector_text quote_literal pg_size_pretty _pg_expandarray to_regclass
    to_regtype to_regnamespace pg_get_keywords pg_advisory_unlock_all current_user session_user
    current_role user current_database current_catalog current_schema version`,
    isRight,
  ],
  // Sizes are the engine's estimates. No two servers have the same.
  ['pg_table_size pg_relation_size pg_total_relation_size pg_database_size', isRight],
  // The catalogue lists no such objects, or only built-in ones.
  [
    `pg_function_is_visible pg_operator_is_visible pg_opclass_is_visible pg_collation_is_visible
    pg_ts_config_is_visible pg_ts_dict_is_visible pg_ts_parser_is_visible pg_ts_template_is_visible
    pg_opfamily_is_visible pg_conversion_is_visible pg_statistics_obj_is_visible
    pg_relation_is_publishable pg_get_triggerdef pg_get_ruledef pg_get_partkeydef
    pg_get_statisticsobjdef pg_get_statisticsobjdef_columns pg_partition_ancestors
    pg_tablespace_location shobj_description`,
    isRight,
  ],
  // A session's writes reach the primary through any node.
  ['pg_is_in_recovery', isRight],
  ['set_config', checkSetConfig],
  ['current_setting', checkCurrentSetting],
  [
    `has_table_privilege has_any_column_privilege has_column_privilege has_schema_privilege
    has_database_privilege has_sequence_privilege has_function_privilege has_language_privilege
    has_tablespace_privilege has_type_privilege has_server_privilege has_parameter_privilege
    has_foreign_data_wrapper_privilege`,
    checkPrivilege,
  ],
  ['pg_has_role', checkRole],
  [
    `pg_get_functiondef pg_get_function_result pg_get_function_arguments pg_get_function_sqlbody
    pg_get_function_identity_arguments`,
    checkDefinition,
  ],
  [
    `pg_stat_get_numscans pg_describe_object pg_identify_object
    inet_server_addr inet_server_port inet_client_addr inet_client_port`,
    alwaysNull,
  ],
  ['pg_backend_pid pg_indexes_size', pretends('is always 0')],
  ['txid_current', pretends('does not identify a transaction')],
  ['pg_postmaster_start_time pg_conf_load_time', pretends('is the present time')],
  ['parse_ident', pretends('splits at each dot, and keeps capitals')],
]

export const STAND_INS: ReadonlyMap<string, Check> = new Map(
  GROUPS.flatMap(([names, check]) => names.split(/\s+/).map((name) => [name, check] as const)),
)

const CHECKED = [...STAND_INS].filter(([, check]) => check !== isRight).map(([name]) => name)
/** Escapes can spell any name. */
const MAY_CALL = new RegExp(`${CHECKED.join('|')}|u&"`, 'i')

/** A cheap test, without which `standInWarnings` finds nothing. */
export function mayCallStandIn(sql: string): boolean {
  return MAY_CALL.test(sql)
}

/** @throws SessionError for a call on which the answers about rows could depend */
export function standInWarnings(tree: unknown, session: CatalogSession): Difference[] {
  const warnings = findAll(tree, 'FuncCall').flatMap(({ funcname, args }: Fields) => {
    const name = lastName(funcname)
    return STAND_INS.get(name)?.(name, listOf(args), session) ?? []
  })
  return [...new Map(warnings.map((warning) => [warning.message, warning])).values()]
}

/** The catalogue's columns and `current_user` name only the session's own role. */
function namesOtherRole(node: unknown, { user }: CatalogSession): boolean {
  const role = uncast(node)
  return unwrap(role)[0] === 'ParamRef' || (constantText(role) ?? user) !== user
}
