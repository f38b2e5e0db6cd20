/**
 * Reads from a statement's text what to ask the server about. The text never decides what the state
 * of a session is: it only shows when to ask, and which names the statement has used.
 */
import { dependsOnStringSetting, SqlLexer } from '../../../../sql/lexer.ts'
import { nameValue } from '../../../../sql/quoting.ts'
import { withoutComments } from '../../../../sql/statements.ts'

export interface TextMarks {
  /** Words and quoted names, any of which may name a function, a view or a table with triggers. */
  readonly names: readonly string[]
  /** Whether the text may leave state even if none of its names runs code, as DO may. */
  readonly mayLeaveState: boolean
  /** Whether the text may change rows, which runs triggers and defaults. */
  readonly writes: boolean
  /** Whether the text shows a change of the session, so that the server is asked at once. */
  readonly changesState: boolean
  /** Whether the text shows state that cannot move to another connection. */
  readonly pins: boolean
  readonly listens: boolean
  readonly callsLastval: boolean
  /** True for a SET whose effect ends with the transaction. */
  readonly isLocalSet: boolean
  /** True for RESET, and for `SET … TO DEFAULT`, whose tag does not show it. */
  readonly resetsSetting: boolean
  /** Settings of extensions and applications, which the server does not list. */
  readonly settingNames: readonly string[]
  /** Whether the text leaves state that no query can read, such as a setting of unknown name. */
  readonly hasHiddenState: boolean
  /** The prepared statement that this statement deallocates. */
  readonly deallocates: string | null
}

/** Longer statements are not searched, and are assumed to do anything. */
const SEARCHED_CHARACTERS_MAX = 64 << 10
const wordsOf = (text: string): ReadonlySet<string> => new Set(text.split(' '))
/** Commands that run no code of their own. Their tags show what they change. */
const PLAIN_COMMANDS = wordsOf(
  'begin start commit end rollback abort savepoint release show set reset listen unlisten notify discard deallocate fetch move close',
)
const QUERIES = wordsOf('select with values table insert update delete merge')
const WRITES = wordsOf('insert update delete merge')
const HIDDEN_STATE = wordsOf('setseed dblink_connect dblink_connect_u')
const TEMPORARY = wordsOf('temp temporary')
const BEFORE_TEMPORARY = wordsOf('create replace into local global')
const SESSION_LOCK = /^pg_(?:try_)?advisory_lock(?:_shared)?$/
/** The server may read such a text otherwise: it has escapes in names, or another encoding. */
const UNREADABLE = /[^\0-\x7f]|^u&/i

const SETS = /\bset(?:_config)?\b/i
const SETS_BY_NAME = /\bset_config\b|\bset\s+(?:session\s+)?[\w$"]+\./i
const BLANK_CALL = ' '.repeat('set_config'.length)
const CONFIG_NAME = /\bset_config"?\s*\(\s*(?:'([^']*)'\s*,)?/gi
const LOCAL_SET = /^\s*set\s+(?:local|transaction|constraints)\s[^;]*;?\s*$/i
const TO_DEFAULT = /\bset\b[^;]*(?:=|\bto\b)\s*default\b|\btime\s+zone\s+(?:default|local)\b/i
const DOTTED_SET =
  /\bset\s+(?:session\s+)?((?:[\w$]+|"[^"]+")(?:\.(?:[\w$]+|"[^"]+"))+|"[^".]+\.[^"]+")\s*(?:=|\bto\b)/gi

type Marks = { -readonly [Key in keyof TextMarks]: TextMarks[Key] }

/** Marks of a text that is not known, such as a function call by its OID. */
export const UNKNOWN_TEXT: TextMarks = {
  names: [],
  mayLeaveState: true,
  writes: false,
  changesState: false,
  pins: false,
  listens: false,
  callsLastval: false,
  isLocalSet: false,
  resetsSetting: false,
  settingNames: [],
  hasHiddenState: false,
  deallocates: null,
}

export function marksOf(text: string): TextMarks {
  if (text.length > SEARCHED_CHARACTERS_MAX)
    return { ...UNKNOWN_TEXT, changesState: true, hasHiddenState: SETS_BY_NAME.test(text) }
  const isAmbiguous = dependsOnStringSetting(text)
  const marks: Marks = { ...UNKNOWN_TEXT, mayLeaveState: isAmbiguous }
  const lexer = new SqlLexer(text, 'postgres')
  while (lexer.next() !== null) {
    const words: string[] = []
    for (; lexer.kind !== null && !lexer.isMark(';'); lexer.next()) {
      if (lexer.kind !== 'word' && lexer.kind !== 'name') continue
      const written = lexer.text
      if (UNREADABLE.test(written)) marks.mayLeaveState = true
      words.push(lexer.kind === 'word' ? written.toLowerCase() : nameValue(written))
    }
    markStatement(marks, words)
  }
  if (SETS.test(text)) markSettings(marks, isAmbiguous ? text : withoutComments(text, 'postgres'))
  marks.pins ||= marks.hasHiddenState
  marks.changesState ||= marks.pins
  return marks
}

function markStatement(marks: Marks, words: readonly string[]): void {
  const [command, second] = words
  if (command === undefined) return
  if (command === 'load') marks.hasHiddenState = true
  if (command === 'reset') marks.resetsSetting = true
  if (command === 'listen') marks.listens = true
  if (command === 'prepare' && second !== 'transaction') marks.pins = true
  if (command === 'deallocate' && words.at(-1) !== 'all') marks.deallocates = words.at(-1) ?? null
  if (PLAIN_COMMANDS.has(command)) return
  if (!QUERIES.has(command)) marks.mayLeaveState = true
  marks.names = marks.names.length === 0 ? words : [...marks.names, ...words]
  let before = ''
  for (const word of words) {
    if (WRITES.has(word)) marks.writes = true
    // SELECT INTO creates a table, perhaps in pg_temp.
    else if (word === 'into') marks.mayLeaveState ||= !WRITES.has(before)
    else if (HIDDEN_STATE.has(word)) marks.hasHiddenState = true
    else if (word === 'lastval') marks.callsLastval = true
    else if (word === 'hold') marks.pins ||= command === 'declare' && before === 'with'
    else if (TEMPORARY.has(word)) marks.pins ||= isLastingTemporary(words, before)
    else if (word.startsWith('pg_')) {
      marks.pins ||= SESSION_LOCK.test(word)
      marks.changesState ||= word.startsWith('pg_advisory_unlock')
    }
    before = word
  }
}

function isLastingTemporary(words: readonly string[], before: string): boolean {
  const isDropped = words.some((word, at) => word === 'commit' && words[at + 1] === 'drop')
  return BEFORE_TEMPORARY.has(before) && !words.includes('insert') && !isDropped
}

/** Searches strings, too: they may be the body of a DO block. */
function markSettings(marks: Marks, sql: string): void {
  const lasting = withoutLocalConfigs(sql)
  const configured = [...lasting.matchAll(CONFIG_NAME)].map(([, name]) => name)
  const set = [...sql.matchAll(DOTTED_SET)].map(([, name = '']) => name.replaceAll('"', ''))
  marks.changesState ||= configured.length > 0
  marks.isLocalSet = LOCAL_SET.test(sql)
  marks.resetsSetting ||= TO_DEFAULT.test(sql)
  marks.settingNames = [...set, ...configured.flatMap((name) => (name?.includes('.') ? name : []))]
  marks.hasHiddenState ||= configured.includes(undefined)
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

const STATE_TAG =
  /^(?:SET|RESET|DISCARD|DEALLOCATE|DECLARE|DO$|LISTEN|UNLISTEN|LOAD|PREPARE$|CREATE|CALL)/
const UNPIN_TAG = /^(?:DROP|CLOSE)/
const DEFINITION_TAG = /^(?:CREATE|ALTER|DO$)/

/** Whether a CommandComplete tag, such as `SET`, shows a possible change of the session. */
export function isStateTag(tag: string, isPinned: boolean): boolean {
  return STATE_TAG.test(tag) || (isPinned && UNPIN_TAG.test(tag))
}

/** Whether the command may have defined a function, a view or a trigger. */
export function isDefinitionTag(tag: string): boolean {
  return DEFINITION_TAG.test(tag)
}
