/**
 * Reads a server's defaults in a login of its own. The watch cannot do that: its session has the
 * node's formats, and may be in another database.
 */
import { background } from '../../../base/background.ts'
import type { ConnectionTarget } from '../connections/connection-target.ts'
import { MeshClient, sessionConfig } from '../connections/mesh-client.ts'
import { cut } from '../connections/query-run.ts'
import { SESSION_USER_OID } from '../connections/session-check.ts'
import type { Defaults, LoginDefaults } from './differences.ts'
import { classOf, EXTENSION_DEFAULTS, SETTING_CLASSES } from './setting-classes.ts'

export interface LoginReading extends LoginDefaults {
  /** No pooler stands before the server, so that a login's parameters hold for its session. */
  readonly isDirect: boolean
  /** The server's name for the database. */
  readonly database: string
  /** Settings of libraries that are not loaded. Once one is, it may refuse a login's value. */
  readonly unloaded: ReadonlySet<string>
}

/** Returns the names that `ALTER ROLE` and `ALTER DATABASE` have set. Both arguments are SQL. */
export function roleSettingsQuery(roleOid: string, database: string): string {
  return `SELECT pg_catalog.lower(pg_catalog.split_part(entry, '=', 1))
    FROM pg_catalog.pg_db_role_setting, pg_catalog.unnest(setconfig) AS entry
    WHERE setrole IN (0, ${roleOid})
      AND setdatabase IN (0, (SELECT oid FROM pg_catalog.pg_database WHERE datname = ${database}))`
}

const SESSION_QUERY = `SELECT pg_catalog.pg_backend_pid(),
  pg_catalog.has_table_privilege('pg_catalog.pg_file_settings', 'select')
    AND pg_catalog.has_function_privilege('pg_catalog.pg_show_all_file_settings()', 'execute'),
  ${inHex('pg_catalog.current_database()')}`
/** Only the configuration files list an application's settings, such as `app.region`. */
const CUSTOM_NAMES_QUERY = `SELECT pg_catalog.lower(name) FROM pg_catalog.pg_file_settings
  WHERE name LIKE '%.%' EXCEPT SELECT pg_catalog.lower(name) FROM pg_catalog.pg_settings`
const VALUES_QUERY = `SELECT asked.name,
    ${inHex('COALESCE(listed.setting, pg_catalog.current_setting(asked.name, true))')},
    listed.source = 'client'
      OR asked.name IN (${roleSettingsQuery(SESSION_USER_OID, 'pg_catalog.current_database()')}),
    asked.name LIKE '%.%' AND listed.context <> 'user',
    listed.name IS NULL AND pg_catalog.split_part(asked.name, '.', 1) IN (
      SELECT extname::pg_catalog.text FROM pg_catalog.pg_extension)
  FROM pg_catalog.unnest($1::pg_catalog.text[]) AS asked (name)
  LEFT JOIN pg_catalog.pg_settings AS listed ON pg_catalog.lower(listed.name) = asked.name`

/** The session has the server's encoding, of which the client can read only ASCII. */
function inHex(text: string): string {
  return `pg_catalog.encode(pg_catalog.convert_to(${text}, 'UTF8'), 'hex')`
}

export interface LoginQuestion {
  /** Settings to read besides the classified ones. */
  readonly names: readonly string[]
  /** Whether to add the settings of the configuration files, if the role may see those. */
  readonly withFiles?: boolean
  /** Parameters for the login. */
  readonly carried?: Defaults
}

/** @throws the server's or the network's error */
export async function readLogin(
  target: ConnectionTarget,
  { names, withFiles, carried }: LoginQuestion,
  signal: AbortSignal,
): Promise<LoginReading> {
  signal.throwIfAborted()
  const config = sessionConfig(target)
  const client = new MeshClient({ ...config, ...(carried && { carried }) })
  const end = (): void => cut(client)
  // The running query gets the error, too.
  client.on('error', () => undefined)
  signal.addEventListener('abort', end)
  try {
    await client.connect()
    const [[pid, seesFiles, database] = []] = await client.ask(SESSION_QUERY)
    const inFiles =
      withFiles === true && seesFiles === 't' ? await client.ask(CUSTOM_NAMES_QUERY) : []
    const asked = new Set([...SETTING_CLASSES.keys(), ...names, ...inFiles.flat()])
    const list = [...asked].filter((name) => name !== null && classOf(name) !== null)
    const [values, hidden] = [new Map(EXTENSION_DEFAULTS), new Set<string>()]
    const unloaded = new Set<string>()
    const rows = await client.ask(VALUES_QUERY, [`{${list.join()}}`])
    for (const [name, value, isHidden, isAdministrative, isUnloaded] of rows) {
      if (typeof name !== 'string') continue
      if (typeof value === 'string') values.set(name, fromHex(value))
      // The server does not tell where the value of an application's setting comes from.
      if (isHidden === 't' || config.options?.toLowerCase().includes(`${name}=`)) hidden.add(name)
      if (SETTING_CLASSES.has(name)) continue
      if (isAdministrative === 't') hidden.add(name)
      if (isUnloaded === 't') unloaded.add(name)
    }
    await client.end()
    return {
      values,
      hidden,
      unloaded,
      isDirect: Number(pid) === client.processID,
      database: fromHex(database),
    }
  } catch (error) {
    background(client.end())
    end()
    throw error
  } finally {
    signal.removeEventListener('abort', end)
  }
}

function fromHex(text: string | null | undefined): string {
  return Buffer.from(text ?? '', 'hex').toString()
}
