/**
 * Rewrites statements about `reedbase.…` in a client's messages, because its PostgreSQL server does
 * not know these settings. SHOW becomes a SELECT of the value, and a mistake becomes a statement
 * that raises the error, so that all responses stay in order. SET is unchanged: servers accept any
 * name with a dot.
 */
import { isMeshName } from '../../postgres-protocol/settings/mesh-names.ts'
import type { SessionSettings } from '../../postgres-protocol/settings/session-settings.ts'
import { SettingError } from '../../postgres-protocol/settings/setting-error.ts'
import {
  readMeshStatement,
  type SettingStatement,
  unreadAfter,
} from '../../postgres-protocol/settings/setting-statement.ts'
import { parameterAt } from '../../postgres-protocol/wire/message-fields.ts'
import { SqlLexer } from '../../sql/lexer.ts'
import { nameValue } from '../../sql/quoting.ts'
import { quote } from '../state/session-state.ts'

/** The text around the value in the SELECT that stands for a SHOW. */
const BEFORE_VALUE = ' SELECT '
const AFTER_VALUE = '::pg_catalog.text AS '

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
  try {
    const statement = readMeshStatement(sql, bind && ((index) => parameterText(bind, index)))
    if (statement === null) return null
    if (statement.kind === 'unread-after') {
      if (!statement.isLeftToServer) refuse?.(unreadAfter())
      return null
    }
    if (statement.kind !== 'select') return runCommand(statement, settings) ?? sql
    const refusal = settings.takeMeshCalls(statement.calls)
    if (refusal !== null) refuse?.(refusal)
    return statement.calls.some(({ value }) => value !== undefined) ? sql : null
  } catch (error) {
    if (!(error instanceof SettingError)) throw error
    return raise(error)
  }
}

/** Returns the present text for a SHOW that was rewritten when it was prepared; otherwise null. */
export function shownIn(prepared: string, settings: SessionSettings): string | null {
  if (!prepared.startsWith(`${BEFORE_VALUE}E'`)) return null
  const lexer = new SqlLexer(prepared, 'postgres')
  lexer.end = BEFORE_VALUE.length
  lexer.next()
  if (!prepared.startsWith(AFTER_VALUE, lexer.end)) return null
  lexer.end += AFTER_VALUE.length
  if (lexer.next() !== 'name' || !isMeshName(nameValue(lexer.text))) return null
  const rest = prepared.slice(lexer.end)
  if (rest !== '' && !rest.startsWith(';')) return null
  return `${applyStatement(`SHOW ${lexer.text}`, settings)}${rest}`
}

/** Returns the SELECT for a SHOW, and null for SET and RESET. @throws SettingError */
function runCommand(statement: SettingStatement, settings: SessionSettings): string | null {
  const answer = settings.run(statement)
  const value = answer?.rows[0]?.[0]
  if (value === undefined || value === null) return null
  return `${BEFORE_VALUE}${quote(value)}${AFTER_VALUE}"${answer?.columns[0]}"`
}

function parameterText(bind: Buffer, index: number): string | null {
  const text = parameterAt(bind, index)?.bytes.toString() ?? null
  // A boolean in binary format is one byte.
  return text === '\x01' ? 'true' : text
}

/**
 * Takes the `reedbase.…` settings from the server, which also knows the effect of prepared
 * statements, of `set_config` and of a rollback.
 */
export function adoptMeshSettings(
  reported: ReadonlyMap<string, string>,
  settings: SessionSettings,
): void {
  const own = [...reported].filter(([name]) => isMeshName(name))
  // At the server, RESET also leaves an empty value.
  const set = own.filter(([name, value]) => value !== '' || settings.isEmpty(name))
  settings.resetAll()
  for (const [name, value] of set) settings.setIfValid(name, value)
}

/** Returns a statement that fails with this error. */
export function raise({ message, sqlState, hint = '' }: SettingError): string {
  const fields = `ERRCODE = ${quote(sqlState)}, MESSAGE = ${quote(message)}, HINT = ${quote(hint)}`
  return `DO $reedbase$BEGIN RAISE EXCEPTION USING ${fields}; END$reedbase$`
}
