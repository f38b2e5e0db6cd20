/**
 * Rewrites statements about `reedbase.…` in a client's messages, because its PostgreSQL server does
 * not know these settings. SHOW becomes a SELECT of the value, and a mistake becomes a statement
 * that raises the error, so that all responses stay in order. SET is unchanged: servers accept any
 * name with a dot.
 */
import {
  setsAfter,
  unreadAfter,
  withPlainValues,
} from '../../postgres-protocol/settings/after-calls.ts'
import { AFTER, MESH_PREFIX } from '../../postgres-protocol/settings/mesh-settings.ts'
import type { SessionSettings } from '../../postgres-protocol/settings/session-settings.ts'
import { SettingError } from '../../postgres-protocol/settings/setting-error.ts'
import { readSettingStatement } from '../../postgres-protocol/settings/setting-statement.ts'
import { parameterAt } from '../../postgres-protocol/wire/message-fields.ts'
import { sqlString } from '../../sql/quoting.ts'
import { withoutComments } from '../../sql/statements.ts'
import { quote } from '../state/session-state.ts'

const STATEMENT = /^\s*(?:set|show|reset)\s+(?:session\s+|local\s+)?reedbase\./i
const RESET = /^\s*(?:reset|discard)\s+all\b/i
const CALL = /^\s*select\s+(?:pg_catalog\.)?set_config\s*\(/i
const SHOWN = /^ SELECT E'[^']*'::pg_catalog\.text AS "(reedbase\.\w+)"(?=;|$)/

/**
 * Applies one statement about `reedbase.…`, and returns its text for the server; null for any other
 * statement. `bind` is the message with its parameters. `refuse` takes the error of a call that
 * sets a malformed position, which must not pass in silence.
 */
export function applyStatement(
  sql: string,
  settings: SessionSettings,
  bind?: Buffer,
  refuse?: (error: SettingError) => void,
): string | null {
  const words = withoutComments(sql, 'postgres')
  if (STATEMENT.test(words)) return applyCommand(sql, settings)
  if (CALL.test(words) || setsAfter(words))
    return applyCalls(words, settings, bind, refuse) ? sql : null
  if (!RESET.test(words)) return null
  settings.resetAll()
  return sql
}

/** Returns the present text for a SHOW that was rewritten when it was prepared; otherwise null. */
export function shownIn(prepared: string, settings: SessionSettings): string | null {
  const [shown, name] = SHOWN.exec(prepared) ?? []
  if (shown === undefined) return null
  return applyCommand(`SHOW ${name}`, settings) + prepared.slice(shown.length)
}

function applyCommand(sql: string, settings: SessionSettings): string {
  try {
    const answer = settings.handle(sql)
    const value = answer?.rows[0]?.[0]
    // SET and RESET have no rows.
    if (value === undefined || value === null) return sql
    return ` SELECT ${quote(value)}::pg_catalog.text AS "${answer?.columns[0]}"`
  } catch (error) {
    if (!(error instanceof SettingError)) throw error
    return raise(error)
  }
}

/** Returns false unless the query has nothing but calls with constants or parameters. */
function applyCalls(
  sql: string,
  settings: SessionSettings,
  bind?: Buffer,
  refuse?: (error: SettingError) => void,
): boolean {
  const withValues = sql.replace(/\$(\d+)(?:::\w+)?/g, (written, number: string) => {
    const value = bind && parameterAt(bind, Number(number) - 1)?.bytes.toString()
    if (value === undefined) return bind === undefined ? written : 'NULL'
    return sqlString(value === '\x01' ? 'true' : value)
  })
  const isAfter = setsAfter(withValues)
  const statement = readSettingStatement(isAfter ? withPlainValues(withValues) : withValues)
  if (statement?.kind !== 'select') {
    if (isAfter) refuse?.(unreadAfter())
    return false
  }
  for (const { name, value, isLocal } of statement.calls) {
    if (value === undefined || !name.toLowerCase().startsWith(MESH_PREFIX)) continue
    const error = setIfValid(settings, name, value ?? '', isLocal)
    if (error !== null && name.toLowerCase() === AFTER) refuse?.(error)
  }
  return true
}

/**
 * Takes the `reedbase.…` settings from the server, which also knows the effect of prepared
 * statements, of `set_config` and of a rollback.
 */
export function adoptMeshSettings(
  reported: ReadonlyMap<string, string>,
  settings: SessionSettings,
): void {
  const own = [...reported].filter(([name]) => name.startsWith(MESH_PREFIX))
  // At the server, RESET also leaves an empty value.
  const set = own.filter(([name, value]) => value !== '' || settings.isEmpty(name))
  settings.resetAll()
  for (const [name, value] of set) setIfValid(settings, name, value, false)
}

/** `set_config` accepts any name and value. SET has reported its own mistakes. */
function setIfValid(
  settings: SessionSettings,
  name: string,
  value: string,
  isLocal: boolean,
): SettingError | null {
  try {
    settings.set(name, value, isLocal)
    return null
  } catch (error) {
    if (!(error instanceof SettingError)) throw error
    return error
  }
}

/** Returns a statement that fails with this error. */
export function raise({ message, sqlState, hint = '' }: SettingError): string {
  const fields = `ERRCODE = ${quote(sqlState)}, MESSAGE = ${quote(message)}, HINT = ${quote(hint)}`
  return `DO $reedbase$BEGIN RAISE EXCEPTION USING ${fields}; END$reedbase$`
}
