/**
 * Detects from a statement's text whether it may leave state in its server session. Commands are
 * recognized by their tags (`isStateTag`), but a function call shows only in the text.
 */
import { KNOWN_READS } from '../../../engines/postgres/statements/statement-policy.ts'
import { SqlLexer, dependsOnStringSetting } from '../../../sql/lexer.ts'
import { nameValue } from '../../../sql/quoting.ts'
import { withoutComments } from '../../../sql/statements.ts'

export interface TextMarks {
  /** Whether the server must be asked for the session's state after the statement. */
  readonly changesState: boolean
  /** Whether the statement calls a function that may do anything. */
  readonly callsUnknown: boolean
  /** True for a SET whose effect ends with the transaction. */
  readonly isLocalSet: boolean
  /** True for `SET … TO DEFAULT`, which has the tag of SET rather than RESET. */
  readonly resetsSetting: boolean
  /** Settings of extensions and applications, which the server does not list. */
  readonly settingNames: readonly string[]
  /** Whether the statement names a setting by a parameter or an expression. */
  readonly hasHiddenSetting: boolean
  /** The prepared statement that this statement deallocates. */
  readonly deallocates: string | null
}

export const NO_MARKS: TextMarks = {
  changesState: false,
  callsUnknown: false,
  isLocalSet: false,
  resetsSetting: false,
  settingNames: [],
  hasHiddenSetting: false,
  deallocates: null,
}

/** Longer statements are not searched, and are assumed to do anything. */
const SEARCHED_CHARACTERS_MAX = 64 << 10
const MAY_MATTER = /\(|\bset\b|\btemp|\bdeallocate\b/i
const IN_SESSION = /\bset_config\b|_advisory_(?:un)?lock|\btemp(?:orary)?\b/i
const BLANK_CALL = ' '.repeat('set_config'.length)
const CONFIG_NAME = /\bset_config\s*\(\s*(?:'([^']*)'\s*,)?/gi
const LOCAL_SET = /^\s*set\s+(?:local|transaction|constraints)\s[^;]*;?\s*$/i
const TO_DEFAULT = /\bset\b[^;]*(?:=|\bto\b)\s*default\b|\btime\s+zone\s+(?:default|local)\b/i
const DOTTED_SET =
  /\bset\s+(?:session\s+)?((?:[\w$]+|"[^"]+")(?:\.(?:[\w$]+|"[^"]+"))+)\s*(?:=|\bto\b)/gi
const DEALLOCATE = /^\s*deallocate\s+(?:prepare\s+)?(?!all\b)([\w$]+|"(?:[^"]|"")+")\s*;?\s*$/i
const CALL = /([\w$.]+|")\s*\(/g
/** Words before a parenthesis that call nothing, and functions of the parser itself. */
const NO_CALLS: ReadonlySet<string> = new Set(
  'in values and or not as over any all some exists from select where on using filter case when then else by having union intersect except with cast coalesce nullif greatest least extract array row distinct within join limit offset set returning default check varchar char numeric decimal bit timestamp time interval'.split(
    ' ',
  ),
)

export function marksOf(text: string): TextMarks {
  if (!MAY_MATTER.test(text)) return NO_MARKS
  if (text.length > SEARCHED_CHARACTERS_MAX)
    return { ...NO_MARKS, changesState: true, callsUnknown: true }
  const sql = dependsOnStringSetting(text) ? text : withoutComments(text, 'postgres')
  const lasting = withoutLocalConfigs(sql)
  const configured = [...lasting.matchAll(CONFIG_NAME)].map(([, name]) => name)
  const set = [...sql.matchAll(DOTTED_SET)].map(([, name]) => unquoted(name as string))
  return {
    changesState: IN_SESSION.test(lasting),
    callsUnknown: [...sql.matchAll(CALL)].some(([, name]) => mayDoAnything(name as string)),
    isLocalSet: LOCAL_SET.test(sql),
    resetsSetting: TO_DEFAULT.test(sql),
    settingNames: [
      ...set,
      ...configured.filter((name) => name?.includes('.') === true),
    ] as string[],
    hasHiddenSetting: configured.includes(undefined),
    deallocates: nameIn(DEALLOCATE.exec(sql)?.[1]),
  }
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

function mayDoAnything(name: string): boolean {
  const word = name.toLowerCase()
  return !NO_CALLS.has(word) && !KNOWN_READS.has(word.replace(/^pg_catalog\./, ''))
}

function nameIn(written: string | undefined): string | null {
  if (written === undefined) return null
  return written.startsWith('"') ? nameValue(written) : written.toLowerCase()
}

function unquoted(name: string): string {
  return name.replaceAll('"', '')
}

/** Commands that may leave something in their session. A SELECT INTO shows in its text. */
const STATE_TAG =
  /^(?:SET|RESET|DISCARD|DEALLOCATE|DECLARE|DO$|LISTEN|UNLISTEN|LOAD|PREPARE$|CREATE|CALL)/
const CHANGE_TAG = /^(?:INSERT|UPDATE|DELETE|MERGE|TRUNCATE|COPY)/

/** Whether a CommandComplete tag, such as `SET`, shows a possible change of the session. */
export function isStateTag(tag: string): boolean {
  return STATE_TAG.test(tag)
}

/** Whether the command may have run triggers, which may call any function. */
export function isChangeTag(tag: string): boolean {
  return CHANGE_TAG.test(tag)
}
