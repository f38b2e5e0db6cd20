/**
 * Reads the statements that ask for settings or change them: SET, RESET, SHOW, and SELECT of
 * nothing but `current_setting()` and `set_config()`, which drivers send by themselves.
 */
import { SqlLexer } from '../../sql/lexer.ts'
import { nameValue, stringValue, sqlIdentifier } from '../../sql/quoting.ts'
import { fold } from '../../sql/names.ts'
import { invalidValue, SettingError } from './setting-error.ts'
import { offsetZone } from './value-forms.ts'

export type SettingStatement =
  | {
      readonly kind: 'set'
      readonly name: string
      /** The new value; null for the default. */
      readonly value: string | null
      readonly isLocal: boolean
    }
  /** A null name means all settings. */
  | { readonly kind: 'reset'; readonly name: string | null }
  | { readonly kind: 'show'; readonly name: string | null }
  /** SET SESSION CHARACTERISTICS or SET TRANSACTION, as the settings that it changes. */
  | {
      readonly kind: 'characteristics'
      readonly isLocal: boolean
      readonly values: ReadonlyMap<string, string>
    }
  | { readonly kind: 'select'; readonly calls: readonly SettingCall[] }

export interface SettingCall {
  readonly column: string
  readonly name: string
  /** The value to set; null to reset it, and undefined if the call only reads. */
  readonly value?: string | null | undefined
  readonly isLocal: boolean
  /** Whether an unknown name returns null instead of an error. */
  readonly mayMiss: boolean
}

interface Token {
  readonly kind: 'word' | 'name' | 'text' | 'number' | 'mark'
  readonly text: string
}

/** Longer statements go to the engine unread: drivers send no such settings. */
const CHARACTERS_MAX = 10_000
/** Every settings statement matches this, so most other statements skip the lexer. */
const MAY_MATTER = /set|show/i
const FIRST_WORDS: ReadonlySet<string> = new Set(['set', 'reset', 'show', 'select'])
const CALL = /\b(?:set_config|current_setting)\s*\(/i

/**
 * Returns null for any other statement, and for a SHOW that only DuckDB knows.
 * @throws SettingError on a syntax error in SET or RESET
 */
export function readSettingStatement(sql: string): SettingStatement | null {
  if (sql.length > CHARACTERS_MAX || !MAY_MATTER.test(sql)) return null
  const lexer = new SqlLexer(sql, 'duckdb')
  lexer.next()
  const first = lexer.keyword.toLowerCase()
  if (!FIRST_WORDS.has(first) || (first === 'select' && !CALL.test(sql))) return null
  const reader = new Reader(remainingTokens(lexer))
  if (first === 'select') return readSelect(reader)
  if (first === 'set') return readSet(reader)
  const name = reader.takeWord('all') ? null : readName(reader)
  if (reader.isAtEnd) return { kind: first === 'reset' ? 'reset' : 'show', name }
  if (first === 'reset') throw reader.mistake()
  return null
}

function readSet(reader: Reader): SettingStatement {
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

/** Reads `'+05:30' HOUR TO MINUTE` or `'2' HOUR`, and returns the zone in POSIX's form. */
function readOffset(reader: Reader): string {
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
function readValue(reader: Reader, more = 'default', isOfNames = false): string | null {
  if (reader.takeWord('default') || reader.takeWord(more)) {
    if (reader.isAtEnd) return null
    throw reader.mistake()
  }
  const values: string[] = []
  do {
    const token = reader.take()
    if (token === undefined || token.kind === 'mark') throw reader.mistake()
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
function readName(reader: Reader): string {
  for (const [words, name] of SPELLED) if (reader.takeWords(...words)) return name
  const parts: string[] = []
  do {
    const token = reader.take()
    if (token?.kind !== 'word' && token?.kind !== 'name') throw reader.mistake()
    parts.push(token.kind === 'word' ? fold(token.text) : token.text)
  } while (reader.takeMark('.'))
  return parts.join('.')
}

function readModes(reader: Reader): ReadonlyMap<string, string> {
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

function readLevel(reader: Reader): string {
  for (const level of ['read uncommitted', 'read committed', 'repeatable read', 'serializable'])
    if (reader.takeWords(...level.split(' '))) return level
  throw reader.mistake()
}

/** Returns null unless the SELECT consists only of calls that read or change settings. */
function readSelect(reader: Reader): SettingStatement | null {
  const calls: SettingCall[] = []
  do {
    const call = readCall(reader)
    if (call === null) return null
    calls.push(call)
  } while (reader.takeMark(','))
  // Some drivers set a parameter only if it exists, by selecting its row of pg_settings.
  if (reader.takeWord('from')) {
    if (reader.takeWord('pg_catalog')) reader.takeMark('.')
    if (!reader.takeWords('pg_settings', 'where', 'name') || !reader.takeMark('=')) return null
    if (reader.take()?.text !== calls[0]?.name) return null
  }
  reader.takeMark(';')
  return reader.isAtEnd ? { kind: 'select', calls } : null
}

function readCall(reader: Reader): SettingCall | null {
  if (reader.takeWord('pg_catalog')) reader.takeMark('.')
  const isSet = reader.takeWord('set_config')
  if ((!isSet && !reader.takeWord('current_setting')) || !reader.takeMark('(')) return null
  const values: Array<string | null> = []
  do {
    const token = reader.take()
    if (token?.kind !== 'text' && token?.kind !== 'word') return null
    values.push(token.kind === 'word' && fold(token.text) === 'null' ? null : token.text)
  } while (reader.takeMark(','))
  const [name, second] = [values[0] ?? '', values[1]]
  if (!reader.takeMark(')') || values.length > 3 || (isSet && values.length < 3)) return null
  let column = isSet ? 'set_config' : 'current_setting'
  if (reader.takeWord('as')) column = reader.take()?.text ?? column
  return isSet
    ? { column, name, value: second, isLocal: isTrue(values[2]), mayMiss: false }
    : { column, name, isLocal: false, mayMiss: isTrue(second) }
}

const isTrue = (word: string | null | undefined): boolean => /^t(rue)?$/i.test(word ?? '')

function remainingTokens(lexer: SqlLexer): Token[] {
  const tokens: Token[] = []
  let lastEnd = 0
  while (lexer.next() !== null) {
    const token = tokenAt(lexer)
    const last = lexer.start === lastEnd ? tokens.at(-1) : undefined
    // A number takes the sign and the unit that touch it: -5ms.
    const isSigned = last?.kind === 'mark' && /^[+-]$/.test(last.text) && token.kind === 'number'
    if (isSigned || (last?.kind === 'number' && token.kind === 'word'))
      tokens[tokens.length - 1] = { kind: 'number', text: last.text + token.text }
    else tokens.push(token)
    lastEnd = lexer.end
  }
  while (tokens.at(-1)?.text === ';' && tokens.at(-1)?.kind === 'mark') tokens.pop()
  return tokens
}

/** Converts the lexer's token. Anything that is neither a name nor a value becomes a mark. */
function tokenAt({ kind, text, isClosed }: SqlLexer): Token {
  if (kind === 'word' || kind === 'number') return { kind, text }
  if (kind === 'name' && isClosed && text.startsWith('"') && text !== '""')
    return { kind, text: nameValue(text) }
  const value = kind === 'string' && isClosed ? stringValue(text) : null
  return value === null ? { kind: 'mark', text } : { kind: 'text', text: value }
}

class Reader {
  readonly #tokens: readonly Token[]
  #at = 0

  constructor(tokens: readonly Token[]) {
    this.#tokens = tokens
  }

  get isAtEnd(): boolean {
    return this.#at >= this.#tokens.length
  }

  take(): Token | undefined {
    return this.#tokens[this.#at++]
  }

  /** Whether the token `ahead` positions after the next one is this word. */
  isWord(ahead: number, word: string): boolean {
    const token = this.#tokens[this.#at + ahead]
    return token?.kind === 'word' && fold(token.text) === word
  }

  takeWord(word: string): boolean {
    return this.takeWords(word)
  }

  /** Takes all of the words or none. */
  takeWords(...words: readonly string[]): boolean {
    if (!words.every((word, index) => this.isWord(index, word))) return false
    this.#at += words.length
    return true
  }

  takeMark(mark: string): boolean {
    const token = this.#tokens[this.#at]
    if (token?.kind !== 'mark' || token.text !== mark) return false
    this.#at++
    return true
  }

  mistake(): SettingError {
    const near = this.#tokens[this.#at]
    return new SettingError(
      '42601',
      near === undefined
        ? 'syntax error at end of input'
        : `syntax error at or near "${near.text}"`,
    )
  }
}
