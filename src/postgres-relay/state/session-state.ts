/**
 * Simple queries that read the state a session has left on its connection, and that apply the same
 * settings to another connection.
 */
import { SESSION_USER_OID } from '../../engines/postgres/connections/session-check.ts'
import { LASTVAL_SEQUENCE, READ_LASTVAL } from './last-value.ts'

export interface SessionState {
  /** The version of the database's stored code. */
  readonly version: string
  /** Settings by name that differ from those of the login. */
  readonly settings: ReadonlyMap<string, string>
  /** The settings to which some role or database gives a default. */
  readonly defaults: readonly string[]
  /** Prepared statements, except those of the command PREPARE. */
  readonly prepared: readonly string[]
  /** State that cannot move to another connection; null if there is none. */
  readonly pin: string | null
  /** The channels of LISTEN. */
  readonly channels: readonly string[]
  /** The result of `lastval()`; null if it has none on this connection. */
  readonly lastValue: string | null
}

const TIMEOUTS = ['lock_timeout', 'statement_timeout']
/** Switches the timeouts off for the rest of a query, and saves their values in local settings. */
export const LIFT_TIMEOUTS = `SELECT ${TIMEOUTS.map(
  (name) =>
    `CASE WHEN pg_catalog.set_config('reedbase_relay.${name}', pg_catalog.current_setting('${name}'), true) <> '0' THEN pg_catalog.set_config('${name}', '0', true) END`,
).join(', ')}`
/**
 * The settings after `LIFT_TIMEOUTS`, as they were before. A lifted timeout counts as the session's
 * own if it differs from the login's. All its units are also those of an interval.
 */
const SETTINGS_BEFORE_LIFT = `SELECT name, COALESCE(saved, setting) AS setting, CASE WHEN saved = reset_val THEN 'default' ELSE source END AS source, context FROM pg_catalog.pg_settings, LATERAL (SELECT CASE WHEN name IN ('${TIMEOUTS.join("', '")}') THEN (1000 * pg_catalog.date_part('epoch', NULLIF(pg_catalog.current_setting(pg_catalog.concat('reedbase_relay.', name)), '0')::pg_catalog.interval))::pg_catalog.int8::pg_catalog.text END) AS lifted (saved)`
const SETTINGS = 'SELECT name, setting, source, context FROM pg_catalog.pg_settings'

/** Whether the login's own user may change the listed setting. Rights to one exist since 15. */
const maySet = (serverVersion: number): string =>
  `(SELECT ${serverVersion >= 15 ? "pg_catalog.has_parameter_privilege(usesysid, listed.name, 'SET')" : '(SELECT rolsuper FROM pg_catalog.pg_roles WHERE oid = usesysid)'} FROM pg_catalog.pg_stat_get_activity(pg_catalog.pg_backend_pid()))`

/** State that pins a session to its connection. The first match is reported. */
const pinsAt = (serverVersion: number): Readonly<Record<string, string>> => ({
  'a temporary table': `EXISTS (SELECT FROM pg_catalog.pg_depend WHERE refclassid = 'pg_catalog.pg_namespace'::pg_catalog.regclass AND refobjid = pg_catalog.pg_my_temp_schema() AND objid IS DISTINCT FROM pg_catalog.to_regclass('${LASTVAL_SEQUENCE}'))`,
  'an advisory lock': `EXISTS (SELECT FROM pg_catalog.pg_locks WHERE locktype = 'advisory' AND pid = pg_catalog.pg_backend_pid())`,
  'a cursor WITH HOLD': `EXISTS (SELECT FROM pg_catalog.pg_cursors WHERE is_holdable)`,
  // The right may be that of a role or a function. No connection with temporary tables takes
  // `temp_buffers`.
  'a setting that another connection may refuse': `EXISTS (SELECT FROM listed WHERE source = 'session' AND (name = 'temp_buffers' OR context <> 'user' AND NOT ${maySet(serverVersion)}))`,
  PREPARE: `EXISTS (SELECT FROM pg_catalog.pg_prepared_statements WHERE from_sql)`,
})

/**
 * Returns the query for a session's state. `settingNames` lists settings of extensions and
 * applications, which `pg_settings` leaves out. `version` is an expression. With `liftsTimeouts`,
 * the query must follow `LIFT_TIMEOUTS`. With `lacksPlpgsql`, it leaves `lastval()` out.
 */
export function stateQuery(
  settingNames: Iterable<string>,
  version: string,
  serverVersion: number,
  { liftsTimeouts = false, lacksPlpgsql = false } = {},
): string {
  const pins = Object.entries(pinsAt(serverVersion)).map(
    ([name, test]) => `CASE WHEN ${test} THEN '${name}' END`,
  )
  return `${lacksPlpgsql ? '' : `${READ_LASTVAL}; `}WITH listed AS MATERIALIZED (${liftsTimeouts ? SETTINGS_BEFORE_LIFT : SETTINGS}) SELECT ${hexJson(`
'version', ${version},
'settings', (SELECT pg_catalog.json_object_agg(name, setting) FROM (
SELECT name, setting FROM listed WHERE source = 'session' AND name NOT IN ('transaction_isolation', 'transaction_read_only', 'transaction_deferrable')
UNION ALL SELECT name, pg_catalog.current_setting(name, true) FROM pg_catalog.unnest(${textArray(settingNames)}) AS named (name) WHERE pg_catalog.current_setting(name, true) IS NOT NULL AND name NOT IN (SELECT pg_catalog.lower(name) FROM listed) AND name NOT IN ('role', 'session_authorization', 'seed')
UNION ALL SELECT 'session_authorization', session_user::pg_catalog.text FROM pg_catalog.pg_stat_get_activity(pg_catalog.pg_backend_pid()) AS own WHERE own.usesysid <> ${SESSION_USER_OID}
UNION ALL SELECT 'role', pg_catalog.current_setting('role')
) AS set (name, setting)),
'defaults', (SELECT pg_catalog.json_agg(DISTINCT pg_catalog.lower(pg_catalog.split_part(entry, '=', 1))) FROM pg_catalog.pg_db_role_setting, pg_catalog.unnest(setconfig) AS entry),
'prepared', (SELECT pg_catalog.json_agg(pg_catalog.encode(pg_catalog.convert_to(name, pg_catalog.pg_client_encoding()), 'hex')) FROM pg_catalog.pg_prepared_statements WHERE NOT from_sql),
'channels', (SELECT pg_catalog.json_agg(name) FROM pg_catalog.pg_listening_channels() AS name),
'lastValue', NULLIF(pg_catalog.current_setting('reedbase_relay.lastval', true), ''),
'pin', COALESCE(${pins.join(', ')})`)}`
}

/** Builds an object of the fields in hexadecimal, which no encoding of the client changes. */
export function hexJson(fields: string): string {
  return `pg_catalog.encode(pg_catalog.convert_to(pg_catalog.json_build_object(${fields})::pg_catalog.text, 'UTF8'), 'hex')`
}

export function readHexJson(value: string): unknown {
  return JSON.parse(Buffer.from(value, 'hex').toString())
}

export function textArray(texts: Iterable<string>): string {
  return `ARRAY[${[...texts].map(quote).join()}]::pg_catalog.text[]`
}

/** Parses the single value that `stateQuery` returns. */
export function readState(value: string): SessionState {
  const read = readHexJson(value) as {
    readonly version: string
    readonly settings: Readonly<Record<string, string>> | null
    readonly defaults: readonly string[] | null
    readonly prepared: readonly string[] | null
    readonly channels: readonly string[] | null
    readonly pin: string | null
    readonly lastValue: string | null
  }
  return {
    version: read.version,
    settings: new Map(Object.entries(read.settings ?? {})),
    defaults: read.defaults ?? [],
    prepared: (read.prepared ?? []).map((name) => Buffer.from(name, 'hex').toString('latin1')),
    channels: read.channels ?? [],
    pin: read.pin,
    lastValue: read.lastValue,
  }
}

/** The role comes after settings that need the login's rights. Timeouts must not end the others. */
const LAST = ['session_authorization', 'role', ...TIMEOUTS]

/** Settings that drivers send, and that need no right. */
export const COMMON_SETTINGS =
  /^(?:application_name|client_encoding|datestyle|timezone|extra_float_digits)$/i

/** Returns the query that applies the settings: equal for equal settings, empty for none. */
export function settingsQuery(settings: ReadonlyMap<string, string>): string {
  return inOrder(settings)
    .map(([name, value]) => configStatement(name, value))
    .join('; ')
}

export function inOrder(settings: ReadonlyMap<string, string>): Array<[string, string]> {
  return [...settings].sort(([a], [b]) => LAST.indexOf(a) - LAST.indexOf(b) || (a < b ? -1 : 1))
}

export function configStatement(name: string, value: string): string {
  return `SELECT pg_catalog.set_config(${quote(name)}, ${quote(value)}, false)`
}

/** Returns a connection to the settings of its login. */
export const RESET_QUERY = 'SET SESSION AUTHORIZATION DEFAULT; RESET ALL'

/** Writes a literal of ASCII characters, which means the same in every encoding. */
export function quote(text: string): string {
  const escaped = text.replace(/[^ !#-&(-[\]-~]/gu, (character) => {
    const code = character.codePointAt(0) as number
    return code > 0xffff
      ? `\\U${code.toString(16).padStart(8, '0')}`
      : `\\u${code.toString(16).padStart(4, '0')}`
  })
  return `E'${escaped}'`
}
