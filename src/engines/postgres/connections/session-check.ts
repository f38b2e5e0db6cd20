/** The settings that a node sends as startup options, and the checks of a new session. */
import pg from 'pg'
import type { ConnectionParameters } from '../target/connection-uri.ts'
import { serverRefusal } from '../target/login-rules.ts'
import type { SessionAttributes } from '../target/parameter-names.ts'

/** Runs a query on the new session, and returns its rows as text. */
export type Ask = (
  text: string,
  values?: string[],
) => Promise<ReadonlyArray<ReadonlyArray<string | null>>>

/** Formats in which the node reads values. They are startup options, so that RESET keeps them. */
const FORMATS = { IntervalStyle: 'postgres', bytea_output: 'hex', extra_float_digits: '1' }
/** Settings of the server that a URL may change, as `pg` takes them. */
const TIMEOUTS = ['statement_timeout', 'lock_timeout', 'idle_in_transaction_session_timeout']
/** A setting in `options`: `-c name=value` or `--name=value`, where a backslash escapes a space. */
const SETTING = /(?:^|\s)(?:-c\s*|--)([^\s=]+)=((?:\\.|\S)*)/g

const ROLE_QUERY = `SELECT pg_catalog.pg_is_in_recovery(), pg_catalog.current_setting('transaction_read_only')`
/** A setting's category, and whether the node's startup options have reached the server. */
const SOURCE_QUERY = `SELECT (SELECT category FROM pg_catalog.pg_settings WHERE lower(name) = $1),
  (SELECT source = 'client' FROM pg_catalog.pg_settings WHERE name = 'bytea_output')`
/** Spells a value as the server does, such as 5s for 5000. The setting ends with the query. */
const SPELLING_QUERY = 'SELECT pg_catalog.set_config($1, $2, true)'
/** Categories of settings that neither restrict a session nor change its answers. */
const TUNING = /^(?:Query Tuning|Resource Usage \/ (?!Disk)|Reporting and Logging|Statistics)/

/** Lifts the timeout of a role for the rest of a simple query. */
export const NO_TIMEOUT = 'SET LOCAL statement_timeout = 0'
/** SQLSTATEs of a timeout or a late cancel request. */
export const INTERRUPTED: ReadonlySet<string | undefined> = new Set(['57014', '55P03'])
/** A timeout of a millisecond may also end the statement that lifts it. */
export const INTERRUPTIONS_MAX = 20
/** The OID of the session's user, as SQL that needs no right to `pg_roles`. */
export const SESSION_USER_OID = `pg_catalog.to_regrole(pg_catalog.quote_ident(session_user))::pg_catalog.oid`

/** Whether a session has the node's formats and encoding. */
export const HAS_FORMATS = [
  ...Object.entries({ ...FORMATS, client_encoding: 'UTF8' }).map(
    ([name, value]) => `pg_catalog.current_setting('${name}') = '${value}'`,
  ),
  `pg_catalog.current_setting('DateStyle') LIKE 'ISO%'`,
].join(' AND ')

/** Whether the node sets this for its own queries. The name is in lower case. */
export function isFormat(name: string): boolean {
  return [...Object.keys(FORMATS), 'DateStyle', 'client_encoding'].some(
    (format) => format.toLowerCase() === name,
  )
}

/** Returns the order of day, month and year in a value of DateStyle. */
export function dateOrderIn(dateStyle: string | null | undefined): string | null {
  return /MDY|DMY|YMD/.exec(dateStyle ?? '')?.[0] ?? null
}

export function startupOptions(parameters: ConnectionParameters, hasFormats = true): string {
  const formats = hasFormats ? Object.entries(FORMATS) : []
  const own = [...TIMEOUTS.map((name) => [name, parameters[name]]), ...formats]
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `-c ${name}=${value}`)
  return [parameters['options'] ?? '', ...own].join(' ').trim()
}

/**
 * Checks that the settings of the startup options hold, since a proxy may refuse or drop them. SET
 * is no substitute: a proxy may run each transaction in another session. Returns the differences
 * that the node can serve with: tuning, and its own formats.
 * @throws MeshError ERR_NOT_SERVING
 */
export async function checkSettings(ask: Ask, parameters: ConnectionParameters): Promise<string[]> {
  const wanted = new Map<string, string>()
  for (const [, name = '', value = ''] of startupOptions(parameters).matchAll(SETTING))
    wanted.set(name.toLowerCase().replaceAll('-', '_'), value.replaceAll(/\\(.)/g, '$1'))
  const names = [...wanted.keys()]
  const columns = names.map((_, index) => `pg_catalog.current_setting($${index + 1}, true)`)
  const [shown = []] = await ask(`SELECT ${columns.join(', ')}`, names)
  const differences: string[] = []
  for (const [index, [name, value]] of [...wanted].entries()) {
    const actual = shown[index] ?? null
    // Every positive extra_float_digits gives exact numbers.
    if (actual === value || (name === 'extra_float_digits' && Number(actual) > 0)) continue
    const [[category, haveArrived] = []] = await ask(SOURCE_QUERY, [name])
    if (haveArrived === 't') return []
    if (actual !== null && (await isSameValue(ask, name, value, actual))) continue
    const difference = `${name} is ${actual ?? 'not set'} instead of ${value}`
    const isOwn = Object.keys(FORMATS).some((format) => format.toLowerCase() === name)
    if (!isOwn && !TUNING.test(category ?? ''))
      throw serverRefusal(
        `the startup options do not reach the server, where ${difference}`,
        `Set ${name} for the node's role with ALTER ROLE, or leave it out of the URL. Or connect without the proxy.`,
      )
    differences.push(difference)
  }
  return differences
}

async function isSameValue(ask: Ask, name: string, value: string, shown: string): Promise<boolean> {
  try {
    const spelt = (await ask(SPELLING_QUERY, [name, value]))[0]?.[0]
    // ALTER ROLE puts a space after each comma of a list.
    return spelt?.replaceAll(', ', ',') === shown.replaceAll(', ', ',')
  } catch (error) {
    // The value is invalid, or the role may not set it.
    if (error instanceof pg.DatabaseError) return false
    throw error
  }
}

/** Checks `target_session_attrs`. @throws Error */
export async function checkRole(ask: Ask, wanted: SessionAttributes): Promise<void> {
  if (wanted === 'any' || wanted === 'prefer-standby') return
  const [[recovering, readOnly] = []] = await ask(ROLE_QUERY)
  const isStandby = recovering === 't'
  const isReadOnly = isStandby || readOnly === 'on'
  const fits = {
    primary: !isStandby,
    standby: isStandby,
    'read-write': !isReadOnly,
    'read-only': isReadOnly,
  }
  if (!fits[wanted]) throw new Error(`the server is not ${wanted}`)
}
