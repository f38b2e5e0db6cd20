/**
 * Reads the statements that ask for settings or change them: SET, RESET, SHOW, and SELECT of
 * nothing but `current_setting()` and `set_config()`, which drivers send by themselves.
 */
import { type Dialect, SqlLexer } from '../../sql/lexer.ts'
import { sqlIdentifier } from '../../sql/quoting.ts'
import { fold } from '../../sql/names.ts'
import { isMeshName, MESH_SPELLING } from './mesh-names.ts'
import {
  type ParameterText,
  SettingCalls,
  type SettingSelect,
  type UnreadAfter,
} from './setting-calls.ts'
import { invalidValue, SettingError } from './setting-error.ts'
import { SettingTokens } from './setting-tokens.ts'
import { offsetZone } from './value-forms.ts'

export type SettingStatement =
  | {
      readonly kind: 'set'
      readonly name: string
      /** The new value; null for the default. */
      readonly value: string | null
      readonly isLocal: boolean
    }
  /** SET … FROM CURRENT. */
  | { readonly kind: 'keep'; readonly name: string; readonly isLocal: boolean }
  /** A null name means all settings. */
  | { readonly kind: 'reset'; readonly name: string | null }
  | { readonly kind: 'show'; readonly name: string | null }
  /** SET SESSION CHARACTERISTICS or SET TRANSACTION, as the settings that it changes. */
  | {
      readonly kind: 'characteristics'
      readonly isLocal: boolean
      readonly values: ReadonlyMap<string, string>
    }
  | SettingSelect
  | UnreadAfter

/** Longer statements go to the engine unread, unless they may be about `reedbase.…`. */
const CHARACTERS_MAX = 10_000
/** Every settings statement matches this, so most other statements skip the lexer. */
const MAY_MATTER = /set|show|discard|u&"/i
const MAY_CALL = /set_config|current_setting|u&"/i
const COMMANDS: ReadonlySet<string> = new Set(['SET', 'RESET', 'SHOW'])
const QUERIES: ReadonlySet<string> = new Set(['SELECT', 'VALUES', 'WITH'])
const UNKNOWN: ParameterText = () => undefined

/**
 * Returns null for any other statement, and for a SHOW that only DuckDB knows.
 * @throws SettingError on a syntax error in SET or RESET
 */
export function readSettingStatement(
  sql: string,
  parameter: ParameterText = UNKNOWN,
): SettingStatement | null {
  const lexer = atFirstToken(sql, 'duckdb')
  if (lexer === null) return null
  const first = lexer.keyword
  if (COMMANDS.has(first)) return readCommand(first, new SettingTokens(lexer))
  return readQuery(sql, lexer, parameter)
}

/**
 * Reads a statement for a PostgreSQL server, which has the last word on all settings but
 * `reedbase.…`. So it returns null for a SET, RESET or SHOW of another name. DISCARD ALL counts as
 * RESET ALL.
 * @throws SettingError on a syntax error in SET or RESET
 */
export function readMeshStatement(
  sql: string,
  parameter: ParameterText = UNKNOWN,
): SettingStatement | null {
  const lexer = atFirstToken(sql, 'postgres')
  if (lexer === null) return null
  const first = lexer.keyword
  if (!COMMANDS.has(first) && first !== 'DISCARD') return readQuery(sql, lexer, parameter)
  const tokens = new SettingTokens(lexer)
  if ((first === 'RESET' || first === 'DISCARD') && tokens.isWord(0, 'all'))
    return { kind: 'reset', name: null }
  return first !== 'DISCARD' && namesMeshSetting(tokens) ? readCommand(first, tokens) : null
}

export function unreadAfter(): SettingError {
  return new SettingError(
    '0A000',
    'the node cannot read the value of reedbase.after from this query',
    "Send SELECT set_config('reedbase.after', $1, true) by itself.",
  )
}

/** Returns null for a text that is not worth reading. */
function atFirstToken(sql: string, dialect: Dialect): SqlLexer | null {
  if (!(sql.length > CHARACTERS_MAX ? MESH_SPELLING : MAY_MATTER).test(sql)) return null
  const lexer = new SqlLexer(sql, dialect)
  lexer.next()
  return lexer
}

function readQuery(
  sql: string,
  lexer: SqlLexer,
  parameter: ParameterText,
): SettingStatement | null {
  const first = lexer.keyword
  if (!QUERIES.has(first) || !MAY_CALL.test(sql)) return null
  const calls = new SettingCalls(new SettingTokens(lexer), parameter)
  const select = first === 'SELECT' ? calls.readSelect() : null
  return select ?? calls.findAfter()
}

/** Looks at the name of a command, and takes no token. */
function namesMeshSetting(reader: SettingTokens): boolean {
  if (!reader.takeWord('local')) reader.takeWord('session')
  const start = reader.take()
  const isName = start?.kind === 'word' || start?.kind === 'name'
  const isMesh = isName && isMeshName(start.text + (reader.takeMark('.') ? '.' : ''))
  reader.at = 0
  return isMesh
}

function readCommand(first: string, reader: SettingTokens): SettingStatement | null {
  if (first === 'SET') return readSet(reader)
  const name = reader.takeWord('all') ? null : readName(reader)
  if (reader.isAtEnd) return { kind: first === 'RESET' ? 'reset' : 'show', name }
  if (first === 'RESET') throw reader.mistake()
  return null
}

function readSet(reader: SettingTokens): SettingStatement {
  if (reader.takeWords('session', 'characteristics', 'as', 'transaction'))
    return { kind: 'characteristics', isLocal: false, values: readModes(reader) }
  if (reader.takeWord('transaction'))
    return { kind: 'characteristics', isLocal: true, values: readModes(reader) }
  const isLocal = reader.takeWord('local')
  if (!isLocal && !reader.isWord(1, 'authorization')) reader.takeWord('session')
  if (reader.takeWords('time', 'zone', 'interval'))
    return { kind: 'set', name: 'TimeZone', value: readOffset(reader), isLocal }
  if (reader.takeWords('time', 'zone'))
    return { kind: 'set', name: 'TimeZone', value: readValue(reader, 'local'), isLocal }
  if (reader.takeWord('names'))
    return { kind: 'set', name: 'client_encoding', value: readValue(reader), isLocal }
  if (reader.takeWord('role'))
    return { kind: 'set', name: 'role', value: readValue(reader), isLocal }
  const isSchema = reader.takeWord('schema')
  const name = isSchema ? 'search_path' : readName(reader)
  if (isMeshName(name)) return readMeshSet(reader, name, isLocal)
  if (
    !isSchema &&
    name !== 'session_authorization' &&
    !reader.takeMark('=') &&
    !reader.takeWord('to')
  )
    throw reader.mistake()
  const isOfNames = fold(name) === 'search_path'
  return { kind: 'set', name, value: readValue(reader, 'default', isOfNames), isLocal }
}

/** Reads what follows the name. Double quotes are no part of the value, since it is no list. */
function readMeshSet(reader: SettingTokens, name: string, isLocal: boolean): SettingStatement {
  if (reader.takeWords('from', 'current') && reader.isAtEnd) return { kind: 'keep', name, isLocal }
  if (!reader.takeMark('=') && !reader.takeWord('to')) throw reader.mistake()
  const { at } = reader
  const first = reader.peek()
  const value = readValue(reader)
  const isName = first?.kind === 'name' && reader.at === at + 1
  return { kind: 'set', name, value: isName ? first.text : value, isLocal }
}

/** Reads `'+05:30' HOUR TO MINUTE` or `'2' HOUR`, and returns the zone in POSIX's form. */
function readOffset(reader: SettingTokens): string {
  const text = reader.take()?.text ?? ''
  const isHours = reader.takeWord('hour')
  const hasMinutes = !isHours || reader.takeWords('to', 'minute')
  if (!reader.isAtEnd) throw reader.mistake()
  const [, sign, hours, minutes, unit] =
    /^\s*([+-]?)(\d+)(?::(\d\d)(?::00)?|\s*(hours?))?\s*$/i.exec(text) ?? []
  if (hours === undefined || (hasMinutes && (minutes ?? unit) === undefined))
    throw invalidValue('TimeZone', text, "Write the offset as in INTERVAL '+05:30'.")
  const seconds = 3_600 * Number(hours) + (hasMinutes ? 60 * Number(minutes ?? 0) : 0)
  return offsetZone(sign === '-' ? -seconds : seconds)
}

/**
 * Reads a value, or null for DEFAULT. `more` is another keyword that means the default. In a list
 * of names, each string is one name.
 */
function readValue(reader: SettingTokens, more = 'default', isOfNames = false): string | null {
  if (reader.takeWord('default') || reader.takeWord(more)) {
    if (reader.isAtEnd) return null
    throw reader.mistake()
  }
  const values: string[] = []
  do {
    const token = reader.take()
    if (token === undefined || token.kind === 'mark' || token.kind === 'parameter')
      throw reader.mistake()
    const isName = token.kind === 'name' || (isOfNames && token.kind === 'text')
    values.push(isName ? quoteName(token.text) : token.text)
  } while (reader.takeMark(','))
  if (!reader.isAtEnd) throw reader.mistake()
  return values.join(', ')
}

function quoteName(name: string): string {
  return /^[a-z_][a-z0-9_]*$/.test(name) ? name : sqlIdentifier(name)
}

const SPELLED: ReadonlyArray<readonly [words: readonly string[], name: string]> = [
  [['time', 'zone'], 'TimeZone'],
  [['transaction', 'isolation', 'level'], 'transaction_isolation'],
  [['session', 'authorization'], 'session_authorization'],
]

/** Reads a setting's name. Names of programs and extensions contain dots. */
function readName(reader: SettingTokens): string {
  for (const [words, name] of SPELLED) if (reader.takeWords(...words)) return name
  const parts: string[] = []
  do {
    const token = reader.take()
    if (token?.kind !== 'word' && token?.kind !== 'name') throw reader.mistake()
    parts.push(token.kind === 'word' ? fold(token.text) : token.text)
  } while (reader.takeMark('.'))
  return parts.join('.')
}

function readModes(reader: SettingTokens): ReadonlyMap<string, string> {
  const values = new Map<string, string>()
  while (!reader.isAtEnd) {
    if (reader.takeWords('read', 'only')) values.set('read_only', 'on')
    else if (reader.takeWords('read', 'write')) values.set('read_only', 'off')
    else if (reader.takeWords('not', 'deferrable')) values.set('deferrable', 'off')
    else if (reader.takeWord('deferrable')) values.set('deferrable', 'on')
    else if (reader.takeWords('isolation', 'level')) values.set('isolation', readLevel(reader))
    else throw reader.mistake()
    reader.takeMark(',')
  }
  return values
}

function readLevel(reader: SettingTokens): string {
  for (const level of ['read uncommitted', 'read committed', 'repeatable read', 'serializable'])
    if (reader.takeWords(...level.split(' '))) return level
  throw reader.mistake()
}
