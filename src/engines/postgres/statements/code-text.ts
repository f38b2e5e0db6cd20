/**
 * Searches SQL, or the body of a function, for what the server cannot be asked: the names that it
 * may use, and the settings of applications, which no view lists. Strings are searched too, since
 * they may be run.
 */
import { dependsOnStringSetting, SqlLexer } from '../../../sql/lexer.ts'

export interface SettingsInText {
  /** Whether a call of `set_config` may outlast the transaction. */
  readonly configures: boolean
  /** Settings with a dot in their names. */
  readonly names: readonly string[]
  /** Whether the name of a setting is computed. */
  readonly isHidden: boolean
}

/** Functions that leave in the server's process what no query reads and no reset removes. */
export const LASTING_FUNCTIONS: ReadonlySet<string> = new Set([
  'setseed',
  'dblink_connect',
  'dblink_connect_u',
])

/** A name before a comment counts as a call, since the parenthesis may follow. */
const WORD = /(?<![\p{L}\p{N}_$])([\p{L}_][\p{L}\p{N}_$]*)(\s*(?:\(|--|\/\*))?/gu
const QUOTED = /"((?:[^"]|""){1,63})"(\s*(?:\(|--|\/\*))?/g
const BLANK_CALL = ' '.repeat('set_config'.length)
const CONFIG_NAME = /\bset_config"?\s*(?:--|\/\*|\(\s*(?:'([^']*)'(?:::text)?\s*,)?)/gi
const DOTTED_SET =
  /\bset[ \t-\r]+(?:session[ \t-\r]+)?((?:[\w$\u0080-\uffff]+|"[^"]+")(?:\.(?:[\w$\u0080-\uffff]+|"[^"]+"))+|"[^".]+\.[^"]+")[ \t-\r]*(?:=|\bto\b)/gi
/** A string that begins a SET, and ends or has a placeholder before the name is complete. */
const COMPUTED_SET = /['$]\s*set\s+(?:session\s+)?[\w."]*['$%]/i

/** Captures the name, unless it is computed, or spelt with keywords other than ROLE. */
const LOCAL_SET = /\bset\s+local\b\s*(?:(role(?=\s)|[\w$."]+(?=\s*=|\s+to\b)))?/gi

/** In PL/pgSQL a command begins only after one of these. */
const BEFORE_COMMAND = /^(?:;|BEGIN|THEN|ELSE|LOOP|IN|FOR|IS)$/
/** The commands that may change a session, or run code that they do not name. */
const OTHER_COMMAND =
  /^(?:ALTER|ANALY[SZ]E|CALL|CLOSE|CLUSTER|COPY|CREATE|DEALLOCATE|DISCARD|DO|DROP|EXPLAIN|FETCH|GRANT|IMPORT|(?:UN)?LISTEN|LOAD|MOVE|OPEN|PREPARE|REASSIGN|REFRESH|REINDEX|(?:RE)?SET|REVOKE|SECURITY|COMMENT|TRUNCATE)$/
/** Computed SQL, objects of the session, and names that the server may read otherwise. */
const UNCERTAIN = /\b(?:execute|cursor|pg_settings|pg_temp\w*|temp|temporary)\b|u&|\w{64}/i
/** The ways in which PL/pgSQL and the other procedural languages run a string. */
const RUNS_STRING = /\b(?:execute\b|spi[_.]|do\s*(?:[$']|language\b))/i

/** Whether a body in PL/pgSQL can change its session only through the code that it names. */
export function onlyHandlesRows(body: string): boolean {
  if (UNCERTAIN.test(body) || dependsOnStringSetting(body)) return false
  const lexer = new SqlLexer(body, 'postgres')
  for (let last = ''; lexer.next() !== null; last = lexer.text.toUpperCase()) {
    if (BEFORE_COMMAND.test(last) && OTHER_COMMAND.test(lexer.keyword)) return false
    if (lexer.kind !== 'string' && /[^\0-\x7f]/.test(lexer.text)) return false
  }
  return true
}

/** Returns a function's body without comments and strings, unless it may run a string as SQL. */
export function commandsIn(body: string): string {
  if (RUNS_STRING.test(body) || dependsOnStringSetting(body)) return body
  const lexer = new SqlLexer(body, 'postgres')
  let commands = ''
  while (lexer.next() !== null) if (lexer.kind !== 'string') commands += `${lexer.text} `
  return commands
}

/** Returns the names in lower case. A name that is called is also there as `name(`. */
export function namesIn(text: string): string[] {
  const lower = text.toLowerCase()
  const names = new Set<string>()
  for (const pattern of [WORD, QUOTED])
    for (const [, written = '', call] of lower.matchAll(pattern)) {
      const name = written.replaceAll('""', '"')
      names.add(name)
      if (call !== undefined) names.add(`${name}(`)
    }
  return [...names]
}

export function settingsIn(text: string): SettingsInText {
  const configured = [...withoutLocalConfigs(text).matchAll(CONFIG_NAME)].map(([, name]) => name)
  const set = [...text.matchAll(DOTTED_SET)].map(([, name = '']) => name.replaceAll('"', ''))
  return {
    configures: configured.length > 0,
    names: [...set, ...configured.flatMap((name) => (name?.includes('.') ? name : []))],
    isHidden:
      configured.includes(undefined) || (/\bexecute\b/i.test(text) && COMPUTED_SET.test(text)),
  }
}

/** Returns the names in `set_config` and SET LOCAL, in lower case; empty for a computed one. */
export function transactionSettingsIn(code: string): string[] {
  const matches = [...code.matchAll(CONFIG_NAME), ...code.matchAll(LOCAL_SET)]
  return matches.map(([, name = '']) => name.replaceAll('"', '').toLowerCase())
}

/** Removes the name of each call `set_config(…, true)`, whose effect ends with the transaction. */
function withoutLocalConfigs(sql: string): string {
  if (!/set_config/i.test(sql) || dependsOnStringSetting(sql)) return sql
  const lexer = new SqlLexer(sql, 'postgres')
  /** For each open parenthesis, the start of the `set_config` before it; null for other words. */
  const calls: Array<number | null> = []
  let lasting = sql
  let last = { text: '', start: 0 }
  let beforeLast = ''
  while (lexer.next() !== null) {
    if (lexer.isMark('(')) calls.push(last.text === 'SET_CONFIG' ? last.start : null)
    const call = lexer.isMark(')') ? (calls.pop() ?? null) : null
    if (call !== null && beforeLast === ',' && last.text === 'TRUE')
      lasting = lasting.slice(0, call) + BLANK_CALL + lasting.slice(call + BLANK_CALL.length)
    beforeLast = last.text
    last = { text: lexer.keyword || lexer.text, start: lexer.start }
  }
  return lasting
}
